package dev.stardust.chaos.lab;

import dev.stardust.chaos.External;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;

/** The QEMU that emulates a lab machine. */
public enum LabQemu {
    /** The installed QEMU. Version 7.2 does not report a guest's XSETBV to the lab's KVM, so guests need {@code noxsave}. */
    INSTALLED,
    /** Debian 13's QEMU, whose guests can use AVX. It is unpacked into the lab cache with its libraries. */
    DEBIAN_13;

    private static final int DOWNLOAD_TIMEOUT_S = 900;

    /** Returns the start of the command line. */
    List<String> command(LabCache cache) throws IOException {
        if (this == INSTALLED) {
            return List.of("qemu-system-x86_64");
        }
        Path root = cache.get(
                "qemu-trixie",
                directory -> External.run(
                        DOWNLOAD_TIMEOUT_S,
                        List.of(
                                "mmdebstrap",
                                "--quiet",
                                "--mode=chrootless",
                                "--variant=extract",
                                "--include=qemu-system-x86",
                                "trixie",
                                directory.toString())));
        Path libraries = root.resolve("usr/lib/x86_64-linux-gnu");
        return List.of(
                libraries.resolve("ld-linux-x86-64.so.2").toString(),
                "--library-path",
                libraries.toString(),
                root.resolve("usr/bin/qemu-system-x86_64").toString(),
                "-L",
                root.resolve("usr/share/qemu").toString(),
                "-L",
                root.resolve("usr/share/seabios").toString());
    }
}
