package dev.stardust.vm.network;

import dev.stardust.hypervisor.libc.Libc;
import dev.stardust.hypervisor.libc.NativeException;
import dev.stardust.hypervisor.libc.OpenFlags;
import dev.stardust.vm.spec.network.NetworkException;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.stream.Stream;

/** A network namespace that {@code ip netns} has named. Its {@link #run} starts programs inside it. */
public record NetworkNamespace(String name) implements CommandRunner {
    private static final long SYS_SETNS = 308;
    private static final long CLONE_NEWNET = 0x4000_0000;

    /** Opens a socket or a file below {@code /proc}, which stays in the namespace. It must not start a thread. */
    public interface Opener<T> {
        T open() throws IOException;
    }

    public Path file() {
        return Path.of("/run/netns", name);
    }

    public boolean exists() {
        return Files.exists(file());
    }

    @Override
    public String run(List<String> command, String input) {
        return new ProcessRunner()
                .run(
                        Stream.concat(Stream.of("nsenter", "--net=" + file()), command.stream())
                                .toList(),
                        input);
    }

    /** Moves this thread into the namespace for one call. */
    public <T> T open(Opener<T> opener) {
        int own = Libc.open("/proc/thread-self/ns/net", OpenFlags.READ_ONLY);
        try {
            enter();
            try {
                return opener.open();
            } finally {
                enter(own);
            }
        } catch (IOException | NativeException e) {
            throw new NetworkException("cannot use the network namespace " + name + ": " + e.getMessage(), e);
        } finally {
            Libc.C.close(own);
        }
    }

    /** Moves this thread into the namespace, and does not move it back. */
    public void enter() {
        int namespace = Libc.open(file().toString(), OpenFlags.READ_ONLY);
        try {
            enter(namespace);
        } finally {
            Libc.C.close(namespace);
        }
    }

    private static void enter(int namespace) {
        // Seven arguments, because jnr-ffi corrupts the last of exactly six.
        Libc.check(Libc.C.syscall(SYS_SETNS, namespace, CLONE_NEWNET, 0, 0, 0, 0), "setns");
    }
}
