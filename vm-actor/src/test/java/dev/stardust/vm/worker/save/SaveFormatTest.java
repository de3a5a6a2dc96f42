package dev.stardust.vm.worker.save;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import dev.stardust.chunk.chunk.Blake3;
import dev.stardust.chunk.store.NativeFile;
import dev.stardust.hypervisor.memory.MemoryBlock;
import java.io.IOException;
import java.io.InputStream;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;
import java.util.stream.IntStream;
import javax.crypto.Cipher;
import javax.crypto.spec.GCMParameterSpec;
import javax.crypto.spec.SecretKeySpec;
import org.agrona.concurrent.UnsafeBuffer;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class SaveFormatTest {
    private static final int PAGE = 4096;
    private static final int BYTES = 16 * PAGE;
    private static final byte[] KEY = "0123456789abcdef0123456789abcdef".getBytes(StandardCharsets.US_ASCII);

    @TempDir
    Path dir;

    private static Commit commit(long sequence) {
        return new Commit(
                sequence,
                BYTES,
                1_700_000_000_000L,
                true,
                1,
                2,
                3,
                4,
                new BootState(BootState.Kind.UNCLEAN, "why"),
                List.of(new Region("cache", 0, 5, 0640, 6, 7, 8)));
    }

    /** Two saves: "first" in page 1, and then zeros there and "second" in page 3. */
    private byte[] written() throws IOException {
        Path path = dir.resolve("written");
        Files.deleteIfExists(path);
        try (MemoryBlock block = MemoryBlock.create(MemoryBlock.Kind.PERSISTENT, 0, BYTES);
                SavedPages pages = new SavedPages(block);
                NativeFile file = NativeFile.create(path);
                SaveWriter writer = SaveWriter.create(file::write, KEY)) {
            UnsafeBuffer memory = new UnsafeBuffer(block.address(), BYTES);
            memory.putStringWithoutLengthAscii(PAGE, "first");
            pages.candidates().setAll();
            assertEquals(1, writer.writePages(pages));
            writer.commit(commit(1), true);
            memory.setMemory(PAGE, PAGE, (byte) 0);
            memory.putStringWithoutLengthAscii(3 * PAGE, "second");
            pages.candidates().setAll();
            assertEquals(2, writer.writePages(pages));
            writer.commit(commit(2), true);
        }
        return Files.readAllBytes(path);
    }

    private String load(byte[] bytes, byte[] key, long minimum) throws IOException {
        try (MemoryBlock block = MemoryBlock.create(MemoryBlock.Kind.PERSISTENT, 0, BYTES);
                SavedPages pages = new SavedPages(block);
                NativeFile file = NativeFile.openRead(Files.write(dir.resolve("read"), bytes));
                SaveReader reader = new SaveReader(file, SaveFormat.fileKey(key, file))) {
            SaveReader.Save save = reader.last(minimum, false);
            reader.load(save, pages);
            assertEquals(commit(save.commit().sequence()), save.commit());
            return new UnsafeBuffer(block.address(), BYTES)
                    .getStringWithoutLengthAscii(0, BYTES)
                    .trim();
        }
    }

    @Test
    void version1StillOpens() throws IOException {
        try (InputStream golden = SaveFormatTest.class.getResourceAsStream("/memory/v1.save")) {
            assertEquals("second", load(golden.readAllBytes(), KEY, 2));
        }
    }

    @Test
    void recordsAreAes256GcmAsTheJdkComputesIt() throws Exception {
        byte[] file = written();
        byte[] key = Blake3.hash(
                        ByteBuffer.allocate(56).put(KEY).put(file, 0, 24).array())
                .toBytes();
        Cipher cipher = Cipher.getInstance("AES/GCM/NoPadding");
        cipher.init(Cipher.DECRYPT_MODE, new SecretKeySpec(key, "AES"), new GCMParameterSpec(128, file, 32, 12));
        cipher.updateAAD(file, 8, 36);
        assertEquals("first", new String(cipher.doFinal(file, 44, PAGE + 4 + 16), 0, 5, StandardCharsets.US_ASCII));
    }

    /** Offsets that hit every field, without visiting each byte of the pages. */
    private static int[] offsets(byte[] file) {
        return IntStream.range(0, file.length)
                .filter(at -> at % PAGE < 420 ? at % 3 == 0 : at % 499 == 0)
                .toArray();
    }

    @Test
    void aFlippedBitIsDetectedAnywhere() throws IOException {
        byte[] file = written();
        for (int at : offsets(file)) {
            byte[] changed = file.clone();
            changed[at] ^= (byte) (1 << (at % 8));
            assertThrows(RejectedSaveException.class, () -> load(changed, KEY, 2), "offset " + at);
        }
    }

    @Test
    void aCutFileGivesThePreviousSaveOnlyIfTheLastWasNotRecorded() throws IOException {
        byte[] file = written();
        for (int length : offsets(file)) {
            byte[] cut = Arrays.copyOf(file, length);
            assertThrows(RejectedSaveException.class, () -> load(cut, KEY, 2), "length " + length);
            if (length > PAGE + 300) {
                assertEquals("first", load(cut, KEY, 1));
            }
        }
    }

    @Test
    void recordsOfAnotherVmOrFileAreRejected() throws IOException {
        byte[] file = written();
        assertThrows(RejectedSaveException.class, () -> load(file, SaveFormat.newKey(), 0));
        System.arraycopy(
                written(),
                SaveFormat.HEADER_BYTES,
                file,
                SaveFormat.HEADER_BYTES,
                PAGE + 4 + SaveFormat.RECORD_OVERHEAD);
        assertThrows(RejectedSaveException.class, () -> load(file, KEY, 0));
    }
}
