package dev.stardust.vm.machine;

import java.nio.file.Path;

/**
 * Locates the directories in which the worker processes keep the files of each VM.
 *
 * @param root the parent of those directories
 */
public record VmDirectories(Path root) {
    /** Returns a VM's directory. */
    public Path of(String vm) {
        return root.resolve(vm);
    }

    /** Returns the file to which a VM's worker appends the guest's serial output. */
    public Path serialLog(String vm) {
        return of(vm).resolve("serial.log");
    }
}
