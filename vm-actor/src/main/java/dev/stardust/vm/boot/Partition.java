package dev.stardust.vm.boot;

/**
 * A partition that lies entirely within its disk.
 *
 * @param number Linux's partition number, from 1; 0 for a whole disk without partitions
 * @param startByte its offset
 * @param sizeBytes its size
 * @param uuid as for {@code PARTUUID=}; empty if it has none
 */
record Partition(int number, long startByte, long sizeBytes, String uuid) {
    static Partition whole(RawDisk disk) {
        return new Partition(0, 0, disk.sizeBytes(), "");
    }

    /** Returns its device path in a guest that has this disk as its first disk. */
    String device() {
        return number == 0 ? "/dev/vda" : "/dev/vda" + number;
    }
}
