package dev.stardust.vm.storage;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.manifest.Manifest;
import dev.stardust.chunk.manifest.ManifestStore;
import dev.stardust.chunk.store.ChunkSink;
import dev.stardust.chunk.store.ChunkStore;
import dev.stardust.chunk.store.ChunkTier;
import dev.stardust.chunk.store.DurableDirectory;
import dev.stardust.chunk.store.NativeFile;
import dev.stardust.chunk.volume.DeltaVolume;
import dev.stardust.chunk.volume.DiskExtension;
import dev.stardust.chunk.volume.DiskLayers;
import dev.stardust.chunk.volume.ExtentMap;
import dev.stardust.chunk.volume.ManifestVolume;
import dev.stardust.chunk.volume.OverlayFiles;
import dev.stardust.chunk.volume.SharedMaps;
import dev.stardust.chunk.volume.lazy.LazyDisks;
import dev.stardust.cluster.retry.RetryPolicy;
import dev.stardust.vm.platform.FileTree;
import dev.stardust.vm.platform.Leftovers;
import dev.stardust.vm.spec.DiskLimit;
import dev.stardust.vm.spec.VolumeMount;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.VolumeEntry;
import dev.stardust.vm.storage.mirror.HostMirrors;
import dev.stardust.vm.worker.mirror.CopyPaths;
import dev.stardust.vm.worker.protocol.DiskFiles;
import java.io.IOException;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.function.Supplier;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Stores the named volumes of a host. The directory {@code volumes/NAME} holds an extent map of the volume's initial
 * content and a delta file with all writes since. Volumes are created, replaced and deleted atomically. Thread-safe;
 * methods block.
 */
public final class HostVolumes {
    private static final Logger LOG = LoggerFactory.getLogger(HostVolumes.class);

    private static final String EXTENTS = "extents";

    private static final String DELTA = "delta";

    /** Prefixes of temporary directories. No volume name starts with a dot. */
    private static final String NEW = ".new-";

    private static final String GONE = ".gone-";
    private static final String REPLACED = ".replaced-";

    /** The prefix of the directories that earlier volumes have left. Only an operator deletes them. */
    private static final String LEFTOVER = ".leftover-";

    private static final long BYTES_PER_MIB = 1 << 20;

    /** The manifest id of a disk that contains only zeros. */
    private static final ChunkId ZEROS = ChunkId.ZERO;

    /** A stopped machine releases its disks after a short delay. */
    private static final RetryPolicy RELEASE_WAIT = RetryPolicy.everyMs(50).withinSeconds(10);

    private final Path directory;
    private final ChunkStore store;
    private final ChunkTier chunks;
    private final LazyDisks arrivals;
    private final VolumeHolds holds = new VolumeHolds();
    private final HostTasks tasks = new HostTasks();
    private volatile VolumeIds ids = new VolumeIds(Optional::empty);
    private volatile Optional<HostMirrors> mirrors = Optional.empty();

    /**
     * Opens the volumes in a directory.
     *
     * @param chunks the cluster's chunk store, which has the initial content of volumes that do not start empty
     * @param arrivals fetches that content to this host
     */
    public HostVolumes(Path directory, ChunkStore store, ChunkTier chunks, LazyDisks arrivals) {
        this.directory = directory;
        this.store = store;
        this.chunks = chunks;
        this.arrivals = arrivals;
    }

    /** Sets the source of the cluster's volumes, with which a leftover directory is told from a new namesake. */
    public void identifyBy(Supplier<Optional<Map<String, VolumeEntry>>> confirmed) {
        ids = new VolumeIds(confirmed);
    }

    /**
     * Returns a volume as a disk for a VM. Creates and formats a missing volume, and waits until no other machine holds
     * a conflicting lock.
     *
     * @throws IOException with a message for the user, also if the volume is smaller than requested
     */
    public DiskFiles disk(VolumeMount volume) throws IOException {
        if (CopyPaths.in(directory(volume.name())).isIncoming()) {
            return describe(volume); // The node has these files open until the migration commits.
        }
        DiskLayers layers = free(volume);
        Path extents = layers.extents(layers.ground());
        ChunkId root = SharedMaps.rootOf(extents);
        if (Files.isSymbolicLink(extents)
                ? arrivals.maps().refresh(root).isEmpty()
                : !volume.readOnly() && !root.isZero()) {
            // Replaces a damaged map, or a private one, which keeps its chunks from moving between tiers.
            arrivals.link(extents, ManifestStore.read(root, chunks), root);
        }
        long sizeMib = ExtentMap.open(extents).sizeBytes() / BYTES_PER_MIB;
        if (volume.sizeMib() > sizeMib) {
            throw new IOException("volume " + volume.name() + " has " + sizeMib + " MiB, but the VM requests "
                    + volume.sizeMib() + " MiB. Enlarge it with 'stardust volume resize'");
        }
        return describe(volume);
    }

