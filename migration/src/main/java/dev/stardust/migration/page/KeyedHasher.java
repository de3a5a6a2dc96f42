package dev.stardust.migration.page;

import static dev.stardust.vm.platform.ProcessKind.BOTH;

import dev.stardust.chunk.chunk.Blake3;
import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.chunk.NativeBuffer;
import dev.stardust.hypervisor.memory.PageHasher;
import dev.stardust.vm.platform.RunsIn;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.charset.StandardCharsets;
import java.security.SecureRandom;
import java.util.HexFormat;

/**
 * A keyed hash for memory pages that is several times faster than BLAKE3. Guests must not learn the key. Not
 * thread-safe.
 *
 * <p>NH (Black, Halevi, Krawczyk, Krovetz, Rogaway: UMAC, 1999) reduces a page to 32 bytes; two different pages collide
 * for one key in 2^128. The hash is the BLAKE3 of those bytes, because the NH output alone would reveal page content to
 * anyone with the key.
 */
@RunsIn(BOTH)
public final class KeyedHasher implements PageHasher {
    private static final int KEY_BYTES = 32;
    private static final int BATCH = 64;

    private final String key;
    /** The NH key, which is two words longer than a page. */
    private final NativeBuffer words = new NativeBuffer(Pages.SIZE + ChunkId.BYTES);

    private final NativeBuffer blocks = new NativeBuffer(BATCH * Blake3.BLOCK_BYTES);

    /** Creates a hasher with the {@link #key} of another hasher. */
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

    /** Creates a hasher with a random key. */
    public static KeyedHasher random() {
        byte[] key = new byte[KEY_BYTES];
        new SecureRandom().nextBytes(key);
        return new KeyedHasher(HexFormat.of().formatHex(key));
    }

    /** Returns the key, which must be kept secret from guests. */
    public String key() {
        return key;
    }

    @Override
    public PageHasher forAnotherThread() {
        return new KeyedHasher(key);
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
