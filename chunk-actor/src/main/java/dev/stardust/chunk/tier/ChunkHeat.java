package dev.stardust.chunk.tier;

import dev.stardust.chunk.store.FingerprintMap;
import dev.stardust.cluster.file.AtomicWrite;
import java.io.BufferedInputStream;
import java.io.BufferedOutputStream;
import java.io.DataInputStream;
import java.io.DataOutputStream;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.zip.CRC32C;
import java.util.zip.CheckedInputStream;
import java.util.zip.CheckedOutputStream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Remembers when each chunk of a host was last used, by fingerprint. A chunk that was never read counts from when it
 * was first seen. Thread safe.
 */
final class ChunkHeat {
    private static final Logger LOG = LoggerFactory.getLogger(ChunkHeat.class);
    private static final long MAGIC = 0x5344484541543031L; // "SDHEAT01"
    private static final long UNKNOWN = 0;

    /** A chunk is hot if it is read twice within this time, but not within the same second. */
    private static final long HOT_WITHIN_S = 3_600;

    /** A value holds the time in seconds above these two flags. */
    private static final long READ = 1;

    private static final long SEEN = 2;
    private static final int TIME_SHIFT = 2;

    /** Keeps a value in memory from being zero. */
    private static final long KNOWN = Long.MIN_VALUE;

    private final FingerprintMap uses = new FingerprintMap();

    /** Records a read, and returns whether the chunk is hot. */
    synchronized boolean read(long fingerprint, long nowS) {
        long before = uses.put(fingerprint, (nowS << TIME_SHIFT) | READ | SEEN | KNOWN) & ~KNOWN;
        return isReadSince(before, nowS - HOT_WITHIN_S) && nowS != before >> TIME_SHIFT;
    }

    synchronized boolean wasReadSince(long fingerprint, long sinceS) {
        return isReadSince(uses.get(fingerprint) & ~KNOWN, sinceS);
    }

    private static boolean isReadSince(long use, long sinceS) {
        return (use & READ) != 0 && (use >> TIME_SHIFT) >= sinceS;
    }

    /** Returns when a chunk was last used. A time in the future, as after a clock change, is reset. */
    synchronized long lastUseS(long fingerprint, long nowS) {
        long stored = uses.get(fingerprint);
        long use = stored & ~KNOWN;
        if (stored == UNKNOWN || use >> TIME_SHIFT > nowS) {
            use = nowS << TIME_SHIFT;
        }
        uses.put(fingerprint, use | SEEN | KNOWN);
        return use >> TIME_SHIFT;
    }

    synchronized void forget(long fingerprint) {
        uses.put(fingerprint, UNKNOWN);
    }

    /** Forgets the chunks that were neither read nor looked up since the previous call. */
    synchronized void forgetUnseen() {
        uses.replaceAll((fingerprint, use) -> (use & SEEN) == 0 ? UNKNOWN : use & ~SEEN);
    }

    synchronized long memoryBytes() {
        return uses.bytes();
    }

    /** Forgets all chunks, and frees the memory. */
    synchronized void clear() {
        uses.close();
    }

    /** Writes the magic, the count, the pairs and a CRC32C, big-endian. The file is only a hint, and is not synced. */
    synchronized void save(Path file) throws IOException {
        AtomicWrite.to(file).stream(this::writeTo);
    }

    private synchronized void writeTo(OutputStream file) throws IOException {
        CRC32C crc = new CRC32C();
        var out = new DataOutputStream(new CheckedOutputStream(new BufferedOutputStream(file), crc));
        out.writeLong(MAGIC);
        out.writeInt(Math.toIntExact(uses.size()));
        uses.forEach((fingerprint, use) -> {
            out.writeLong(fingerprint);
            out.writeLong(use & ~KNOWN);
        });
        out.writeInt((int) crc.getValue());
        out.flush();
    }

    synchronized void load(Path file) {
        CRC32C crc = new CRC32C();
        try (var in =
                new DataInputStream(new CheckedInputStream(new BufferedInputStream(Files.newInputStream(file)), crc))) {
            if (in.readLong() != MAGIC) {
                throw new IOException("unknown format");
            }
            int count = (int) Math.max(0, Math.min(in.readInt(), Files.size(file) / 16));
            uses.reserve(count);
            for (int i = 0; i < count; i++) {
                uses.put(in.readLong(), Math.max(0, in.readLong()) | KNOWN);
            }
            if ((int) crc.getValue() != in.readInt()) {
                throw new IOException("wrong checksum");
            }
        } catch (NoSuchFileException none) {
            // All chunks count as new.
        } catch (IOException e) {
            clear();
            LOG.warn("cannot read {}, so all chunks count as just used: {}", file, e.toString());
        }
    }
}
