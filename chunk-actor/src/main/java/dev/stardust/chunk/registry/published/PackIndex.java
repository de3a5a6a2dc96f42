package dev.stardust.chunk.registry.published;

import dev.stardust.chunk.chunk.ChunkId;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.Collection;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/**
 * The position of each chunk of an image in its packs. Entries are sorted by id and searched in place. Immutable.
 *
 * <pre>
 * header: "SDPACKIX" | version u32
 * entry:  chunk id, 32 bytes | pack u32 | offset u32 | stored length - 1, u16 | raw length - 1, u16
 * </pre>
 */
final class PackIndex {
    static final int MAX_CHUNKS = 1 << 20;

    private static final byte[] HEADER = "SDPACKIX\1\0\0\0".getBytes(StandardCharsets.US_ASCII);
    private static final int ENTRY_BYTES = 44;
    static final int MAX_BYTES = HEADER.length + MAX_CHUNKS * ENTRY_BYTES;

    private final ByteBuffer entries;
    private final List<BlobRef> packs;

    /** A chunk is compressed if its stored length is less than its raw length. */
    record Slot(ChunkId id, BlobRef pack, int offset, int storedLength, int rawLength) {
        int end() {
            return offset + storedLength;
        }
    }

    /** Validates an untrusted index. */
    PackIndex(byte[] bytes, List<BlobRef> packs, String file) throws DistributionException {
        this.packs = packs;
        require(
                bytes.length % ENTRY_BYTES == HEADER.length
                        && Arrays.equals(bytes, 0, HEADER.length, HEADER, 0, HEADER.length),
                file);
        entries = ByteBuffer.wrap(bytes).position(HEADER.length).slice().order(ByteOrder.LITTLE_ENDIAN);
        for (int i = 0; i < count(); i++) {
            require(packNumber(i) >= 0 && packNumber(i) < packs.size(), file);
            Slot slot = slot(i);
            require(slot.offset() >= 0 && slot.offset() <= slot.pack().sizeBytes() - slot.storedLength(), file);
            require(slot.storedLength() <= slot.rawLength(), file);
            require(i == 0 || id(i - 1).compareTo(slot.id()) < 0, file);
        }
    }

    private static void require(boolean valid, String file) throws DistributionException {
        if (!valid) {
            throw new DistributionException(file + " is not a valid pack index: push the image again");
        }
    }

    static byte[] encode(Collection<Slot> slots, List<BlobRef> packs) {
        Map<BlobRef, Integer> numbers = new HashMap<>();
        packs.forEach(pack -> numbers.put(pack, numbers.size()));
        ByteBuffer out = ByteBuffer.allocate(HEADER.length + slots.size() * ENTRY_BYTES)
                .order(ByteOrder.LITTLE_ENDIAN)
                .put(HEADER);
        slots.stream().sorted(Comparator.comparing(Slot::id)).forEachOrdered(slot -> out.put(
                        slot.id().toBytes())
                .putInt(numbers.get(slot.pack()))
                .putInt(slot.offset())
                .putChar((char) (slot.storedLength() - 1))
                .putChar((char) (slot.rawLength() - 1)));
        return out.array();
    }

    Optional<Slot> find(ChunkId id) {
        int entry = position(id);
        return entry < 0 ? Optional.empty() : Optional.of(slot(entry));
    }

    /** Returns the number of a chunk's entry, or -1 if there is none. */
    int position(ChunkId id) {
        int low = 0;
        int high = count();
        while (low < high) {
            int middle = (low + high) >>> 1;
            int order = id(middle).compareTo(id);
            if (order == 0) {
                return middle;
            } else if (order < 0) {
                low = middle + 1;
            } else {
                high = middle;
            }
        }
        return -1;
    }

    private int count() {
        return entries.limit() / ENTRY_BYTES;
    }

    private ChunkId id(int entry) {
        return ChunkId.get(entries, entry * ENTRY_BYTES);
    }

    private int packNumber(int entry) {
        return entries.getInt(entry * ENTRY_BYTES + ChunkId.BYTES);
    }

    private Slot slot(int entry) {
        int at = entry * ENTRY_BYTES + ChunkId.BYTES;
        return new Slot(
                id(entry),
                packs.get(packNumber(entry)),
                entries.getInt(at + 4),
                entries.getChar(at + 8) + 1,
                entries.getChar(at + 10) + 1);
    }
}
