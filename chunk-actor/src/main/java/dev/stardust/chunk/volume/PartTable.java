package dev.stardust.chunk.volume;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.chunk.CorruptChunkException;
import dev.stardust.chunk.manifest.Manifest;
import dev.stardust.chunk.manifest.ManifestPart;
import dev.stardust.chunk.store.AtomicFile;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;

/**
 * Version 3 of an extent map, for a large manifest. It has the header of an {@link ExtentFile}, and then 48 bytes for
 * each part: its end (u64), its number of extents (u32), zeros, and at byte 16 its id. Each part is an {@link ExtentFile}
 * in the directory {@code parts} beside the table.
 */
final class PartTable {
    static final int VERSION = 3;
    private static final int ENTRY_BYTES = 48;

    private PartTable() {}

    static Path partsOf(Path directory) {
        return directory.resolve("parts");
    }

    static void write(Path file, Manifest manifest, ChunkId root, List<ManifestPart> parts, UUID store)
            throws IOException {
        ByteBuffer b = ExtentFile.header(
                root, manifest.count(), manifest.sizeBytes(), store, (long) parts.size() * ENTRY_BYTES);
        int at = ExtentFile.HEADER_BYTES;
        for (ManifestPart part : parts) {
            b.putLong(at, part.end()).putInt(at + 8, part.count());
            part.id().put(b, at + 16);
            at += ENTRY_BYTES;
        }
        b.putInt(8, VERSION).putInt(ExtentFile.CRC_AT, ExtentFile.crc(b));
        AtomicFile.write(file, b);
    }

    static List<ManifestPart> read(ByteBuffer b, Path file) throws CorruptChunkException {
        List<ManifestPart> parts = new ArrayList<>();
        long sizeBytes = b.getLong(16);
        int count = ExtentFile.count(b);
        boolean sound = (b.capacity() - ExtentFile.HEADER_BYTES) % ENTRY_BYTES == 0
                && b.capacity() / ENTRY_BYTES < 1 << 20
                && sizeBytes >= 1
                && sizeBytes <= Manifest.MAX_SIZE_BYTES;
        int first = 0;
        long end = 0;
        for (int at = ExtentFile.HEADER_BYTES; sound && at < b.capacity(); at += ENTRY_BYTES) {
            ManifestPart part = new ManifestPart(ChunkId.get(b, at + 16), first, b.getInt(at + 8), b.getLong(at));
            sound = part.count() > 0
                    && part.count() <= (long) count - first
                    && part.end() > end
                    && part.end() <= sizeBytes;
            parts.add(part);
            first += part.count();
            end = part.end();
        }
        if (!sound || first != count) {
            throw new CorruptChunkException(file + " is damaged: its size or entries are inconsistent");
        }
        return parts;
    }
}
