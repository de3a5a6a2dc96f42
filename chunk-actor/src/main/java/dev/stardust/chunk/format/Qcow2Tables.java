package dev.stardust.chunk.format;

import static java.nio.ByteOrder.BIG_ENDIAN;

import com.github.luben.zstd.ZstdInputStream;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.nio.ByteBuffer;
import java.util.zip.Inflater;
import java.util.zip.InflaterInputStream;

/**
 * Checks that a qcow2 file contains every table and cluster that it refers to (QEMU, {@code docs/interop/qcow2.txt}). {@code qemu-img
 * check} is no substitute: it accepts a file that ends inside its last cluster, and rejects harmless leaks.
 */
final class Qcow2Tables {
    private static final int HEADER_BYTES = 112;
    private static final long OFFSET_MASK = 0x00ff_ffff_ffff_fe00L;
    private static final long COMPRESSED = 1L << 62;
    private static final long READS_AS_ZERO = 1;
    private static final long CORRUPT_FLAG = 1 << 1;
    private static final long COMPRESSION_TYPE_FLAG = 1 << 3;
    private static final long EXTENDED_L2_FLAG = 1 << 4;
    private static final int SUBCLUSTERS = 32;
    private static final int MIN_CLUSTER_BITS = 9;
    private static final int MAX_CLUSTER_BITS = 21;

    /** QEMU refuses to read beyond this offset, instead of returning zeros. */
    private static final long MAX_OFFSET = Long.MAX_VALUE - (1 << 30);

    private final ImageFile file;
    private final ByteBuffer header;
    private final int clusterBits;
    private final int clusterBytes;
    private final long diskBytes;
    private final long features;
    private int decompressed;

    private Qcow2Tables(ImageFile file) throws IOException {
        this.file = file;
        header = file.read(0, HEADER_BYTES, BIG_ENDIAN);
        clusterBits = header.getInt(20);
        clusterBytes = 1 << clusterBits;
        diskBytes = header.getLong(24);
        features = header.getInt(4) == 3 ? header.getLong(72) : 0;
    }

    static void check(ImageFile file) throws IOException {
        new Qcow2Tables(file).check();
    }

    private void check() throws IOException {
        if ((features & CORRUPT_FLAG) != 0) {
            throw file.damaged("QEMU has marked it as corrupt, which 'qemu-img check -r all' may repair");
        }
        long l1Offset = header.getLong(40);
        if (clusterBits < MIN_CLUSTER_BITS || clusterBits > MAX_CLUSTER_BITS || l1Offset > MAX_OFFSET) {
            return; // qemu-img rejects such a header.
        }
        ByteBuffer l1 = file.table(
                l1Offset, Integer.toUnsignedLong(header.getInt(36)) * Long.BYTES, BIG_ENDIAN, "its qcow2 L1 table");
        int entryBytes = (features & EXTENDED_L2_FLAG) != 0 ? 2 * Long.BYTES : Long.BYTES;
        long bytesPerTable = (long) (clusterBytes / entryBytes) * clusterBytes;
        for (long start = 0; l1.hasRemaining() && start < diskBytes; start += bytesPerTable) {
            long l2Offset = l1.getLong() & OFFSET_MASK;
            if (l2Offset != 0) {
                checkClusters(file.table(l2Offset, clusterBytes, BIG_ENDIAN, "a qcow2 L2 table"), start);
            }
        }
    }

    private void checkClusters(ByteBuffer l2, long start) throws IOException {
        boolean extended = (features & EXTENDED_L2_FLAG) != 0;
        for (long at = start; l2.hasRemaining() && at < diskBytes; at += clusterBytes) {
            long entry = l2.getLong();
            long used = (entry & READS_AS_ZERO) == 0 ? clusterBytes : 0;
            if (extended) {
                int allocated = (int) l2.getLong();
                used = (long) (SUBCLUSTERS - Integer.numberOfLeadingZeros(allocated)) * (clusterBytes / SUBCLUSTERS);
            }
            if ((entry & COMPRESSED) != 0) {
                checkCompressed(entry);
            } else if ((entry & OFFSET_MASK) != 0 && used > 0) {
                file.require(entry & OFFSET_MASK, Math.min(used, diskBytes - at), "a qcow2 data cluster");
            }
        }
    }

    /** The length is recorded in whole sectors, so a valid file may end before it. Only decompression shows whether data is missing. */
    private void checkCompressed(long entry) throws IOException {
        int offsetBits = 62 - (clusterBits - 8);
        long offset = entry & ((1L << offsetBits) - 1);
        long sectors = 1 + ((entry >>> offsetBits) & ((1L << (clusterBits - 8)) - 1));
        long length = sectors * ImageFile.SECTOR_BYTES - offset % ImageFile.SECTOR_BYTES;
        if (!file.contains(offset, length) && (offset >= file.size() || !decompressesFrom(offset))) {
            file.require(offset, length, "a compressed qcow2 cluster");
        }
    }

    private boolean decompressesFrom(long offset) throws IOException {
        // Only clusters that end in the file's last sector get here, and each takes at least one byte of it.
        if (++decompressed > ImageFile.SECTOR_BYTES) {
            throw file.damaged("its compressed qcow2 clusters overlap");
        }
        byte[] bytes = new byte[(int) (file.size() - offset)];
        file.read(offset, bytes.length, BIG_ENDIAN).get(bytes);
        InputStream rest = new ByteArrayInputStream(bytes);
        Inflater inflater = new Inflater(true);
        try (InputStream in = (features & COMPRESSION_TYPE_FLAG) != 0
                ? new ZstdInputStream(rest)
                : new InflaterInputStream(rest, inflater)) {
            return in.readNBytes(clusterBytes).length == clusterBytes;
        } catch (IOException e) {
            return false;
        } finally {
            inflater.end();
        }
    }
}
