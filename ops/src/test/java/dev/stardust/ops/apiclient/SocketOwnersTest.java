package dev.stardust.ops.apiclient;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import dev.stardust.chunk.store.file.ProcessUser;
import java.io.BufferedReader;
import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.util.Optional;
import org.junit.jupiter.api.Test;

class SocketOwnersTest {
    private static final int NOBODY = 65_534;

    /** Becomes nobody, listens on loopback, prints the port, and waits for the end of its input. */
    private static final String LISTENER = "$> = " + NOBODY
            + "; $| = 1; print(($s = IO::Socket::INET->new(Listen => 1, LocalAddr => '127.0.0.1'))->sockport, qq(\\n)); <STDIN>";

    @Test
    void theApiTokenJoinsANodeOfTheSameUser() throws IOException {
        try (ServerSocket own = new ServerSocket(0, 1, InetAddress.getLoopbackAddress())) {
            assertEquals(Optional.empty(), SocketOwners.whyUnsafeToJoin("127.0.0.1:" + own.getLocalPort()));
        }
        assertEquals(Optional.empty(), SocketOwners.whyUnsafeToJoin("localhost"));
    }

    @Test
    void theApiTokenIsNotSentToThePortOfAnotherUser() throws Exception {
        assumeTrue(ProcessUser.isRoot(), "not run here: only root can listen as another user");
        Process listener = new ProcessBuilder("perl", "-MIO::Socket::INET", "-e", LISTENER).start();
        try (BufferedReader output = listener.inputReader()) {
            int port = Integer.parseInt(output.readLine());
            String refusal = SocketOwners.whyUnsafeToJoin("127.0.0.1:" + port).orElseThrow();
            assertTrue(refusal.contains("port " + port + " belongs to another user"), refusal);
            assertFalse(SocketOwners.hasForeignListener(port, NOBODY));
        } finally {
            listener.destroyForcibly().waitFor();
        }
    }
}
