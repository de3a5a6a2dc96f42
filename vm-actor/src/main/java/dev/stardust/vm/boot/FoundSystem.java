package dev.stardust.vm.boot;

import java.nio.file.Path;
import java.util.List;

/**
 * The Linux installation that was detected in a disk image.
 *
 * @param name the distribution's name, or empty
 * @param root the value for the kernel option {@code root=}; null if no root was found
 * @param rootType the root file system's type
 * @param init the path of its init program, or null
 * @param shell whether it has a {@code /bin/sh}
 * @param kernel its own kernel and initrd, or null
 * @param args kernel command line options
 * @param notes messages for the user, one sentence each
 */
record FoundSystem(
        String name,
        String root,
        String rootType,
        String init,
        boolean shell,
        OwnKernel kernel,
        String args,
        List<String> notes) {
    public FoundSystem {
        notes = List.copyOf(notes);
    }

    /**
     * Copies of a kernel and its initrd.
     *
     * @param version taken from their file names
     * @param args the command line configured for this kernel, or null
     */
    public record OwnKernel(String version, Path kernel, Path initrd, String args) {}

    static FoundSystem nothing(List<String> notes) {
        return new FoundSystem("", null, null, null, false, null, "", notes);
    }
}
