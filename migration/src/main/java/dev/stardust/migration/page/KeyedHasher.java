package dev.stardust.migration.page;

import dev.stardust.chunk.chunk.Blake3;
import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.chunk.NativeBuffer;
import dev.stardust.hypervisor.memory.PageHasher;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.charset.StandardCharsets;
import java.security.SecureRandom;
import java.util.HexFormat;

/**
 * Hashes pages several times as fast as BLAKE3 does, by a key that no guest knows. NH (Black, Halevi, Krawczyk, Krovetz, Rogaway: UMAC,
 * 1999) makes 32 bytes of a page, which are those of another for one key in 2^128. Their BLAKE3 is the hash, since they would tell
 * who has the key about the page. For one thread.
 */
public final class KeyedHasher implements PageHasher {
    private static final int KEY_BYTES = 32;
    private static final int BATCH = 64;

    private final String key;
    /** NH takes two words more than a page has. */
    private final NativeBuffer words = new NativeBuffer(Pages.SIZE + ChunkId.BYTES);

    private final NativeBuffer blocks = new NativeBuffer(BATCH * Blake3.BLOCK_BYTES);

    /** With the {@link #key} of another. */
    public KeyedHasher(String key) {
        this.key = key;
        byte[] text = key.getBytes(StandardCharsets.UTF_8);
        ByteBuffer counted = ByteBuffer.allocate(Integer.BYTES + text.length)
                .order(ByteOrder.LITTLE_ENDIAN)
                .put(Integer.BYTES, text);
        for (int at = 0; at < words.capacity(); at += ChunkId.BYTES) {
            Blake3.hash(counted.putInt(0, at)).put(words.buffer(), at);
        }
    }

    /** With a new key. */
    public static KeyedHasher random() {
        byte[] key = new byte[KEY_BYTES];
        new SecureRandom().nextBytes(key);
        return new KeyedHasher(HexFormat.of().formatHex(key));
    }

    /** A secret from guests. */
    public String key() {
        return key;
    }

    @Override
    public void hash(long address, int pages, long hashes) {
        for (int done = 0; done < pages; done += BATCH) {
            int count = Math.min(BATCH, pages - done);
            Pages.library()
                    .pages_condense(words.address(), address + (long) done * Pages.SIZE, count, blocks.address());
            Blake3.hashBlocks(blocks.address(), count, hashes + (long) done * HASH_BYTES);
        }
    }
}
