package dev.stardust.chunk.store.file;

import dev.stardust.hypervisor.libc.HostSystem;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;

/** Identifies the user that this process and its children run as. */
public final class ProcessUser {
    private ProcessUser() {}

    /** Returns the numeric user id. */
    public static int id() {
        try {
            return (Integer) Files.getAttribute(Path.of("/proc/self"), "unix:uid");
        } catch (IOException e) {
            throw new UncheckedIOException("cannot read /proc/self", e);
        }
    }

    public static boolean isRoot() {
        return HostSystem.IS_LINUX && id() == 0;
    }
}
