package dev.stardust.vm.agent;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.net.UnixDomainSocketAddress;
import java.nio.channels.SocketChannel;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** Saved guests keep the agent that they booted with, so the bytes of a call must not change. */
@Timeout(120)
final class AgentCallFormatTest {
    @Test
    void callsHaveTheirGoldenBytes(@TempDir Path folder) throws Exception {
        Path socket = folder.resolve("agent.sock");
        try (FakeAgent fake = new FakeAgent(socket);
                GuestAgent agent = GuestAgent.connect(
                                SocketChannel.open(UnixDomainSocketAddress.of(socket)), "web", 60_000)
                        .toCompletableFuture()
                        .get()) {
            agent.setMacs(List.of("02:00:00:00:00:99")).toCompletableFuture().get();
            assertEquals(
                    "1600" + "06000000" + "020000000099" + "1300" + "08000000" + "0f00000000000000", fake.lastCall());
            agent.mountPersistentMemory().toCompletableFuture().get();
            assertEquals("1300" + "08000000" + "1000000000000000", fake.lastCall());
        }
    }
}
