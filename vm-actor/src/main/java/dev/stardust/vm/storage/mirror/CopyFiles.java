package dev.stardust.vm.storage.mirror;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.manifest.Manifest;
import dev.stardust.chunk.manifest.ManifestStore;
import dev.stardust.chunk.ring.ChunkNode;
import dev.stardust.chunk.store.DurableDirectory;
import dev.stardust.chunk.store.NativeFile;
import dev.stardust.chunk.store.WriterLease;
import dev.stardust.chunk.volume.DeltaEncryption;
import dev.stardust.chunk.volume.DiskExtension;
import dev.stardust.chunk.volume.DiskLayers;
import dev.stardust.chunk.volume.DiskRebase;
import dev.stardust.chunk.volume.ExtentMap;
import dev.stardust.chunk.volume.MachineDisk;
import dev.stardust.chunk.volume.OverlayFiles;
import dev.stardust.chunk.volume.SharedMaps;
import dev.stardust.chunk.volume.lazy.LazyDisks;
import dev.stardust.cluster.background.BlockingTasks;
import dev.stardust.vm.platform.DataLayout;
import dev.stardust.vm.platform.FileTree;
import dev.stardust.vm.spec.Shape;
import dev.stardust.vm.state.DiskReplicas;
import dev.stardust.vm.storage.mirror.core.CopyProgress;
import dev.stardust.vm.storage.mirror.core.CopyRecord;
import dev.stardust.vm.worker.mirror.CopyPaths;
import dev.stardust.vm.worker.mirror.DirtyRegionFile;
import dev.stardust.vm.worker.mirror.RegionLayout;
import java.io.IOException;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;

/**
 * Creates, finds and moves the files of this host's copies. A copy is either at its <i>home</i>, where workers open the
 * volume or disk, or in a standby directory that no worker can read. A move makes hard links, and the file of dirty
 * regions goes last, so a crash leaves the copy whole in at least one place. Methods block.
 */
record CopyFiles(Path data, ChunkNode chunks, LazyDisks arrivals) {
    /** No volume name starts with a dot. */
    private static final String STANDBY = ".standby-";

    /** About 8 MiB, which is the burst of a move that has a bandwidth limit. */
    private static final int FETCH_CHUNKS = 256;

    /** Learns of each batch of chunks that has arrived, and may delay the next. */
    @FunctionalInterface
    interface FetchListener {
        void fetched(CopyProgress soFar, long bytes) throws IOException;
    }

    CopyPaths home(String mirror) {
        return DiskReplicas.parse(mirror)
                .map(disk -> {
                    String serial = Shape.disk(disk.number());
                    Path directory = vmDirectory(disk.vm());
                    return new CopyPaths(directory.resolve(serial + ".extents"), directory.resolve(serial + ".delta"));
                })
                .orElseGet(() -> CopyPaths.in(DataLayout.volumes(data).resolve(mirror)));
    }

    Path vmDirectory(String vm) {
        return DataLayout.vms(data).resolve(vm);
    }

    CopyPaths standby(String id) {
        return CopyPaths.in(DataLayout.volumes(data).resolve(STANDBY + id));
    }

    Optional<CopyPaths> locate(CopyRecord copy) throws IOException {
        for (CopyPaths paths : List.of(home(copy.mirror()), standby(copy.id()))) {
            if (DirtyRegionFile.copyOf(paths.dirtyRegions()).equals(Optional.of(copy.id()))
                    && Files.exists(paths.delta())) {
                return Optional.of(paths);
            }
        }
        return Optional.empty();
    }

    /** Whether no process has the disk open for writing or, if {@code exclusive}, at all. */
    static boolean isFree(CopyPaths paths, boolean exclusive) throws IOException {
        try (NativeFile file = NativeFile.openRead(paths.delta())) {
            return exclusive ? file.tryLock() : file.tryLockShared();
        } catch (NoSuchFileException e) {
            return true;
        }
    }

    MachineDisk open(CopyPaths paths, MachineDisk.Use use) throws IOException {
        return MachineDisk.open(paths.layers(), MachineDisk.BaseLayer.of(chunks.tier()), use);
    }

    static long sizeBytes(CopyPaths paths) throws IOException {
        DiskLayers layers = paths.layers();
        return ExtentMap.open(layers.extents(layers.ground())).sizeBytes();
    }

    static boolean isDirty(CopyPaths paths) throws IOException {
        return !DirtyRegionFile.read(paths.dirtyRegions(), RegionLayout.STANDARD.regions(sizeBytes(paths)))
                .isEmpty();
    }

    /** Brings all chunks of a manifest to this host, so that a copy on it depends on no other host. */
    void fetch(ChunkId origin, FetchListener listener) throws IOException {
        WriterLease lease = chunks.store().lease();
        try (lease) {
            Manifest manifest = ManifestStore.read(origin, chunks.tier());
            Set<ChunkId> missing = new LinkedHashSet<>();
            long doneBytes = 0;
            long totalBytes = manifest.dataBytes();
            for (int i = 0; i < manifest.count(); i++) {
                doneBytes += manifest.length(i);
                if (!chunks.store().seemsToHave(manifest.id(i))) {
                    missing.add(manifest.id(i));
                }
                if (missing.size() == FETCH_CHUNKS || i == manifest.count() - 1) {
                    long bytes = missing.isEmpty()
                            ? 0
                            : chunks.tier().bring(List.copyOf(missing)).join().fetchedBytes();
                    missing.clear();
                    listener.fetched(new CopyProgress(doneBytes, totalBytes), bytes);
                }
            }
            chunks.store().sync();
        }
    }

