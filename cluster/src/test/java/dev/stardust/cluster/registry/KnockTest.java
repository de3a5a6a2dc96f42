package dev.stardust.cluster.registry;

import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import org.junit.jupiter.api.Test;

class KnockTest {
    private static final long PATIENT_MS = 60_000;

    private static ServerSocket listening(int port) throws IOException {
        return new ServerSocket(port, 8, InetAddress.getLoopbackAddress());
    }

    @Test
    void aVoterThatIsTooBusyToAcceptIsThereAndOneThatHasEndedIsNot() throws IOException {
        try (ServerSocket busy = listening(0)) {
            List<String> voters = List.of("127.0.0.1:" + TestPeers.freePort(), "127.0.0.1:" + busy.getLocalPort());
            assertTrue(Knock.isAnswered(voters, 1, PATIENT_MS));
            assertFalse(Knock.isAnswered(voters, 2, 50));
        }
    }

    @Test
    void aVoterThatStartsAnewMeanwhileIsThere() throws Exception {
        int port = TestPeers.freePort();
        CompletableFuture<Boolean> answered =
                CompletableFuture.supplyAsync(() -> Knock.isAnswered(List.of("127.0.0.1:" + port), 1, PATIENT_MS));
        assertThrows(TimeoutException.class, () -> answered.get(50, TimeUnit.MILLISECONDS));
        try (ServerSocket back = listening(port)) {
            assertTrue(answered.get(), back::toString);
        }
    }
}
