package dev.stardust.chunk.offline;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.manifest.ManifestStore;
import dev.stardust.chunk.store.ChunkSource;
import dev.stardust.chunk.store.ChunkStore;
import dev.stardust.chunk.store.Pace;
import dev.stardust.chunk.store.Root;
import dev.stardust.chunk.store.ScrubReport;
import dev.stardust.chunk.store.file.SealedJson;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Scrubs a local store: finds damaged chunks, reports the affected images and volumes, and repairs them from a replica
 * if there is one.
 */
final class StoreScrub {
    private static final Logger LOG = LoggerFactory.getLogger(StoreScrub.class);
    private static final String KIND = "stardust-scrub";
    private static final int VERSION = 1;

    private final ChunkStore chunks;
    private final Path progressFile;
    private final List<ImageRecord> images;
    private final LocalVolumes volumes;
    private final ChunkSource replica;

    /**
     * The checkpoint of an unfinished scrub.
     *
     * @param nextSegment the segment at which the next scrub resumes
     */
    record Progress(int nextSegment) {}

    /** @param replica has the same chunks; null when there is none */
    StoreScrub(
            ChunkStore chunks, Path progressFile, List<ImageRecord> images, LocalVolumes volumes, ChunkSource replica) {
        this.chunks = chunks;
        this.progressFile = progressFile;
        this.images = images;
        this.volumes = volumes;
        this.replica = replica;
    }

    ScrubResult run(long bytesPerSecond) throws IOException {
        ScrubReport report = chunks.scrubber(new Pace(bytesPerSecond))
                .scrubFrom(
                        begin(), segment -> SealedJson.write(progressFile, KIND, VERSION, new Progress(segment + 1)));
        List<ScrubResult.Touched> touchedImages = new ArrayList<>();
        for (ImageRecord image : images) {
            check(image.name(), (from, needed) -> ManifestStore.forEach(image.root(), from, needed), touchedImages);
        }
        List<ScrubResult.Touched> touchedVolumes = new ArrayList<>();
        for (String name : volumes.names()) {
            check(name, (from, needed) -> volumes.forEachChunk(name, from, needed), touchedVolumes);
        }
        chunks.sync();
        Files.deleteIfExists(progressFile);
        return new ScrubResult(report, touchedImages, touchedVolumes);
    }

    private int begin() throws IOException {
        return Files.exists(progressFile)
                ? SealedJson.read(progressFile, KIND, VERSION, Progress.class).nextSegment()
                : 0;
    }

    private void check(String name, Root root, List<ScrubResult.Touched> touched) {
        Check check = new Check();
        try {
            root.forEach(check::piece, check::chunk);
        } catch (IOException e) {
            LOG.warn("cannot list the chunks that image or volume {} needs", name, e);
        }
        if (!check.mended.isEmpty() || !check.missing.isEmpty()) {
            touched.add(new ScrubResult.Touched(name, List.copyOf(check.mended), List.copyOf(check.missing)));
        }
    }

    /**
     * Finds the missing chunks of an image or volume and repairs them, including the manifest pieces that the walk
     * needs.
     */
    private final class Check {
        private final Set<String> mended = new LinkedHashSet<>();
        private final Set<String> missing = new LinkedHashSet<>();

        private byte[] piece(ChunkId id) throws IOException {
            chunk(id);
            return chunks.fetch(id);
        }

        private void chunk(ChunkId id) {
            try {
                if (chunks.has(id)) {
                    return;
                }
                if (replica != null) {
                    chunks.put(id, ByteBuffer.wrap(replica.fetch(id)));
                    mended.add(id.toString());
                    return;
                }
            } catch (IOException e) {
                LOG.warn("cannot repair chunk {}", id, e);
            }
            missing.add(id.toString());
        }
    }
}
