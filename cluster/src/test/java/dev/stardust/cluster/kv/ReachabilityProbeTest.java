package dev.stardust.cluster.kv;

import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

class ReachabilityProbeTest {
    private static final long PATIENT_MS = 60_000;

    private static ServerSocket listening(int port) throws IOException {
        return new ServerSocket(port, 8, InetAddress.getLoopbackAddress());
    }

    /** Accepts connections like a live node, until the socket is closed. */
    private static ServerSocket serving(int port) throws IOException {
        ServerSocket server = listening(port);
        new Thread(() -> {
                    while (!server.isClosed()) {
                        try (Socket taken = server.accept()) {
                            taken.getInputStream().readAllBytes();
                        } catch (IOException e) {
                            // The loop condition decides whether to stop.
                        }
                    }
                })
                .start();
        return server;
    }

    @Test
    void distinguishesLiveVoterFromFrozenOrStoppedOne() throws IOException {
        try (ServerSocket living = serving(0);
                ServerSocket frozen = listening(0)) {
            List<String> voters = Stream.of(TestPeers.freePort(), frozen.getLocalPort(), living.getLocalPort())
                    .map(port -> "127.0.0.1:" + port)
                    .toList();
            assertTrue(ReachabilityProbe.isAnswered(voters, 1, PATIENT_MS));
            assertFalse(ReachabilityProbe.isAnswered(voters, 2, 200));
        }
    }

    @Test
    void voterThatRestartsDuringProbeIsReachable() throws Exception {
        int port = TestPeers.freePort();
        CompletableFuture<Boolean> answered = CompletableFuture.supplyAsync(
                () -> ReachabilityProbe.isAnswered(List.of("127.0.0.1:" + port), 1, PATIENT_MS));
        assertThrows(TimeoutException.class, () -> answered.get(50, TimeUnit.MILLISECONDS));
        try (ServerSocket back = serving(port)) {
            assertTrue(answered.get(), back::toString);
        }
    }
}
