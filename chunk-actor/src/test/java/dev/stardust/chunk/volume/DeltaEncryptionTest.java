package dev.stardust.chunk.volume;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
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
import dev.stardust.chunk.store.DiskFullException;
import dev.stardust.chunk.store.NativeFile;
import dev.stardust.chunk.testing.Child;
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
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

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
    void discardAheadOfTheCopyStaysAHole() throws IOException {
        int mib = 1 << 20;
        try (DeltaVolume disk = open(file())) {
            write(disk, 0, 7 * mib);
            Keyring.add(directory, KEY);
            assertTrue(disk.encryptSome(file()));
            disk.zero(5L * mib, 2L * mib);
            while (disk.encryptSome(file())) {}
        }
        assertFalse(DeltaEncryption.isPlain(file()));
        assertTrue(DiskUsage.allocatedBytes(file()) < 6L * mib);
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

    @Test
    void conversionThatCannotFitDoesNotStart() throws IOException {
        open(file()).close();
        Keyring.add(directory, KEY);
        try (NativeFile huge = new NativeFile(file(), 0) {
                    @Override
                    public long dataBytes() {
                        return 1L << 60;
                    }
                };
                DeltaEncryption conversion = new DeltaEncryption(file(), huge)) {
            assertThrows(DiskFullException.class, conversion::copySome);
        }
        assertArrayEquals(new String[] {"delta"}, directory.toFile().list());
    }

    /** The conversion takes four steps, so the kills hit the copy, the switch and the encrypted file. */
    @Tag("soak")
    @ParameterizedTest
    @ValueSource(ints = {1, 3, 5})
    void killDuringTheConversionLosesNoFlushedWrite(int steps) throws Exception {
        try (DeltaVolume disk = open(file())) {
            write(disk, 0, SIZE);
        }
        int flushed = Child.runUntilKilled(Converter.class, steps, file().toString());
        assertTrue(flushed >= steps);
        Keyring.add(directory, KEY);
        assertTrue(DeltaEncryption.encryptUnused(file(), () -> false));
        for (int step = 1; step <= flushed; step++) {
            for (int offset : Converter.offsets(step)) {
                model[offset] = (byte) step;
            }
        }
        try (DeltaVolume disk = open(file())) {
            for (int unacknowledged : Converter.offsets(flushed + 1)) {
                write(disk, unacknowledged, 1);
            }
        }
        assertContent(file());
        assertFalse(exposesContent());
        assertArrayEquals(new String[] {"delta"}, directory.toFile().list());
    }

    /** Alternates conversion steps with flushed writes until it is killed, and prints the number of each step. */
    static final class Converter {
        private static final NativeBuffer VALUE = new NativeBuffer(1);

        /** Returns an offset in the part that is copied first, and another in the part that is copied last. */
        static int[] offsets(int step) {
            return new int[] {100 + step, SIZE - step};
        }

        public static void main(String[] args) throws IOException {
            Path file = Path.of(args[0]);
            try (DeltaVolume disk = open(file)) {
                Keyring.add(file.getParent(), KEY);
                for (int step = 1; !System.out.checkError(); step++) {
                    disk.encryptSome(file);
                    VALUE.buffer().put(0, (byte) step);
                    for (int offset : offsets(step)) {
                        disk.write(offset, VALUE.address(), 1);
                    }
                    disk.flush();
                    System.out.println(step);
                }
            }
        }
    }
}
