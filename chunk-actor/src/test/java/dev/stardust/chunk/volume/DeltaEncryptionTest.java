package dev.stardust.chunk.volume;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.chunk.NativeBuffer;
import dev.stardust.chunk.crypto.DataKey;
import dev.stardust.chunk.crypto.FileKey;
import dev.stardust.chunk.crypto.Keyring;
import dev.stardust.chunk.manifest.Manifest;
import dev.stardust.chunk.manifest.Sha256;
import dev.stardust.chunk.store.ChunkReader;
import dev.stardust.chunk.store.NativeFile;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.Random;
import java.util.UUID;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class DeltaEncryptionTest {
    /** Several conversion steps, and a partial last block. */
    private static final int SIZE = (13 << 20) + 700;

    private static final DataKey KEY = new DataKey(new byte[DataKey.BYTES]);

    @TempDir
    Path directory;

    private final Random random = new Random(1);
    private final byte[] model = new byte[SIZE];
    private final NativeBuffer buffer = new NativeBuffer(SIZE);

    @AfterEach
    void removeKey() {
        Keyring.remove(directory);
    }

    private Path file() {
        return directory.resolve("delta");
    }

    private static DeltaVolume open(Path file) throws IOException {
        return DeltaVolume.open(
                file, ManifestVolume.of(Manifest.builder(SIZE).build(), (ChunkReader) null), ChunkId.ZERO);
    }

    private void write(DeltaVolume disk, int offset, int length) throws IOException {
        byte[] bytes = new byte[length];
        random.nextBytes(bytes);
        System.arraycopy(bytes, 0, model, offset, length);
        buffer.buffer().put(0, bytes);
        disk.write(offset, buffer.address(), length);
    }

    private void changeRandomly(DeltaVolume disk) throws IOException {
        for (int i = 0; i < 60; i++) {
            int offset = random.nextInt(SIZE);
            int length = random.nextInt(Math.min(SIZE - offset, i % 2 == 0 ? 5_000 : 200_000));
            if (i % 3 == 0) {
                disk.zero(offset, length);
                Arrays.fill(model, offset, offset + length, (byte) 0);
            } else {
                write(disk, offset, length);
            }
        }
    }

    private void assertContent(Path file) throws IOException {
        try (DeltaVolume disk = open(file)) {
            disk.read(0, buffer.address(), 777);
            disk.read(777, buffer.address() + 777, SIZE - 777);
            assertEquals(-1, buffer.buffer().mismatch(ByteBuffer.wrap(model)));
        }
    }

    private boolean exposesContent() throws IOException {
        return Files.readString(file(), StandardCharsets.ISO_8859_1)
                .contains(new String(model, 0, 16, StandardCharsets.ISO_8859_1));
    }

    @Test
    void diskInUseIsEncryptedAndSurvivesACrashAfterEveryStep() throws IOException {
        try (DeltaVolume disk = open(file())) {
            write(disk, 0, SIZE / 2);
            write(disk, SIZE - (3 << 20), 3 << 20);
            assertTrue(exposesContent());
            Keyring.add(directory, KEY);
            assertFalse(DeltaEncryption.encryptUnused(file(), () -> false));
            int steps = 0;
            while (disk.encryptSome(file())) {
                changeRandomly(disk);
                disk.flush();
                assertContent(Files.copy(file(), directory.resolve("crash-" + steps++)));
                changeRandomly(disk);
            }
            assertTrue(steps > 2);
        }
        assertFalse(exposesContent());
        assertContent(file());
    }

    @Test
    void writerCancelsTheEncryptionOfAnUnusedDisk() throws IOException {
        try (DeltaVolume disk = open(file())) {
            write(disk, 0, SIZE);
        }
        Keyring.add(directory, KEY);
        assertFalse(DeltaEncryption.encryptUnused(file(), () -> {
            try (DeltaVolume disk = open(file())) {
                changeRandomly(disk);
                return false;
            } catch (IOException e) {
                throw new UncheckedIOException(e);
            }
        }));
        Files.writeString(directory.resolve("delta" + DeltaEncryption.SUFFIX), "left by a crash");
        assertTrue(DeltaEncryption.encryptUnused(file(), () -> false));
        assertFalse(exposesContent());
        assertContent(file());
    }

    @Test
    void writerThatOpenedThePlainFileContinuesInItsReplacement() throws IOException {
        open(file()).close();
        Keyring.add(directory, KEY);
        try (DeltaVolume disk = DeltaVolume.open(
                file(), ManifestVolume.of(Manifest.builder(SIZE).build(), (ChunkReader) null), null, path -> {
                    NativeFile opened = NativeFile.openWrite(path);
                    assertTrue(DeltaEncryption.encryptUnused(path, () -> false));
                    return opened;
                })) {
            changeRandomly(disk);
        }
        assertContent(file());
    }

    @Test
    void sectorThatAPowerCutDidNotWriteStaysZero() throws IOException {
        Keyring.add(directory, KEY);
        try (DeltaVolume disk = open(file());
                NativeFile raw = NativeFile.openWrite(file())) {
            write(disk, 0, 4096);
            raw.punchHole(DeltaFormat.dataPosition(SIZE) + 512, 1024);
            Arrays.fill(model, 512, 1536, (byte) 0);
        }
        assertContent(file());
    }

    @Test
    void missingOrWrongKeyIsReportedAndChangesNothing() throws IOException {
        Keyring.add(directory, KEY);
        try (DeltaVolume disk = open(file())) {
            changeRandomly(disk);
        }
        Keyring.remove(directory);
        assertTrue(
                assertThrows(IOException.class, () -> open(file())).getMessage().contains("master key"));
        Keyring.add(directory, DataKey.generate());
        assertTrue(
                assertThrows(IOException.class, () -> open(file())).getMessage().contains("another cluster"));
        Keyring.add(directory, KEY);
        assertContent(file());
    }

    @Test
    void formatIsStable() throws IOException {
        Keyring.add(directory, KEY);
        FileKey key = new FileKey(KEY.id(), new UUID(1, 2));
        try (NativeFile raw = NativeFile.create(file())) {
            DeltaFormat.writeHeader(raw, new DeltaFormat.Header(9_000, ChunkId.ZERO, key));
            new EncryptedData(raw, DeltaFormat.dataPosition(9_000), key.resolve(file()))
                    .write(0, buffer.address(), 9_000);
        }
        assertEquals("8d4df8754a1d40940a2bf847fe5155d338d21ebcb925d068b4706debc6215761", Sha256.of(file()));
    }
}
