package dev.stardust.vm.host.move;

import dev.stardust.vm.state.ResolvedSpec;

/**
 * Identifies a VM's own disk, or a volume, on every host.
 *
 * @param owner the name of the VM or the volume
 * @param number the position among the VM's disks; -1 for a volume
 */
public record DiskName(String owner, int number) {
    static DiskName ofVolume(String volume) {
        return new DiskName(volume, -1);
    }

    /** Returns the disk at a position of a VM's machine, where the volumes follow the VM's own disks. */
    public static DiskName of(ResolvedSpec vm, int position) {
        int own = vm.disks().size();
        return position < own
                ? new DiskName(vm.name(), position)
                : ofVolume(vm.extras().volumes().get(position - own).name());
    }

    boolean isVolume() {
        return number < 0;
    }

    @Override
    public String toString() {
        return isVolume() ? "volume " + owner : "disk " + number + " of VM " + owner;
    }
}
