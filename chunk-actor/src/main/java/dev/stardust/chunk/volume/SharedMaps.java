package dev.stardust.chunk.volume;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.manifest.Manifest;
import dev.stardust.chunk.manifest.ManifestPart;
import dev.stardust.chunk.store.ChunkStore;
import dev.stardust.chunk.store.DurableDirectory;
import dev.stardust.cluster.file.AtomicWrite;
import dev.stardust.hypervisor.libc.HostSystem;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.BitSet;
import java.util.HashMap;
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
 * change through their read-only mapping. Updates are not synced, so a map is refreshed before each use. The maps of large
 * manifests share their equal parts, and a part is refreshed only before its first use by this process. Thread safe;
 * methods block.
 */
public final class SharedMaps {
    private static final Logger LOG = LoggerFactory.getLogger(SharedMaps.class);
    private static final String NAME = "[0-9a-f]{64}";

    private final ChunkStore store;
    private final Map<ChunkId, ExtentMap> open = new ConcurrentHashMap<>();

    /** The maps and parts that have been refreshed, by the id in their header. Guarded by this, as are the sets below. */
    private final Map<ChunkId, MapLocations> refreshed = new HashMap<>();

    /** The maps and parts that the last {@link #retain} found unused. */
    private final Set<ChunkId> unused = new HashSet<>();

