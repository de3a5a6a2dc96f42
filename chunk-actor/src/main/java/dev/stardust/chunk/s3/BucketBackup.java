package dev.stardust.chunk.s3;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.manifest.ManifestStore;
import dev.stardust.chunk.manifest.Sha256;
import dev.stardust.chunk.store.ChunkSource;
import dev.stardust.chunk.store.Root;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.DataOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Consumer;
import java.util.stream.Collectors;
import java.util.zip.GZIPInputStream;
import java.util.zip.GZIPOutputStream;

/**
 * The content of a backup object. Its roots are listed apart from the state, so that garbage collection does not depend
 * on the version that wrote the state.
 *
 * @param chunks the roots that are single chunks
 * @param state the description of the cluster, which this package does not interpret
 */
public record BucketBackup(List<ChunkId> manifests, List<ChunkId> chunks, String state) implements Root {
    static final int MAX_BYTES = 64 << 20;

    @Override
    public void forEach(ChunkSource pieces, Consumer<ChunkId> needed) throws IOException {
        chunks.forEach(needed);
        for (ChunkId manifest : manifests) {
            ManifestStore.forEach(manifest, pieces, needed);
        }
    }

    /** Returns a hash of the content. It is stored, so it must not depend on the compressor's version. */
    String digest() {
        return Sha256.of(hex(manifests) + " " + hex(chunks) + " " + state);
    }

    private static String hex(List<ChunkId> ids) {
        return ids.stream().map(ChunkId::hex).collect(Collectors.joining());
    }

    byte[] encode() throws IOException {
        ByteArrayOutputStream bytes = new ByteArrayOutputStream();
        try (DataOutputStream out = new DataOutputStream(new GZIPOutputStream(bytes))) {
            for (List<ChunkId> ids : List.of(manifests, chunks)) {
                out.writeInt(ids.size());
                for (ChunkId id : ids) {
                    out.write(id.toBytes());
                }
            }
            out.write(state.getBytes(StandardCharsets.UTF_8));
            if (out.size() >= MAX_BYTES) {
                throw new IOException("the cluster state is too large for a backup: remove unused snapshots");
            }
        }
        return bytes.toByteArray();
    }

    static BucketBackup decode(byte[] bytes) throws IOException {
        try (InputStream in = new GZIPInputStream(new ByteArrayInputStream(bytes))) {
            ByteBuffer content = ByteBuffer.wrap(in.readNBytes(MAX_BYTES));
            if (content.limit() == MAX_BYTES) {
                throw new IOException("the backup is too large");
            }
            return new BucketBackup(
                    readIds(content),
                    readIds(content),
                    StandardCharsets.UTF_8.decode(content).toString());
        }
    }

    private static List<ChunkId> readIds(ByteBuffer content) throws IOException {
        int count = content.remaining() < Integer.BYTES ? -1 : content.getInt();
        if (count < 0 || count > content.remaining() / ChunkId.BYTES) {
            throw new IOException("the backup has an invalid list of chunks");
        }
        List<ChunkId> ids = new ArrayList<>();
        for (int i = 0; i < count; i++) {
            ids.add(new ChunkId(content.getLong(), content.getLong(), content.getLong(), content.getLong()));
        }
        return ids;
    }
}
