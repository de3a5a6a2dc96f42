package dev.stardust.ops.cli.support;

import java.io.BufferedReader;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashSet;
import java.util.List;
import java.util.Set;

/**
 * Finds the users who own the TCP sockets of this machine, because every user can listen and connect on loopback. Finds
 * none on other systems than Linux.
 *
 * <p>Internal: not part of the supported API.
 */
public final class SocketOwners {
    private static final List<Path> TABLES = List.of(Path.of("/proc/net/tcp"), Path.of("/proc/net/tcp6"));
    private static final String LISTEN = "0A";
    private static final int LOCAL = 1;
    private static final int REMOTE = 2;
    private static final int STATE = 3;
    private static final int USER = 7;

    private SocketOwners() {}

    public static boolean areKnown() {
        return Files.isReadable(TABLES.get(0));
    }

    /** Returns the ids of the users who listen on a port, on any address. */
    public static Set<Long> ofListeners(int port) throws IOException {
        return find(port, 0);
    }

    /** Returns the ids of the users with a connection from {@code port} to {@code remotePort}, which is 0 for a listener. */
    public static Set<Long> find(int port, int remotePort) throws IOException {
        Set<Long> users = new HashSet<>();
        for (Path table : TABLES) {
            if (!Files.isReadable(table)) {
                continue;
            }
            try (BufferedReader rows = Files.newBufferedReader(table)) {
                rows.readLine();
                for (String row = rows.readLine(); row != null; row = rows.readLine()) {
                    String[] columns = row.strip().split(" +", -1);
                    if (remotePort == 0 && !columns[STATE].equals(LISTEN)) {
                        break; // Listeners come first, and a busy host has very many other sockets.
                    }
                    if (portOf(columns[LOCAL]) == port && portOf(columns[REMOTE]) == remotePort) {
                        users.add(Long.parseLong(columns[USER]));
                    }
                }
            }
        }
        return users;
    }

    private static int portOf(String address) {
        return Integer.parseInt(address.substring(address.indexOf(':') + 1), 16);
    }
}
