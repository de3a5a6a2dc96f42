package dev.stardust.chunk.volume;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.manifest.Manifest;
import dev.stardust.chunk.store.ChunkLocation;
import dev.stardust.chunk.store.ChunkStore;
import dev.stardust.chunk.store.DurableFolder;
import dev.stardust.cluster.file.AtomicWrite;
import dev.stardust.hypervisor.libc.HostSystem;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Keeps one {@link ExtentMap} for each manifest that the disks of a host use, in the store's {@code maps} directory. A
 * disk has only a symbolic link to it. The node updates a map in place when chunks arrive or move, and workers see the
 * change through their read-only mapping. Updates are not synced, so a map is refreshed before each use. Thread safe;
 * methods block.
 *
 * <p>Internal: not part of the supported API.
 */
public final class SharedMaps {
    private static final Logger LOG = LoggerFactory.getLogger(SharedMaps.class);
    private static final String NAME = "[0-9a-f]{64}";

    private final ChunkStore store;
    private final Map<ChunkId, ExtentMap> open = new ConcurrentHashMap<>();

    /** For each map, its extent numbers below 32 bits of their chunk ids, sorted. Built when a chunk first moves. */
    private final Map<ChunkId, long[]> byChunk = new ConcurrentHashMap<>();

    /** The maps that the last {@link #retain} found unused. */
    private final Set<ChunkId> unused = new HashSet<>();

    public SharedMaps(ChunkStore store) {
        this.store = store;
    }

    /** Returns the file of a manifest's map, which need not exist. */
    public static Path file(Path store, ChunkId root) {
        return directory(store).resolve(root.hex());
    }

    /** Returns the manifest of a disk's extent map. For a link, this works even if the shared map is damaged. */
    public static ChunkId rootOf(Path extents) throws IOException {
        Optional<ChunkId> linked = linkedRoot(extents);
        return linked.isPresent() ? linked.get() : ExtentMap.open(extents).manifest();
    }

    /** Returns the manifest of the shared map that a file links to, or empty for any other file. */
    public static Optional<ChunkId> linkedRoot(Path file) throws IOException {
        String name = Files.isSymbolicLink(file)
                ? Files.readSymbolicLink(file).getFileName().toString()
                : "";
        return name.matches(NAME) ? Optional.of(ChunkId.ofHex(name)) : Optional.empty();
    }

    private static Path directory(Path store) {
        return store.resolve("maps");
    }

    /** Makes {@code link} the extent map of a manifest, durably. Only Linux hosts share maps. */
    public void link(Path link, Manifest manifest, ChunkId root) throws IOException {
        link(link, manifest, root, false);
    }

    /** Like {@link #link}, but faster on a cold disk. For a manifest that another host has checked against its chunks. */
    public void linkTrustingIndex(Path link, Manifest manifest, ChunkId root) throws IOException {
        link(link, manifest, root, true);
    }

    private void link(Path link, Manifest manifest, ChunkId root, boolean trustsIndex) throws IOException {
        if (!HostSystem.IS_LINUX) {
            ExtentMap.writeArriving(link, manifest, root, store);
            return;
        }
        publish(manifest, root, trustsIndex);
        linkPublished(link, root);
    }

    /** Like {@link #link} for a map that has just been published, without a look at its chunks. */
    public void linkPublished(Path link, ChunkId root) throws IOException {
        // The link is relative, so that the data directory can be moved.
        AtomicWrite.to(link)
                .durable()
                .link(link.getParent()
                        .toRealPath()
                        .relativize(file(store.folder(), root).toRealPath()));
    }

    /** Creates or refreshes the map of a manifest. Workers prefer it to a private map of that manifest. */
    public void publish(Manifest manifest, ChunkId root) throws IOException {
        publish(manifest, root, false);
    }

    private synchronized void publish(Manifest manifest, ChunkId root, boolean trustsIndex) throws IOException {
        unused.remove(root);
        open.remove(root); // Checks the file again, so that a damaged map is replaced.
        if (HostSystem.IS_LINUX && refresh(root).isEmpty()) {
            DurableFolder.create(directory(store.folder()));
            ExtentMap.write(file(store.folder(), root), manifest, root, store, true, true, trustsIndex);
        }
    }