    /** Returns an existing volume as a disk, even if it is in use. */
    public DiskFiles describe(VolumeMount volume) throws IOException {
        DiskFiles files = DiskFiles.of(layers(volume.name()), volume.serial(), volume.readOnly(), DiskLimit.NONE);
        return volume.replicated() == null ? files : files.withCopies();
    }

    public HostTasks tasks() {
        return tasks;
    }

    /** Returns the operations that enlarge volumes in place. */
    public VolumeGrowth growth() {
        return new VolumeGrowth(this, new DiskExtension(chunks, arrivals.maps()), ids);
    }

    /** Returns the volume's directory, which may not exist. */
    public Path directory(String volume) {
        return directory.resolve(volume);
    }

    /** Connects the volumes to the host's mirrors. */
    public void mirrorBy(HostMirrors service) {
        mirrors = Optional.of(service);
    }

    /** Holds the mirrors of a VM's disks and volumes; null if the host has no mirrors. */
    public VmMirrors.Holds holdMirrors(ResolvedSpec vm) throws IOException {
        return mirrors.isEmpty() ? null : new VmMirrors(mirrors.get(), vm).hold();
    }

    /** Holds the mirror of a volume; null if the host has no mirrors. */
    HostMirrors.Hold holdMirror(String volume) throws IOException {
        return mirrors.isEmpty() ? null : mirrors.get().hold(volume);
    }

    boolean hasMirror(String volume) {
        return mirrors.filter(all -> all.knows(volume)).isPresent();
    }

    /** Records the id of a volume whose files have just arrived. */
    public void identify(String volume) throws IOException {
        VolumeIds.mark(directory(volume), ids.of(volume));
    }

    /** Returns the holds on this host's volumes. */
    public VolumeHolds holds() {
        return holds;
    }

    VolumeHolds.Hold hold(String volume) {
        return holds.hold(List.of(volume));
    }

    /** Locks a volume against conflicting machines until the returned file is closed. Creates a missing volume. */
    NativeFile lock(VolumeMount volume) throws IOException {
        NativeFile delta = NativeFile.openRead(free(volume).delta());
        if (volume.readOnly() ? delta.tryLockShared() : delta.tryLock()) {
            return delta;
        }
        delta.close();
        throw new IOException("a VM has just started to use volume " + volume.name() + ". Try again");
    }

    private DiskLayers free(VolumeMount volume) throws IOException {
        awaitFree(volume, createIfMissing(volume, ids.of(volume.name())).resolve(DELTA));
        return layers(volume.name());
    }

    /**
     * Recreates a volume from its {@code content}, padded with zeros to its size. A crash leaves either the old or the
     * new volume.
     *
     * @param replace whether an existing volume may be replaced
     * @param ring stores the new manifest if the volume grows
     */
    void fill(VolumeMount volume, boolean replace, ChunkSink ring) throws IOException {
        fill(volume, replace, ring, false);
    }

    /** Like {@link #fill}, with the content and the size that the volume has. It remains the same copy of its mirror. */
    void rebaseCopy(VolumeMount volume, ChunkSink ring) throws IOException {
        fill(volume, true, ring, true);
    }

    private void fill(VolumeMount volume, boolean replace, ChunkSink ring, boolean keepsCopy) throws IOException {
        VolumeMount whole = volume;
        if (volume.content() != null) {
            Manifest content = ManifestStore.read(ChunkId.ofHex(volume.content()), chunks);
            if (content.sizeBytes() < volume.sizeMib() * BYTES_PER_MIB) {
                whole = volume.now(ManifestStore.write(content.sized(volume.sizeMib() * BYTES_PER_MIB), ring)
                        .hex());
                ring.sync();
            }
        }
        Optional<String> id = ids.of(volume.name());
        synchronized (this) {
            Path files = directory.resolve(volume.name());
            setAsideLeftover(volume.name(), id);
            if (!replace && Files.exists(files)) {
                throw new IOException(
                        "a VM has just created a volume named " + volume.name() + ". Choose another name");
            }
            Path made = prepare(whole, id);
            if (keepsCopy) {
                Files.createLink(
                        CopyPaths.in(made).dirtyRegions(), CopyPaths.in(files).dirtyRegions());
            }
            putInPlace(volume.name(), made, files);
            resume(volume.name());
        }
    }

    /** Returns the names and ids of the volumes that have an id. */
    public Map<String, String> ids() throws IOException {
        Map<String, String> found = new TreeMap<>();
        for (String volume : names()) {
            VolumeIds.read(directory(volume)).ifPresent(id -> found.put(volume, id));
        }
        return found;
    }