    /** Creates a disk without writes. Only a disk of zeros needs {@code sizeBytes}. */
    void create(CopyPaths paths, ChunkId origin, long sizeBytes) throws IOException {
        DurableDirectory.create(paths.directory());
        if (origin.isZero()) {
            ExtentMap.write(paths.extents(), Manifest.builder(sizeBytes).build(), origin, chunks.store());
        } else {
            arrivals.link(paths.extents(), ManifestStore.read(origin, chunks.tier()), origin);
        }
        open(paths, MachineDisk.Use.WRITE).close();
    }

    /** Makes a disk the copy with that id. */
    static void identify(CopyPaths paths, String id) throws IOException {
        DirtyRegionFile.create(paths.dirtyRegions(), id, RegionLayout.STANDARD.regions(sizeBytes(paths)));
    }

    /** Moves a copy onto another manifest, which may be larger, and keeps its content. */
    void rebase(CopyPaths paths, ChunkId origin) throws IOException {
        grow(paths, () -> DiskRebase.onto(paths.layers(), origin, chunks.tier(), arrivals.maps()));
    }

    /** Adds zeros at the end of a copy. */
    void extend(CopyPaths paths, long sizeBytes) throws IOException {
        DiskExtension extension = new DiskExtension(chunks.tier(), arrivals.maps());
        grow(paths, () -> {
            extension.stage(paths.layers(), sizeBytes);
            extension.apply(paths.layers(), sizeBytes);
        });
    }

    private void grow(CopyPaths paths, BlockingTasks.Step step) throws IOException {
        int formerRegions = RegionLayout.STANDARD.regions(sizeBytes(paths));
        WriterLease lease = chunks.store().lease();
        try (lease) {
            step.run();
        }
        DirtyRegionFile.extend(paths.dirtyRegions(), formerRegions, RegionLayout.STANDARD.regions(sizeBytes(paths)));
        loadChunks(paths);
    }

    /** Moves a closed copy, and replaces any disk at the target. */
    void move(CopyPaths from, CopyPaths to) throws IOException {
        link(from, to);
        Files.createLink(to.dirtyRegions(), from.dirtyRegions());
        NativeFile.syncDirectory(to.directory());
        delete(from);
    }

    /** Lets the worker of an incoming VM open a standby copy for reading, while the node keeps writing to it. */
    void preview(CopyPaths standby, CopyPaths home) throws IOException {
        link(standby, home);
        Files.createFile(home.incoming());
    }

    private void link(CopyPaths from, CopyPaths to) throws IOException {
        from.layers(); // Completes a rebase.
        clear(to);
        DurableDirectory.create(to.directory());
        for (Path file : list(from)) {
            String name = file.getFileName().toString();
            if (!file.equals(from.dirtyRegions()) && !name.endsWith(DeltaEncryption.SUFFIX)) {
                boolean ofDelta = name.startsWith(from.delta().getFileName().toString());
                String suffix = name.substring((ofDelta ? from.delta() : from.extents())
                        .getFileName()
                        .toString()
                        .length());
                Path first = ofDelta ? to.delta() : to.extents();
                Path link = first.resolveSibling(first.getFileName() + suffix);
                Optional<ChunkId> shared = SharedMaps.linkedRoot(file);
                if (shared.isPresent()) {
                    arrivals.maps().linkPublished(link, shared.get());
                } else {
                    Files.createLink(link, file);
                }
            }
        }
        NativeFile.syncDirectory(to.directory());
        loadChunks(to);
    }

    /** Starts to fetch the chunks that a copy lacks. */
    void loadChunks(CopyPaths paths) throws IOException {
        DiskLayers layers = paths.layers();
        List<Path> maps = new ArrayList<>(List.of(layers.extents(layers.ground())));
        OverlayFiles.active(layers).ifPresent(overlay -> maps.add(overlay.extents()));
        for (Path map : maps) {
            ChunkId root = SharedMaps.rootOf(map);
            if (!root.isZero()) {
                arrivals.add(map, root);
            }
        }
    }

    private static List<Path> list(CopyPaths paths) throws IOException {
        String names = "{" + paths.extents().getFileName() + "," + paths.delta().getFileName() + "}";
        List<Path> files = new ArrayList<>();
        for (String glob : List.of(names, names + ".*")) {
            try (DirectoryStream<Path> found = Files.newDirectoryStream(paths.directory(), glob)) {
                found.forEach(files::add);
            } catch (NoSuchFileException e) {
                return List.of();
            }
        }
        return files;
    }

    /** Deletes a disk's files. Its directory stays, because a worker's sandbox may be bound to it. */
    private static void clear(CopyPaths paths) throws IOException {
        disown(paths);
        for (Path file : list(paths)) {
            Files.deleteIfExists(file);
        }
    }

    /** Makes a copy an ordinary disk. */
    static void disown(CopyPaths paths) throws IOException {
        if (Files.deleteIfExists(paths.dirtyRegions())) {
            NativeFile.syncDirectory(paths.directory());
        }
        Files.deleteIfExists(paths.failure());
    }

    /** Deletes a copy, with its directory unless that is a VM's. */
    void delete(CopyPaths paths) throws IOException {
        if (Files.isDirectory(paths.directory(), LinkOption.NOFOLLOW_LINKS)) {
            clear(paths);
            if (paths.directory().startsWith(DataLayout.volumes(data))) {
                arrivals.release(paths.directory());
                FileTree.delete(paths.directory());
            }
        }
    }

    /** Returns the ids in the names of the standby directories. */
    List<String> standbyIds() throws IOException {
        List<String> ids = new ArrayList<>();
        try (DirectoryStream<Path> found = Files.newDirectoryStream(DataLayout.volumes(data), STANDBY + "*")) {
            found.forEach(each -> ids.add(each.getFileName().toString().substring(STANDBY.length())));
        } catch (NoSuchFileException e) {
            return List.of();
        }
        return ids;
    }
}