    /** Returns a manifest's map, unless it is missing or unusable. */
    public Optional<ExtentMap> find(ChunkId root) {
        ExtentMap map = open.get(root);
        return map != null ? Optional.of(map) : load(root);
    }

    private synchronized Optional<ExtentMap> load(ChunkId root) {
        try {
            ExtentMap map = ExtentMap.open(file(store.folder(), root));
            if (map.store().equals(store.uuid())) {
                open.put(root, map);
                return Optional.of(map);
            }
        } catch (IOException e) {
            LOG.debug("manifest {} has no usable extent map: {}", root, e.toString());
        }
        return Optional.empty();
    }

    /** Updates all locations in a manifest's map, and returns the map if there is one. */
    public Optional<ExtentMap> refresh(ChunkId root) throws IOException {
        Optional<ExtentMap> map = find(root);
        refresh(root, IntStream.range(0, map.map(ExtentMap::count).orElse(0)).toArray());
        return map;
    }

    /** Updates the locations of some extents. Does nothing if the manifest has no map. */
    public synchronized void refresh(ChunkId root, int[] extents) throws IOException {
        ExtentMap map = find(root).orElse(null);
        if (map == null || extents.length == 0) {
            return;
        }
        Path file = file(store.folder(), root);
        try (ArrivingMap writer = ArrivingMap.open(file, root)
                .orElseThrow(() -> new IOException("the extent map " + file + " is damaged: restart its VMs"))) {
            for (int i : extents) {
                if (map.isHere(i) && store.mover().keepIfAt(map.id(i), map.segment(i), map.recordOffset(i))) {
                    continue;
                }
                ChunkLocation at = store.locateToKeep(map.id(i)).orElse(null);
                if (at == null) {
                    if (map.isHere(i)) {
                        writer.clear(i);
                    }
                } else if (!map.isHere(i) || map.segment(i) != at.segment() || map.recordOffset(i) != at.offset()) {
                    writer.put(i, at);
                }
            }
        }
    }

    /** Updates all maps that list one of these chunks. */
    public void redirect(Set<ChunkId> moved) throws IOException {
        for (ChunkId root : roots()) {
            refresh(
                    root,
                    find(root).stream()
                            .flatMapToInt(map -> extentsOf(map, moved))
                            .toArray());
        }
    }

    /** Returns the extents that have one of the chunks, and rarely others. */
    private IntStream extentsOf(ExtentMap map, Set<ChunkId> ids) {
        if (map.count() <= ids.size()) {
            return IntStream.range(0, map.count()).filter(i -> ids.contains(map.id(i)));
        }
        long[] sorted = byChunk.computeIfAbsent(map.manifest(), root -> IntStream.range(0, map.count())
                .mapToLong(i -> prefix(map.id(i)) | i)
                .sorted()
                .toArray());
        IntStream.Builder extents = IntStream.builder();
        for (ChunkId id : ids) {
            int found = Arrays.binarySearch(sorted, prefix(id));
            for (int i = found < 0 ? ~found : found;
                    i < sorted.length && (sorted[i] >> Integer.SIZE) == (prefix(id) >> Integer.SIZE);
                    i++) {
                extents.add((int) sorted[i]);
            }
        }
        return extents.build();
    }

    private static long prefix(ChunkId id) {
        return id.w1() << Integer.SIZE;
    }

    /** Deletes the maps that two successive calls did not list. One listing can miss a disk that is being renamed. */
    public synchronized void retain(Set<ChunkId> used) throws IOException {
        unused.removeAll(used);
        for (ChunkId root : roots()) {
            if (!used.contains(root) && !unused.add(root)) {
                Files.delete(file(store.folder(), root));
                byChunk.remove(root);
                open.remove(root);
                unused.remove(root);
            }
        }
    }

    private synchronized List<ChunkId> roots() throws IOException {
        try (Stream<Path> files = Files.list(directory(store.folder()))) {
            return files.map(file -> file.getFileName().toString())
                    .filter(name -> name.matches(NAME))
                    .map(ChunkId::ofHex)
                    .toList();
        } catch (NoSuchFileException e) {
            return List.of();
        }
    }
}