    /** Moves the directory of an earlier volume with that name out of the way. */
    public void setAsideLeftover(String volume) throws IOException {
        Optional<String> id = ids.of(volume);
        synchronized (this) {
            setAsideLeftover(volume, id);
        }
    }

    /** Returns the names of the volumes. */
    public List<String> names() throws IOException {
        try (Stream<Path> all = Files.list(directory)) {
            return all.map(each -> each.getFileName().toString())
                    .filter(name -> !name.startsWith("."))
                    .toList();
        } catch (NoSuchFileException e) {
            return List.of();
        }
    }

    /** Returns the layers of an existing volume. */
    public DiskLayers layers(String volume) throws IOException {
        Path files = directory.resolve(volume);
        return CopyPaths.in(files).layers();
    }

    private synchronized Path createIfMissing(VolumeMount volume, Optional<String> id) throws IOException {
        Path files = directory.resolve(volume.name());
        setAsideLeftover(volume.name(), id);
        if (Files.exists(files)) {
            VolumeIds.mark(files, id);
        } else {
            putInPlace(volume.name(), prepare(volume, id), files);
        }
        // Also for an existing volume, because a restarted node has forgotten which chunks it was fetching.
        resume(volume.name());
        return files;
    }

    /** The directory is kept, because it may hold the only copy of the earlier volume's data. */
    private void setAsideLeftover(String volume, Optional<String> id) throws IOException {
        Path files = directory.resolve(volume);
        if (!VolumeIds.belongsToAnother(files, id)) {
            return;
        }
        Path aside = directory.resolve(LEFTOVER + volume + "-" + System.currentTimeMillis());
        VolumeHolds.Hold hold = hold(volume);
        try (hold) {
            release(files);
            Files.move(files, aside, StandardCopyOption.ATOMIC_MOVE);
            NativeFile.syncDirectory(directory);
        }
        LOG.warn(
                "moved the files of an earlier volume named {} to {}. Delete that directory to free its space",
                volume,
                aside);
    }

    /** Recreates a volume from a manifest, or as unformatted zeros if {@code root} is zero. */
    public void recreate(String volume, ChunkId root, long sizeBytes) throws IOException {
        recreate(volume, root, sizeBytes, ids.of(volume));
    }

    private synchronized void recreate(String volume, ChunkId root, long sizeBytes, Optional<String> id)
            throws IOException {
        Path made = fresh(volume, id);
        if (root.isZero()) {
            zeros(made, sizeBytes).close();
        } else {
            createFrom(made, root);
        }
        putInPlace(volume, made, directory.resolve(volume));
        resume(volume);
    }

    /** Returns a temporary directory with the files of a new volume. */
    private Path prepare(VolumeMount volume, Optional<String> id) throws IOException {
        Path made = fresh(volume.name(), id);
        if (volume.content() == null) {
            makeEmpty(volume, made);
        } else {
            createFrom(made, ChunkId.ofHex(volume.content()));
        }
        return made;
    }

    private Path fresh(String volume, Optional<String> id) throws IOException {
        Path made = DurableDirectory.create(directory).resolve(NEW + volume);
        FileTree.delete(made);
        VolumeIds.mark(Files.createDirectory(made), id);
        return made;
    }

    private void createFrom(Path made, ChunkId root) throws IOException {
        Manifest content = ManifestStore.read(root, chunks);
        arrivals.maps().link(made.resolve(EXTENTS), content, root);
        DeltaVolume.open(made.resolve(DELTA), ManifestVolume.of(content, chunks), root)
                .close();
    }

    private DeltaVolume zeros(Path made, long sizeBytes) throws IOException {
        Manifest zeros = Manifest.builder(sizeBytes).build();
        ExtentMap.write(made.resolve(EXTENTS), zeros, ZEROS, store);
        return DeltaVolume.open(made.resolve(DELTA), ManifestVolume.of(zeros, store), ZEROS);
    }

    private void putInPlace(String volume, Path made, Path files) throws IOException {
        VolumeHolds.Hold hold = hold(volume);
        try (hold) {
            replace(volume, made, files);
        }
    }

    private void replace(String volume, Path made, Path files) throws IOException {
        NativeFile.syncDirectory(made);
        if (Files.exists(files)) {
            release(files);
            Files.move(files, directory.resolve(REPLACED + volume), StandardCopyOption.ATOMIC_MOVE);
        }
        try {
            Files.move(made, files, StandardCopyOption.ATOMIC_MOVE);
            NativeFile.syncDirectory(directory);
        } finally {
            finishReplace(volume);
        }
    }