    /** The parts of the maps that are being written or refreshed. */
    private final List<List<ManifestPart>> busy = new ArrayList<>();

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
                        .relativize(file(store.directory(), root).toRealPath()));
    }

    /** Creates or refreshes the map of a manifest. Workers prefer it to a private map of that manifest. */
    public void publish(Manifest manifest, ChunkId root) throws IOException {
        publish(manifest, root, false);
    }

    private void publish(Manifest manifest, ChunkId root, boolean trustsIndex) throws IOException {
        if (HostSystem.IS_LINUX && getsParts(manifest)) {
            publishParts(manifest, root);
        } else if (HostSystem.IS_LINUX) {
            publishWhole(manifest, root, trustsIndex ? ExtentFile.Kind.SHARED_TRUSTING_INDEX : ExtentFile.Kind.SHARED);
        }
    }

    private boolean getsParts(Manifest manifest) {
        return manifest.isLarge();
    }

    /** Checks the file again, so that a damaged map is replaced. */
    private synchronized Optional<ExtentMap> reopen(ChunkId root) {
        unused.remove(root);
        refreshed.remove(root);
        open.remove(root);
        return find(root);
    }

    private synchronized void publishWhole(Manifest manifest, ChunkId root, ExtentFile.Kind kind) throws IOException {
        if (reopen(root).isEmpty() || refresh(root).isEmpty()) {
            DurableDirectory.create(directory(store.directory()));
            ExtentMap.write(file(store.directory(), root), manifest, root, store, kind);
        }
    }

    /** Takes the lock for one part at a time, because a new disk of a TiB has a thousand parts. */
    private void publishParts(Manifest manifest, ChunkId root) throws IOException {
        if (reopen(root).isPresent() && refresh(root).isPresent()) {
            return;
        }
        List<ManifestPart> parts = ManifestPart.of(manifest);
        DurableDirectory.create(partDirectory());
        synchronized (this) {
            busy.add(parts);
        }
        try {
            for (ManifestPart part : parts) {
                publishPart(manifest, part);
            }
            synchronized (this) {
                PartTable.write(file(store.directory(), root), manifest, root, parts, store.uuid());
                reopen(root);
            }
        } finally {
            synchronized (this) {
                busy.remove(parts);
            }
        }
    }

    private synchronized void publishPart(Manifest manifest, ManifestPart part) throws IOException {
        if (!refreshPart(part)) {
            ExtentFile.write(
                    partDirectory().resolve(part.id().hex()),
                    manifest,
                    part,
                    store,
                    ExtentFile.Kind.SHARED_TRUSTING_INDEX);
            MapLocations written = openPart(part);
            written.noteCompleteness();
            refreshed.put(part.id(), written);
        }
    }

    /** Returns false if the part is missing or damaged. */
    private synchronized boolean refreshPart(ManifestPart part) {
        try {
            locations(part);
            return true;
        } catch (IOException e) {
            LOG.debug("part {} of an extent map is not usable: {}", part.id(), e.toString());
            return false;
        }
    }

    private MapLocations locations(ManifestPart part) throws IOException {
        MapLocations known = refreshed.get(part.id());
        if (known == null || known.wasChangedByOthers()) {
            known = openPart(part);
            known.refresh();
            refreshed.put(part.id(), known);
        }
        unused.remove(part.id());
        return known;
    }

    private MapLocations openPart(ManifestPart part) throws IOException {
        return new MapLocations(
                partDirectory().resolve(part.id().hex()),
                ExtentMap.openPart(partDirectory(), part, store.uuid()),
                store);
    }

    private MapLocations locations(ExtentMap map, int part) throws IOException {
        if (map.hasParts()) {
            return locations(map.parts().get(part));
        }
        ExtentFile whole = map.file(0);
        return refreshed.computeIfAbsent(
                map.manifest(), root -> new MapLocations(file(store.directory(), root), whole, store));
    }

    private Path partDirectory() {
        return PartTable.partsOf(directory(store.directory()));
    }

    /**
     * Writes the map onto which a disk is rebased. It is a link only for a large manifest, because a worker can rename no
     * link.
     */
    public void writeNext(Path file, Manifest manifest, ChunkId root) throws IOException {
        if (getsParts(manifest)) {
            link(file, manifest, root);
        } else {
            ExtentMap.writeArriving(file, manifest, root, store);
        }
    }

    /** Writes the map of a disk that has only zeros, and therefore no manifest. */
    void writeZeros(Path file, long sizeBytes) throws IOException {
        ExtentMap.write(file, Manifest.builder(sizeBytes).build(), ChunkId.ZERO, store);
    }

    /** Gives a disk's map another name, which keeps the map for as long as the name's directory exists. */
    public static void hold(Path name, Path extents) throws IOException {
        Path map = extents.toRealPath();
        if (linkedRoot(extents).isEmpty()) {
            Files.createLink(name, map);
            return;
        }
        Files.createSymbolicLink(name, map); // A table finds its parts beside its real path.
        Files.createLink(name.resolveSibling("held-" + name.getFileName()), map);
    }

    /** Returns a manifest's map, unless it is missing or unusable. */
    public Optional<ExtentMap> find(ChunkId root) {
        ExtentMap map = open.get(root);
        return map != null ? Optional.of(map) : load(root);
    }

    private synchronized Optional<ExtentMap> load(ChunkId root) {
        try {
            ExtentMap map = ExtentMap.open(file(store.directory(), root));
            if (map.store().equals(store.uuid())) {
                open.put(root, map);
                return Optional.of(map);
            }
        } catch (IOException e) {
            LOG.debug("manifest {} has no usable extent map: {}", root, e.toString());
        }
        return Optional.empty();
    }

    /** Updates all locations in a manifest's map. Returns the map, unless it is missing or damaged. */
    public Optional<ExtentMap> refresh(ChunkId root) throws IOException {
        Optional<ExtentMap> map = find(root);
        if (map.isPresent() && !map.get().hasParts()) {
            synchronized (this) {
                locations(map.get(), 0).refresh();
            }
            return map;
        }
        return map.filter(large -> large.parts().stream().allMatch(this::refreshPart));
    }

    /** Updates the locations of some extents. Does nothing if the manifest has no map. */
    public synchronized void refresh(ChunkId root, int[] extents) throws IOException {
        ExtentMap map = find(root).orElse(null);
        if (map == null) {
            return;
        }
        for (int part : IntStream.of(extents).map(map::partOf).distinct().toArray()) {
            int first = map.parts().get(part).first();
            locations(map, part)
                    .refresh(IntStream.of(extents)
                            .filter(i -> map.partOf(i) == part)
                            .map(i -> i - first)
                            .toArray());
        }
    }

    /** Returns the extents of a map whose chunks are not on this host. */
    public BitSet missing(ExtentMap map) throws IOException {
        BitSet missing = new BitSet();
        for (int part = 0; part < map.parts().size(); part++) {
            int first = map.parts().get(part).first();
            synchronized (this) {
                locations(map, part).missing().forEach(i -> missing.set(first + i));
            }
        }
        return missing;
    }

    /** Updates all maps that list one of these chunks. */
    public void redirect(Set<ChunkId> moved) throws IOException {
        Set<ChunkId> done = new HashSet<>();
        List<ChunkId> roots;
        List<ChunkId> unlisted;
        synchronized (this) {
            roots = roots();
            unlisted = busy.stream().flatMap(List::stream).map(ManifestPart::id).toList();
        }
        for (ChunkId part : unlisted) {
            synchronized (this) {
                if (refreshed.containsKey(part) && done.add(part)) {
                    refreshed.get(part).redirect(moved);
                }
            }
        }
        for (ChunkId root : roots) {
            ExtentMap map = find(root).orElse(null);
            for (int part = 0; map != null && part < map.parts().size(); part++) {
                if (done.add(map.parts().get(part).id())) {
                    redirect(map, part, moved);
                }
            }
        }
    }

    private synchronized void redirect(ExtentMap map, int part, Set<ChunkId> moved) throws IOException {
        if (map.hasParts() ? refreshPart(map.parts().get(part)) : open.containsKey(map.manifest())) {
            locations(map, part).redirect(moved);
        }
    }

    /** Deletes the maps that two successive calls did not list. One listing can miss a disk that is being renamed. */
    public synchronized void retain(Set<ChunkId> used) throws IOException {
        Set<ChunkId> inUse = new HashSet<>();
        busy.forEach(list -> list.forEach(part -> inUse.add(part.id())));
        Set<ChunkId> listed = new HashSet<>(inUse);
        boolean allKnown = true;
        for (ChunkId root : roots()) {
            Path file = file(store.directory(), root);
            boolean isUsed = used.contains(root) || (Integer) Files.getAttribute(file, "unix:nlink") > 1;
            if (!deleteUnless(isUsed, root, file)) {
                Optional<ExtentMap> map = find(root);
                List<ChunkId> parts = map.stream()
                        .flatMap(known -> known.parts().stream())
                        .map(ManifestPart::id)
                        .toList();
                listed.addAll(parts);
                inUse.addAll(isUsed ? parts : List.of());
                allKnown &= map.isPresent();
            }
        }
        refreshed.keySet().retainAll(inUse); // Garbage collection may now free the chunks of the others.
        for (ChunkId part : allKnown ? list(partDirectory()) : List.<ChunkId>of()) {
            deleteUnless(listed.contains(part), part, partDirectory().resolve(part.hex()));
        }
    }

    /** Returns whether the file was deleted. */
    private boolean deleteUnless(boolean isUsed, ChunkId id, Path file) throws IOException {
        if (isUsed) {
            unused.remove(id);
            return false;
        }

        if (unused.add(id)) {
            return false;
        }
        Files.delete(file);
        open.remove(id);
        unused.remove(id);
        return true;
    }

    private synchronized List<ChunkId> roots() throws IOException {
        return list(directory(store.directory()));
    }

    private static List<ChunkId> list(Path directory) throws IOException {
        try (Stream<Path> files = Files.list(directory)) {
            return files.map(file -> file.getFileName().toString())
                    .filter(name -> name.matches(NAME))
                    .map(ChunkId::ofHex)
                    .toList();
        } catch (NoSuchFileException e) {
            return List.of();
        }
    }
}
