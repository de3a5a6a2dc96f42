package dev.stardust.vm.worker.protocol;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;

import dev.stardust.chunk.crypto.DataKey;
import dev.stardust.chunk.crypto.Keyring;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.Random;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class SleepFileTest {
    @TempDir
    Path data;

    @BeforeEach
    void addKey() {
        Keyring.add(data, new DataKey(new byte[DataKey.BYTES]));
    }

    @AfterEach
    void removeKey() {
        Keyring.remove(data);
    }

    private byte[] decrypt(int size) throws IOException {
        byte[] content = new byte[size];
        SleepFile.decrypt(
                data.resolve("state"), size, (offset, range) -> range.get(content, (int) offset, range.remaining()));
        return content;
    }

    @Test
    void anEncryptedFileIsReadOnlyIfItIsIntact() throws IOException {
        byte[] content = new byte[5 * SleepFile.PIECE_BYTES + 5]; // More than the state of 32 vCPUs.
        new Random(1).nextBytes(content);
        SleepFile.encrypt(Files.write(data.resolve("state"), content));
        assertFalse(Files.exists(data.resolve("state")));
        assertArrayEquals(content, decrypt(content.length));
        assertThrows(IOException.class, () -> decrypt(content.length - 1));

        Path file = data.resolve("state.enc");
        byte[] stored = Files.readAllBytes(file);
        int lastRecordBytes = 48;
        Files.write(file, Arrays.copyOf(stored, stored.length - lastRecordBytes));
        assertThrows(IOException.class, () -> decrypt(content.length));
        stored[1000] ^= 1;
        Files.write(file, stored);
        assertThrows(IOException.class, () -> decrypt(content.length));
    }

    @Test
    void readsVersionOne() throws Exception {
        Files.copy(Path.of(getClass().getResource("/golden/sleep-v1/state.enc").toURI()), data.resolve("state.enc"));
        assertEquals("asleep", new String(decrypt(6), StandardCharsets.US_ASCII));
    }
}
