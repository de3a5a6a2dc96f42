package dev.stardust.vm.persistence.save;

/**
 * An entry of the region table: a file in the guest's persistent directory, or an address range that a program marked.
 *
 * @param name the file's path in the directory, or the name of the program
 * @param address the range's address in the program; 0 for a file
 * @param mode the permission bits
 * @param modifiedMs the time of the last change, by the guest's clock
 */
public record Region(String name, long address, long sizeBytes, int mode, long uid, long gid, long modifiedMs) {
    /** Returns the name that users see. */
    public String label() {
        return address == 0 ? name : name + "@0x" + Long.toHexString(address);
    }
}
