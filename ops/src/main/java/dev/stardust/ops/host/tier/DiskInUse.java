package dev.stardust.ops.host.tier;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.chunk.CorruptChunkException;
import dev.stardust.chunk.volume.SharedMaps;
import dev.stardust.vm.host.service.LocalRoots;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * A manifest that a VM disk or a volume on this host is based on.
 *
 * @param file the disk's extent map
 * @param movable false if the disk's reader might not find a chunk that has moved
 */
public record DiskInUse(Path file, ChunkId root, boolean movable) {
    private static final Logger LOG = LoggerFactory.getLogger(DiskInUse.class);

    public static List<DiskInUse> all(Path data) throws IOException {
        List<DiskInUse> disks = new ArrayList<>();
        // A growing disk already reads its next map.
        List<Path> files = LocalRoots.maps(data).stream()
                .flatMap(map -> Stream.concat(
                        Stream.of(map), Stream.of(Path.of(map + ".next")).filter(Files::exists)))
                .toList();
        for (Path file : files) {
            try {
                boolean linked = Files.isSymbolicLink(file);
                ChunkId root = SharedMaps.rootOf(file);
                if (!root.isZero()) {
                    // The CD drive cannot wait for a chunk.
                    disks.add(new DiskInUse(file, root, linked && !file.endsWith("cd.extents")));
                }
            } catch (NoSuchFileException | CorruptChunkException e) {
                LOG.debug("skipping the extent map {}, which is gone or damaged: {}", file, e.toString());
            }
        }
        return disks;
    }

    /** Returns the directory of the VM or volume. */
    Path owner() {
        return file.getParent();
    }
}