    /**
     * Finishes a replacement: deletes the old volume if the new one is in place, and otherwise moves the old one back.
     */
    private void finishReplace(String volume) throws IOException {
        Path replaced = directory.resolve(REPLACED + volume);
        if (Files.exists(directory.resolve(volume))) {
            discard(replaced, volume);
        } else if (Files.exists(replaced)) {
            Files.move(replaced, directory.resolve(volume), StandardCopyOption.ATOMIC_MOVE);
            NativeFile.syncDirectory(directory);
        }
    }

    private void release(Path files) {
        if (arrivals != null) {
            arrivals.release(files);
        }
    }

    /** Resumes fetching the chunks of the volume's initial content. */
    public void resume(String volume) throws IOException {
        DiskLayers layers = layers(volume);
        resumeOverlays(layers);
        for (int n = 0; n <= layers.ground(); n++) {
            if (Files.exists(layers.extents(n))) {
                ChunkId root = SharedMaps.rootOf(layers.extents(n));
                if (!root.isZero()) {
                    arrivals.add(layers.extents(n), root);
                }
            }
        }
    }

    /** Resumes fetching the deduplicated chunks of a volume or disk that have left this host. */
    public void resumeOverlays(DiskLayers disk) throws IOException {
        for (OverlayFiles overlay : OverlayFiles.all(disk)) {
            try {
                arrivals.add(overlay.extents(), SharedMaps.rootOf(overlay.extents()));
            } catch (NoSuchFileException e) {
                // The worker has just replaced this overlay.
            }
        }
    }

    private void makeEmpty(VolumeMount volume, Path made) throws IOException {
        int mib = volume.sizeMib() == 0 ? VolumeMount.DEFAULT_SIZE_MIB : volume.sizeMib();
        Path image = made.resolve("image");
        EmptyFileSystem.format(image, mib * BYTES_PER_MIB);
        try (DeltaVolume disk = zeros(made, mib * BYTES_PER_MIB)) {
            EmptyFileSystem.copy(image, disk);
            disk.flush();
        }
        Files.delete(image);
    }

    /**
     * Waits until stopped machines have released their locks. The kernel holds the locks, so none outlives its process.
     */
    private static void awaitFree(VolumeMount volume, Path delta) throws IOException {
        if (!RELEASE_WAIT.await(() -> isFree(delta, volume.readOnly()))) {
            throw new IOException("volume " + volume.name() + " is in use by another VM on this host");
        }
    }

    private static boolean isFree(Path delta, boolean forReading) throws IOException {
        try (NativeFile file = NativeFile.openRead(delta)) {
            return forReading ? file.tryLockShared() : file.tryLock();
        }
    }

    /** Deletes this host's files of a volume, if it has any. The copy of a mirror stays as a standby copy. */
    public void delete(String name) throws IOException {
        delete(name, false);
    }

    /** Like {@link #delete}, but also deletes the volume's mirror, because its content is no longer wanted. */
    public void deleteContent(String name) throws IOException {
        delete(name, true);
    }

    private void delete(String name, boolean everywhere) throws IOException {
        try (HostMirrors.Hold mirror = hasMirror(name) ? holdMirror(name) : null) {
            if (mirror != null) {
                if (everywhere) {
                    mirror.forget(null);
                }
                mirror.vacate();
            }
            deleteFiles(name);
        }
    }

    private synchronized void deleteFiles(String name) throws IOException {
        VolumeHolds.Hold hold = hold(name);
        try (hold) {
            release(directory.resolve(name));
            discard(directory.resolve(name), name);
        }
    }

    private void discard(Path files, String name) throws IOException {
        Path gone = directory.resolve(GONE + name);
        FileTree.delete(gone);
        if (Files.exists(files)) {
            Files.move(files, gone, StandardCopyOption.ATOMIC_MOVE);
            NativeFile.syncDirectory(directory);
            FileTree.delete(gone);
        }
    }

    /** Cleans up after a node that was killed while it created, replaced or deleted a volume. */
    public synchronized void removeLeftovers() throws IOException {
        if (!Files.isDirectory(directory)) {
            return;
        }
        Leftovers leftovers = new Leftovers(directory.getParent());
        try (DirectoryStream<Path> replaced = Files.newDirectoryStream(directory, REPLACED + "*")) {
            for (Path each : replaced) {
                String volume = each.getFileName().toString().substring(REPLACED.length());
                if (Files.exists(directory.resolve(volume))) {
                    leftovers.delete(each, files -> discard(files, volume));
                } else {
                    finishReplace(volume);
                }
            }
        }
        try (DirectoryStream<Path> left = Files.newDirectoryStream(directory, "{" + NEW + "," + GONE + "}*")) {
            for (Path each : left) {
                leftovers.delete(each);
            }
        }
        ids.markUnlisted(directory, names());
    }
}
