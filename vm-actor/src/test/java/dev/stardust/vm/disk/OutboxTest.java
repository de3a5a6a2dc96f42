package dev.stardust.vm.disk;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.chunk.NativeBuffer;
import dev.stardust.chunk.crypto.DataKey;
import dev.stardust.chunk.crypto.Keyring;
import dev.stardust.chunk.volume.DeltaVolume;
import dev.stardust.chunk.volume.Volume;
import dev.stardust.chunk.volume.WriteBatch;
import dev.stardust.hypervisor.virtio.blk.BackendWaitException;
import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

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
                Outbox outbox = new Outbox(disk, folder.resolve(Outbox.FILE), (name, body) -> events.add(name))) {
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

            VolumeBlockBackend backend = new VolumeBlockBackend(disk, null, outbox);
            assertThrows(BackendWaitException.class, backend::flush);
            backend.flushBeforeClose(); // A VM can be stopped while the other hosts do not respond.
            assertTrue(Files.exists(given));
        }
    }

    @ParameterizedTest
    @CsvSource({"delta, outbox", "disk0.delta, outbox-disk0", "disk12.delta, outbox-disk12"})
    void eachDiskOfADirectoryHasItsOwnFile(String delta, String outbox) {
        Path directory = Path.of("vms", "web.1");
        assertEquals(directory.resolve(outbox), OutboxFile.of(directory.resolve(delta)));
        assertEquals(directory.resolve(delta), OutboxFile.deltaOf(directory.resolve(outbox)));
        assertEquals(directory.resolve(delta), OutboxFile.deltaOf(directory.resolve(outbox + ".new")));
    }

    @Test
    void encryptedFileHoldsTheSameBytesAndDetectsDamage(@TempDir Path folder) throws IOException {
        String text = "guest data".repeat(10_000);
        NativeBuffer data = new NativeBuffer(text.length());
        data.buffer().put(text.getBytes(StandardCharsets.US_ASCII));
        Path path = folder.resolve(Outbox.FILE);
        Keyring.add(folder, DataKey.generate());
        try (OutboxFile file = new OutboxFile(path)) {
            long end = file.write(file.write(0, data.address(), 5), data.address() + 5, data.capacity() - 5);
            String stored = Files.readString(path, StandardCharsets.ISO_8859_1);
            assertTrue(stored.startsWith("SDOUTBX1") && !stored.contains("guest data"));
            assertEquals(32 + 3 * 32 + text.length(), stored.length(), "a header and three frames");
            try (InputStream in = OutboxFile.read(path)) {
                assertEquals(text, new String(in.readAllBytes(), StandardCharsets.US_ASCII));
            }
            file.truncate(end - 1);
            try (InputStream in = OutboxFile.read(path)) {
                assertThrows(IOException.class, in::readAllBytes);
            }
        } finally {
            Keyring.remove(folder);
        }
    }
}
