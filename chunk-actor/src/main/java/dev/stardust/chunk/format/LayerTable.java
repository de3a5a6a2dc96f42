package dev.stardust.chunk.format;

import dev.stardust.chunk.chunk.NativeBuffer;
import dev.stardust.chunk.manifest.Manifest;
import dev.stardust.chunk.store.ChunkReader;
import dev.stardust.chunk.volume.ManifestVolume;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.util.ArrayList;
import java.util.HexFormat;
import java.util.List;
import java.util.Optional;
import java.util.zip.CRC32;

/**
 * The table at the start of a layered disk. It locates the erofs layers and the writable ext4 file system, which
 * reaches to the end of the disk. A guest can overwrite its table, so the ids in it are only claims. The format is in
 * docs/internals/formats-layers.md.
 *
 * @param layers lowest first
 * @param writableOffset the offset of the ext4 file system
 */
public record LayerTable(List<Layer> layers, long writableOffset) {
    /** The size of the table. The offset and size of each layer are multiples of it. */
    public static final int BYTES = 64 << 10;

    public static final int WRITABLE_ALIGNMENT = 2 << 20;
    public static final int MAX_LAYERS = 128;
    /** The {@link Layer#context} of a layer that is the same on top of any other layers. */
    public static final String ANY_CONTEXT = "0".repeat(64);

    private static final long MAGIC = 0x5259414c44535453L; // "STSDLAYR"
    private static final int VERSION = 1;
    private static final int CHECKSUM_AT = 12;
    private static final int CHECKED_FROM = 16;
    private static final int HEADER_BYTES = 32;
    private static final int ENTRY_BYTES = 80;
    private static final int HASH_BYTES = 32;

    /**
     * The position and origin of one layer.
     *
     * @param diffId the SHA-256 of the layer's uncompressed tar, in hex
     * @param context a hash of the lower layers' diff ids if the conversion depended on them, or {@link #ANY_CONTEXT}
     */
    public record Layer(long offset, long sizeBytes, String diffId, String context) {
        public long end() {
            return offset + sizeBytes;
        }

        /**
         * Returns this layer's part of a disk, with offsets from the start of the layer.
         *
         * @throws BadArchiveException if a chunk crosses the layer's bounds, which only a guest's write can cause
         */
        public Manifest extents(Manifest disk) throws BadArchiveException {
            Manifest.Builder part = Manifest.builder(sizeBytes);
            for (int i = disk.firstEndingAfter(offset); i < disk.count() && disk.offset(i) < end(); i++) {
                if (disk.offset(i) < offset || disk.end(i) > end()) {
                    throw damaged("the layer at byte " + offset + " was overwritten");
                }
                part.add(disk.offset(i) - offset, disk.length(i), disk.id(i));
            }
            return part.build();
        }
    }

    public LayerTable {
        layers = List.copyOf(layers);
    }

    /** Reads the table of a stored disk. Returns empty if the disk is not layered. */
    public static Optional<LayerTable> read(Manifest disk, ChunkReader chunks) throws IOException {
        if (disk.sizeBytes() < BYTES) {
            return Optional.empty();
        }
        try (NativeBuffer start = new NativeBuffer(BYTES)) {
            ManifestVolume.of(disk, chunks).read(0, start.address(), BYTES);
            return parse(start.buffer(), disk.sizeBytes());
        }
    }

    /** Parses the first {@link #BYTES} of a disk. Returns empty if the disk is not layered. */
    public static Optional<LayerTable> parse(ByteBuffer start, long diskBytes) throws BadArchiveException {
        ByteBuffer in = start.slice().order(ByteOrder.LITTLE_ENDIAN);
        if (in.remaining() < BYTES || in.getLong() != MAGIC) {
            return Optional.empty();
        }
        int version = in.getInt();
        if (version != VERSION) {
            throw new BadArchiveException("the layer table has version " + version
                    + ", but this release supports only version " + VERSION + ": use a newer stardust");
        }
        int checksum = in.getInt();
        long writable = in.getLong();
        long count = in.getLong();
        if (count < 1 || count > MAX_LAYERS || checksum != checksum(in, (int) count)) {
            throw damaged("its layer table has a wrong checksum or length");
        }
        if (writable <= 0 || writable >= diskBytes || writable % WRITABLE_ALIGNMENT != 0) {
            throw damaged("its writable file system has an invalid position");
        }
        List<Layer> layers = new ArrayList<>();
        long end = BYTES;
        while (layers.size() < count) {
            Layer layer = new Layer(in.getLong(), in.getLong(), hash(in), hash(in));
            if (layer.offset < end
                    || layer.sizeBytes <= 0
                    || layer.sizeBytes > writable - layer.offset
                    || (layer.offset | layer.sizeBytes) % BYTES != 0) {
                throw damaged("layer " + (layers.size() + 1) + " has an invalid position");
            }
            layers.add(layer);
            end = layer.end();
        }
        return Optional.of(new LayerTable(layers, writable));
    }

    /** Returns the {@link #BYTES} that start the disk. */
    public byte[] toBytes() {
        byte[] bytes = new byte[BYTES];
        ByteBuffer out = ByteBuffer.wrap(bytes).order(ByteOrder.LITTLE_ENDIAN);
        out.putLong(MAGIC).putInt(VERSION).putInt(0).putLong(writableOffset).putLong(layers.size());
        for (Layer layer : layers) {
            out.putLong(layer.offset).putLong(layer.sizeBytes);
            out.put(HexFormat.of().parseHex(layer.diffId)).put(HexFormat.of().parseHex(layer.context));
        }
        out.putInt(CHECKSUM_AT, checksum(out, layers.size()));
        return bytes;
    }

    private static int checksum(ByteBuffer table, int count) {
        CRC32 crc = new CRC32();
        crc.update(table.slice(CHECKED_FROM, HEADER_BYTES - CHECKED_FROM + count * ENTRY_BYTES));
        return (int) crc.getValue();
    }

    private static String hash(ByteBuffer in) {
        byte[] hash = new byte[HASH_BYTES];
        in.get(hash);
        return HexFormat.of().formatHex(hash);
    }

    static BadArchiveException damaged(String evidence) {
        return new BadArchiveException("the layered disk is damaged: " + evidence
                + ". Import the image again, or restore an earlier snapshot of the VM");
    }
}
