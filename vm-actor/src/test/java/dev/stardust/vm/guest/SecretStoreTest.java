package dev.stardust.vm.guest;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertSame;
import static org.junit.jupiter.api.Assertions.assertThrows;

import dev.stardust.chunk.store.ChunkStore;
import dev.stardust.cluster.security.KeyWrapper;
import dev.stardust.vm.state.SecretVersion;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Path;
import java.util.Base64;
import java.util.Random;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class SecretStoreTest {
    private static final String KEY = "tls@0123456789ab";

    private static final KeyWrapper UNENCRYPTED = new KeyWrapper() {
        @Override
        public String wrap(byte[] key, String context) {
            return Base64.getEncoder().encodeToString(key);
        }

        @Override
        public byte[] unwrap(String wrapped, String context) {
            return Base64.getDecoder().decode(wrapped);
        }
    };

    @Test
    void settingTheSameValueAgainRestoresItsLostChunks(@TempDir Path directory) throws IOException {
        byte[] value = new byte[100_000];
        new Random(1).nextBytes(value);
        try (ChunkStore whole = ChunkStore.open(directory.resolve("whole"));
                ChunkStore empty = ChunkStore.open(directory.resolve("empty"))) {
            SecretStore before = new SecretStore(null, UNENCRYPTED, whole);
            SecretVersion stored = before.encrypt(KEY, value, false);
            assertSame(stored, before.repaired(KEY, stored, value));

            SecretStore after = new SecretStore(null, UNENCRYPTED, empty);
            assertThrows(IOException.class, () -> read(after, stored));
            assertArrayEquals(value, read(after, after.repaired(KEY, stored, value)));
        }
    }

    private static byte[] read(SecretStore secrets, SecretVersion version) throws IOException {
        try (InputStream in = secrets.open(KEY, version)) {
            return in.readAllBytes();
        }
    }
}
