package dev.stardust.vm.disk;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.chunk.NativeBuffer;
import dev.stardust.chunk.volume.DeltaVolume;
import dev.stardust.chunk.volume.Volume;
import dev.stardust.chunk.volume.WriteBatch;
import dev.stardust.hypervisor.virtio.blk.BackendWaitException;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class OutboxTest {
    private static final int BYTES = 4096;

    @Test
    void flushWaitsUntilTheNodeHasTakenTheWrites(@TempDir Path folder) throws IOException {
        List<String> events = new ArrayList<>();
        NativeBuffer data = new NativeBuffer(BYTES);
        Path given = folder.resolve(Outbox.FILE);
        Volume zeros = new Volume() {
            @Override
            public long sizeBytes() {
                return 2 * BYTES;
            }

            @Override
            public void read(long offset, long address, int length) {
                NativeBuffer.copy(new byte[length], 0, address, length);
            }

            @Override
            public void write(long offset, long address, int length) {
                throw new UnsupportedOperationException();
            }

            @Override
            public void zero(long offset, long length) {
                throw new UnsupportedOperationException();
            }

            @Override
            public void flush() {}

            @Override
            public void close() {}
        };
        try (Volume disk = DeltaVolume.open(folder.resolve("delta"), zeros, ChunkId.ZERO);
                Outbox outbox = new Outbox(disk, folder, (name, body) -> events.add(name))) {
            outbox.write(0, data.address(), BYTES);
            outbox.zero(BYTES, BYTES);
            assertFalse(Files.exists(given));
            assertThrows(BackendWaitException.class, outbox::flush);
            assertEquals(BYTES + 2 * WriteBatch.HEAD_BYTES, Files.size(given));
            assertThrows(BackendWaitException.class, () -> outbox.zero(0, BYTES), "a flush that waits comes first");
            Files.delete(given);
            outbox.flush();
            outbox.zero(0, BYTES);
            assertEquals(List.of(Outbox.EVENT), events);
        }
    }
}
