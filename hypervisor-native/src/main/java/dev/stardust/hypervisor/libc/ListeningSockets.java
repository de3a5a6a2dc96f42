package dev.stardust.hypervisor.libc;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;

/**
 * Checks, through {@code /proc}, whether a program is listening on a Unix socket. The socket file is not enough,
 * because it exists after bind(2) while connections are refused until listen(2). A test connection would use up a
 * server that accepts only one client.
 */
public final class ListeningSockets {
    /** Columns of {@code /proc/net/unix}: Num, RefCount, Protocol, Flags, Type, St, Inode, Path. */
    private static final int FLAGS = 3;

    private static final int PATH = 7;
    private static final String ACCEPTS = "00010000";

    private ListeningSockets() {}

    /** Returns whether a socket in this thread's network namespace is listening on exactly this path. */
    public static boolean has(Path socket) {
        return inTable(Path.of("/proc/thread-self/net/unix"), socket);
    }

    /** Like {@link #has(Path)}, for the network namespace of another process. */
    public static boolean has(Path socket, Process process) {
        return inTable(Path.of("/proc/" + process.pid() + "/net/unix"), socket);
    }

    private static boolean inTable(Path table, Path socket) {
        if (!Files.exists(socket)) {
            return false;
        }
        try {
            return new String(Files.readAllBytes(table), StandardCharsets.UTF_8)
                    .lines()
                    .map(line -> line.split(" +", PATH + 1))
                    .anyMatch(row ->
                            row.length > PATH && row[FLAGS].equals(ACCEPTS) && row[PATH].equals(socket.toString()));
        } catch (IOException e) {
            return true; // If /proc hides the table, rely on the socket file alone.
        }
    }
}
