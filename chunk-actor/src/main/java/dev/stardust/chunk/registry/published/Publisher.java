package dev.stardust.chunk.registry.published;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.chunk.chunk.ChunkCodec;
import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.chunk.FastCdc;
import dev.stardust.chunk.chunk.StoredChunk;
import dev.stardust.chunk.manifest.Progress;
import dev.stardust.chunk.manifest.Tally;
import dev.stardust.chunk.registry.published.PackIndex.Slot;
import dev.stardust.chunk.ring.Batches;
import dev.stardust.chunk.s3.Transfers;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * Uploads the blobs and the manifest of one image. Chunks that a recent image has stay in that image's packs. Packing
 * is deterministic, so a repeated push finds the blobs of an interrupted one.
 */
public final class Publisher {
    /** An image is compressed once and downloaded often. */
    private static final int ZSTD_LEVEL = 9;

    private static final int BATCH_CHUNKS = 64;
    /** The unit of parallel work. Its last pack is not full. */
    private static final int TASK_CHUNKS = 512;

    private final Repository repository;
    private final Source source;
    private final Map<ChunkId, Slot> slots = new ConcurrentHashMap<>();

    /** Returns the verified content of up to 64 chunks, in order. Several threads call it. */
    public interface Source {
        List<byte[]> fetch(List<ChunkId> ids) throws IOException;
    }

    public Publisher(Repository repository, Source source) {
        this.repository = repository;
        this.source = source;
    }

    /** Returns the unsigned name file, for {@link Repository#publish}. */
    public NameFile upload(String name, JsonNode config, ImageChunks chunks, Progress progress) throws IOException {
        List<ChunkId> all = chunks.all();
        if (all.size() > PackIndex.MAX_CHUNKS) {
            throw new DistributionException("cannot publish " + name + ": it has more than " + PackIndex.MAX_CHUNKS
                    + " chunks. Move data to a second image");
        }
        for (ChunkId earlier : earlierManifests(name)) {
            if (slots.size() < all.size()) {
                reuse(earlier, all);
            }
        }
        List<List<ChunkId>> tasks = new ArrayList<>();
        for (List<ChunkId> section : chunks.sections()) {
            tasks.addAll(Batches.of(
                    section.stream().filter(id -> !slots.containsKey(id)).toList(), TASK_CHUNKS));
        }
        Tally tally = new Tally(progress, 0);
        Transfers.forEach(tasks, task -> pack(task, tally));
        List<BlobRef> packs = packsOf(all);
        int bootPacks =
                packsOf(all.subList(0, all.size() - chunks.rest().size())).size();
        BlobRef index = repository.putBlob(PackIndex.encode(slots.values(), packs));
        return new NameFile(name, repository.putManifest(new ImageManifest(config, index, bootPacks, packs)));
    }

    private List<BlobRef> packsOf(List<ChunkId> ids) {
        return ids.stream().map(id -> slots.get(id).pack()).distinct().toList();
    }

    private List<ChunkId> earlierManifests(String name) throws IOException {
        List<ChunkId> recent = repository.recent();
        try {
            return Stream.concat(repository.name(name).map(NameFile::manifest).stream(), recent.stream())
                    .distinct()
                    .toList();
        } catch (DistributionException e) {
            return recent; // This push replaces the damaged name file.
        }
    }

    private void reuse(ChunkId manifest, List<ChunkId> ids) throws IOException {
        PackIndex index;
        try {
            index = repository.index(repository.manifest(manifest));
        } catch (DistributionException e) {
            return; // The earlier image was deleted or is damaged.
        }
        Map<BlobRef, List<Slot>> byPack = ids.stream()
                .filter(id -> !slots.containsKey(id))
                .flatMap(id -> index.find(id).stream())
                .collect(Collectors.groupingBy(Slot::pack));
        Transfers.forEach(byPack.keySet(), pack -> {
            if (repository.has(pack)) {
                byPack.get(pack).forEach(slot -> slots.put(slot.id(), slot));
            }
        });
    }

    private void pack(List<ChunkId> ids, Tally tally) throws IOException {
        Pack shared = new Pack(Repository.MAX_PACK_BYTES, tally);
        Pack single = new Pack(FastCdc.MAX_CHUNK_BYTES, tally);
        for (List<ChunkId> batch : Batches.of(ids, BATCH_CHUNKS)) {
            List<byte[]> contents = source.fetch(batch);
            for (int i = 0; i < batch.size(); i++) {
                StoredChunk chunk = ChunkCodec.encode(batch.get(i), ByteBuffer.wrap(contents.get(i)), ZSTD_LEVEL);
                (chunk.bytes().remaining() == FastCdc.MAX_CHUNK_BYTES ? single : shared).add(chunk);
            }
        }
        single.flush();
        shared.flush();
    }

    private final class Pack {
        private final ByteBuffer content;
        private final Tally tally;
        /** These slots lack their pack, whose hash is not known yet. */
        private final List<Slot> pending = new ArrayList<>();

        Pack(int maxBytes, Tally tally) {
            content = ByteBuffer.allocate(maxBytes);
            this.tally = tally;
        }

        void add(StoredChunk chunk) throws IOException {
            if (chunk.bytes().remaining() > content.remaining()) {
                flush();
            }
            pending.add(
                    new Slot(chunk.id(), null, content.position(), chunk.bytes().remaining(), chunk.rawLength()));
            content.put(chunk.bytes());
        }

        void flush() throws IOException {
            if (pending.isEmpty()) {
                return;
            }
            byte[] bytes = new byte[content.position()];
            content.get(0, bytes).clear();
            BlobRef blob = repository.putBlob(bytes);
            for (Slot slot : pending) {
                slots.put(slot.id(), new Slot(slot.id(), blob, slot.offset(), slot.storedLength(), slot.rawLength()));
            }
            pending.clear();
            tally.add(bytes.length);
        }
    }
}
