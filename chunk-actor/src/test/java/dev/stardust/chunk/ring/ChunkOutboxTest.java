package dev.stardust.chunk.ring;

import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chunk.chunk.Blake3;
import dev.stardust.chunk.chunk.StoredChunk;
import dev.stardust.cluster.stream.AeronDriver;
import dev.stardust.cluster.stream.StreamTransport;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

@Timeout(60)
class ChunkOutboxTest {
    @Test
    void anIdleStreamIsClosedWithoutFailingRequests(@TempDir Path directory) throws Exception {
        byte[] raw = new byte[100];
        StoredChunk chunk = new StoredChunk(Blake3.hash(raw), raw.length, false, ByteBuffer.wrap(raw));
        try (AeronDriver driver = AeronDriver.start(directory.resolve("aeron"));
                StreamTransport transport =
                        StreamTransport.connect(driver.directory(), "127.0.0.1:" + TestHost.freeUdpPort());
                ChunkInbox inbox = new ChunkInbox(transport);
                ChunkOutbox outbox = new ChunkOutbox(
                        transport,
                        peer -> CompletableFuture.completedFuture(inbox.open("a")),
                        30_000,
                        20,
                        session -> false)) {
            IncomingChunks first = inbox.expect("a", 1, List.of(chunk.id()));
            IncomingChunks second = inbox.expect("a", 2, List.of(chunk.id()));
            outbox.send("b", 1, List.of(chunk)).get();
            assertEquals(1, first.all().get().size());
            eventually(() -> assertTrue(inbox.streams() <= 0));
            outbox.send("b", 2, List.of(chunk)).get();
            assertEquals(1, second.all().get().size());
        }
    }
}
