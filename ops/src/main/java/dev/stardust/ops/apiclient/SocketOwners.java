package dev.stardust.ops.apiclient;

import dev.stardust.chunk.store.file.ProcessUser;
import java.io.BufferedReader;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;

/**
 * Finds the users who own the TCP sockets of this machine, because every user can listen and connect on loopback. Finds
 * none on other systems than Linux.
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

    /**
     * Returns whether a user other than root and {@code user} listens on a port, on any address. While a node is stopped,
     * any user can listen on its port, and would then receive the token.
     */
    public static boolean hasForeignListener(int port, int user) throws IOException {
        return find(port, 0).stream().anyMatch(owner -> owner != 0 && owner != Integer.toUnsignedLong(user));
    }

    /** Returns why this process must not send the API token in plain text to join a member on this machine. */
    public static Optional<String> whyUnsafeToJoin(String member) throws IOException {
        String port = member.substring(member.lastIndexOf(':') + 1);
        return areKnown() && port.matches("[0-9]{1,5}") && hasForeignListener(Integer.parseInt(port), ProcessUser.id())
                ? Optional.of("cannot join " + member + " with the API token: port " + port
                        + " belongs to another user of this machine, who would receive the token. Run 'stardust cluster"
                        + " token' on a member, and pass its output with --token. For a cluster without TLS, start this"
                        + " node with --insecure")
                : Optional.empty();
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
