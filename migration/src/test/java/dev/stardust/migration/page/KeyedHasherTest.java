package dev.stardust.migration.page;

import static org.junit.jupiter.api.Assertions.assertEquals;

import dev.stardust.chunk.chunk.Blake3;
import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.chunk.NativeBuffer;
import java.math.BigInteger;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.util.HashSet;
import java.util.List;
import java.util.Random;
import java.util.Set;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

final class KeyedHasherTest {
    private static final BigInteger WORD = BigInteger.ONE.shiftLeft(64);

    private static List<ChunkId> hashes(KeyedHasher hasher, TestPages pages) {
        int count = pages.range.pages();
        NativeBuffer out = new NativeBuffer(count * ChunkId.BYTES);
        hasher.hash(pages.range.page(0), count, out.address());
        return IntStream.range(0, count)
                .mapToObj(page -> ChunkId.get(out.address() + (long) page * ChunkId.BYTES))
                .toList();
    }

    @Test
    void hashMatchesTheSpecification() {
        TestPages pages = new TestPages(70);
        Random random = new Random(1);
        IntStream.range(0, 70).forEach(page -> pages.write(random, page, null));
        ByteBuffer key = little(new byte[Pages.SIZE + ChunkId.BYTES]);
        for (int at = 0; at < key.capacity(); at += ChunkId.BYTES) {
            Blake3.hash(little(new byte[] {0, 0, 0, 0, 'a', 'b'}).putInt(0, at)).put(key, at);
        }
        assertEquals(
                IntStream.range(0, 70)
                        .mapToObj(page -> byDefinition(key, little(pages.page(page))))
                        .toList(),
                hashes(new KeyedHasher("ab"), pages));
    }

    private static ChunkId byDefinition(ByteBuffer key, ByteBuffer page) {
        ByteBuffer block = ByteBuffer.allocate(Blake3.BLOCK_BYTES).order(ByteOrder.LITTLE_ENDIAN);
        for (int shift : new int[] {0, 16}) {
            BigInteger sum = BigInteger.ZERO;
            for (int at = 0; at < Pages.SIZE; at += 16) {
                BigInteger one = BigInteger.valueOf(page.getLong(at) + key.getLong(at + shift))
                        .mod(WORD);
                BigInteger two = BigInteger.valueOf(page.getLong(at + 8) + key.getLong(at + shift + 8))
                        .mod(WORD);
                sum = sum.add(one.multiply(two));
            }
            block.putLong(sum.longValue()).putLong(sum.shiftRight(64).longValue());
        }
        return Blake3.hash(block.array());
    }

    private static ByteBuffer little(byte[] bytes) {
        return ByteBuffer.wrap(bytes).order(ByteOrder.LITTLE_ENDIAN);
    }

    @Test
    void hashDependsOnEveryByteAndTheKey() {
        TestPages pages = new TestPages(Pages.SIZE + 1);
        for (int at = 0; at < Pages.SIZE; at++) {
            pages.buffer.putByte(at * Pages.SIZE + at, (byte) 0x80);
        }
        KeyedHasher hasher = KeyedHasher.random();
        Set<ChunkId> all = new HashSet<>(hashes(hasher, pages));
        all.addAll(hashes(new KeyedHasher(hasher.key()), pages));
        assertEquals(Pages.SIZE + 1, all.size());
        all.addAll(hashes(KeyedHasher.random(), pages));
        assertEquals(2 * (Pages.SIZE + 1), all.size());
    }
}
