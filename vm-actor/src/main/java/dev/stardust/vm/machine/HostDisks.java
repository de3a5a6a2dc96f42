package dev.stardust.vm.machine;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.manifest.Manifest;
import dev.stardust.chunk.manifest.ManifestFiles;
import dev.stardust.chunk.manifest.ManifestStore;
import dev.stardust.chunk.store.ChunkStore;
import dev.stardust.chunk.store.ChunkTier;
import dev.stardust.chunk.tier.memory.DiskCache;
import dev.stardust.chunk.volume.DeltaEncryption;
import dev.stardust.chunk.volume.DiskExtension;
import dev.stardust.chunk.volume.DiskLayers;
import dev.stardust.chunk.volume.DiskRebase;
import dev.stardust.chunk.volume.DiskUsage;
import dev.stardust.chunk.volume.OverlayFiles;
import dev.stardust.chunk.volume.SharedMaps;
import dev.stardust.chunk.volume.lazy.LazyDisks;
import dev.stardust.cluster.background.BlockingTasks;
import dev.stardust.vm.boot.LayerFiles;
import dev.stardust.vm.platform.DataLayout;
import dev.stardust.vm.spec.DiskLimit;
import dev.stardust.vm.spec.Shape;
import dev.stardust.vm.spec.VolumeMount;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.StartSource;
import dev.stardust.vm.storage.HostVolumes;
import dev.stardust.vm.storage.VolumeHolds;
import dev.stardust.vm.worker.protocol.DiskFiles;
import java.io.IOException;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.stream.IntStream;
import java.util.stream.Stream;

/** Prepares the disks of this host's VMs as files that their worker processes serve to the guests. */
public final class HostDisks {

    private final ChunkTier chunks;
    private final DiskCache shared;
    private final LazyDisks arrivals;
    private final PrefetchLists prefetchLists;
    private final HostVolumes volumes;
    private final LayerFiles layerFiles;
    private final VmDirectories directories;

    /**
     * Creates the disk manager of a host.
     *
     * @param data the node's data directory
     * @param store this host's chunk store
     * @param chunks the chunk store of the whole cluster
     * @param shared keeps one in-memory copy of the data that several VMs read
     * @param arrivals fetches the chunks that VMs read and this host lacks
     * @param prefetchLists decides which chunks to fetch first
     */
    public HostDisks(
            Path data,
            ChunkStore store,
            ChunkTier chunks,
            DiskCache shared,
            LazyDisks arrivals,
            PrefetchLists prefetchLists) {
        this.directories = new VmDirectories(DataLayout.vms(data));

        this.chunks = chunks;
        this.shared = shared;
        this.arrivals = arrivals;
        this.prefetchLists = prefetchLists;
        layerFiles = new LayerFiles(data, chunks);
        volumes = new HostVolumes(DataLayout.volumes(data), store, chunks, arrivals);
    }

    /** Returns the host's files of image layers. */
    public LayerFiles layerFiles() {
        return layerFiles;
    }

    PrefetchLists prefetchLists() {
        return prefetchLists;
    }

    /** Returns the host's named volumes. */
    public HostVolumes volumes() {
        return volumes;
    }

    /** Holds the volumes of a VM; see {@link VolumeHolds#hold}. */
    public VolumeHolds.Hold hold(List<VolumeMount> mounts) {
        return volumes.holds().hold(mounts.stream().map(VolumeMount::name).toList());
    }

    /** Runs a step while the volumes of a VM are held. */
    public void holding(List<VolumeMount> mounts, BlockingTasks.Step step) throws IOException {
        VolumeHolds.Hold hold = hold(mounts);
        try (hold) {
            step.run();
        }
    }

    /** Writes the extent map of a disk's next overlay. */
    public void publishOverlay(Manifest manifest, ChunkId root) throws IOException {
        arrivals.maps().publish(manifest, root);
    }

    /** Links a published overlay into its disk's directory. */
    public void linkOverlay(OverlayFiles overlay, ChunkId root) throws IOException {
        arrivals.maps().linkPublished(overlay.extents(), root);
        arrivals.add(overlay.extents(), root);
    }

    /** Stops fetching the chunks of a replaced overlay. */
    public void releaseOverlay(OverlayFiles overlay) {
        arrivals.release(overlay.extents());
    }

    /** See {@link PrefetchLists#prefetch}. */
    public void prefetch(ResolvedSpec spec) {
        prefetchLists.prefetch(spec);
    }

    /** Prepares a VM's own disks in its directory. */
    public List<DiskFiles> prepare(ResolvedSpec spec, Path directory) throws IOException {
        List<DiskFiles> disks = new ArrayList<>();
        for (ResolvedSpec.Disk disk : spec.disks()) {
            if (StartSource.of(spec).mountsDisks()) {
                rebase(spec, directory, disks.size());
            }
            disks.add(withDurability(
                    spec, disk(spec.name(), directory, serial(disks.size()), disk, mappedBytes(spec, disk))));
        }
        return disks;
    }

    private static DiskFiles withDurability(ResolvedSpec spec, DiskFiles disk) {
        return spec.extras().replicatesDisks() && !disk.readOnly() ? disk.withCopies() : disk;
    }

    /** Describes the disks and volumes of a VM, whose files exist and may be in use. */
    List<DiskFiles> describe(ResolvedSpec spec) throws IOException {
        List<DiskFiles> disks = new ArrayList<>();
        for (ResolvedSpec.Disk disk : spec.disks()) {
            String serial = serial(disks.size());
            disks.add(withDurability(
                    spec,
                    DiskFiles.of(
                            visibleLayers(directories.of(spec.name()), serial, disk),
                            serial,
                            disk.readOnly(),
                            disk.limit())));
        }
        for (VolumeMount volume : spec.extras().volumes()) {
            disks.add(volumes.describe(volume));
        }
        return disks;
    }

    /** Creates the files of a disk that no machine has open, or grows them to the size in the spec. */
    public void prepareDisk(ResolvedSpec spec, int index) throws IOException {
        Path directory = directories.of(spec.name());
        rebase(spec, directory, index);
        disk(spec.name(), directory, serial(index), spec.disks().get(index), 0);
    }

    /** Returns the size of the data in the layers of a VM's writable disks and volumes. */
    public long layerBytes(ResolvedSpec spec) throws IOException {
        long bytes = 0;
        for (int i = 0; i < spec.disks().size() + spec.extras().volumes().size(); i++) {
            DiskLayers layers = layers(spec, i, 0);
            for (int layer = 0; layer <= layers.top(); layer++) {
                bytes += Files.exists(layers.delta(layer)) ? DiskUsage.allocatedBytes(layers.delta(layer)) : 0;
            }
        }
        return bytes;
    }

    /** Returns the loader of the chunks that this host's disks lack. */
    public LazyDisks arrivals() {
        return arrivals;
    }

    /** Returns the extent maps that this host's disks share. */
    public SharedMaps maps() {
        return arrivals.maps();
    }

    /** Deletes the files of a disk that no machine has open. */
    public static void delete(Path directory, int disk) throws IOException {
        // The extent map goes last, so that an interrupted deletion is repeated.
        try (DirectoryStream<Path> files =
                Files.newDirectoryStream(directory, serial(disk) + ".{delta,delta.*,extents.*}")) {
            for (Path each : files) {
                DeltaEncryption.cancel(each);
                Files.deleteIfExists(each);
            }
        }
        Files.deleteIfExists(directory.resolve(serial(disk) + ".extents"));
    }

    /** A read-only disk always shows its original content. */
    private static DiskLayers visibleLayers(Path directory, String serial, ResolvedSpec.Disk disk) throws IOException {
        DiskLayers all = layers(directory, serial);
        return disk.readOnly() ? new DiskLayers(all.extents(), null, 0, 0) : all;
    }

    /** Moves a written disk onto the manifest that its spec names now. This is how a disk grows. */
    private void rebase(ResolvedSpec spec, Path directory, int disk) throws IOException {
        String wanted = spec.disks().get(disk).manifest();
        if (manifestInUse(spec, directory, disk).equals(wanted)) {
            return;
        }
        try {
            DiskRebase.onto(layers(directory, disk), ChunkId.ofHex(wanted), chunks, maps());
        } catch (IOException e) {
            List<String> manifests = new ArrayList<>();
            for (int i = 0; i < spec.disks().size(); i++) {
                manifests.add(manifestInUse(spec, directory, i));
            }
            throw new DiskResizeException(spec.name(), disk, manifests, e);
        }
    }

    /** Returns the manifest below the writes to a disk, or the manifest of the spec if the disk has no writes. */
    static String manifestInUse(ResolvedSpec spec, Path directory, int disk) throws IOException {
        DiskLayers layers = layers(directory, disk);
        return !spec.disks().get(disk).readOnly() && Files.exists(layers.delta()) && Files.exists(layers.extents())
                ? SharedMaps.rootOf(layers.extents()).hex()
                : spec.disks().get(disk).manifest();
    }

    /**
     * Deletes the files of a disk that a rollback has detached, if {@code spec} adds another disk in its place. {@link
     * #rebase} would otherwise show the old content in the new disk. Call it before {@code spec} is saved in {@code
     * records}.
     */
    public static void discardDetached(RecordedSpecs records, ResolvedSpec spec, Path directory) throws IOException {
        for (int i = 0; i < spec.disks().size(); i++) {
            int disk = i;
            Path extents = directory.resolve(serial(disk) + ".extents");
            if (Files.exists(extents)
                    && records.find(spec.name())
                            .filter(saved -> saved.disks().size() <= disk)
                            .isPresent()
                    && !SharedMaps.rootOf(extents)
                            .hex()
                            .equals(spec.disks().get(disk).manifest())) {
                delete(directory, disk);
            }
        }
    }

    /** Writes the extent map of the disc in a VM's CD drive. */
    Path disc(String vm, Path directory, String manifest) throws IOException {
        ManifestFiles.fetch(chunks, ChunkId.ofHex(manifest)); // The CD drive does not support lazy loading.
        return Path.of(disk(vm, directory, "cd", new ResolvedSpec.Disk(manifest, true, DiskLimit.NONE), 0)
                .extents());
    }

    /** Looks up the spec that the host has last recorded for a VM. */
    @FunctionalInterface
    public interface RecordedSpecs {
        Optional<ResolvedSpec> find(String vm) throws IOException;
    }

    private static String serial(int number) {
        return Shape.disk(number);
    }

    private static DiskLayers layers(Path directory, String serial) throws IOException {
        Path extents = directory.resolve(serial + ".extents");
        Path delta = directory.resolve(serial + ".delta");
        DiskRebase.finish(extents, delta);
        return DiskLayers.of(extents, delta);
    }

    /** Returns the serial numbers of a VM's disks and volumes, in order. */
    public static List<String> serials(ResolvedSpec spec) {
        return Stream.concat(
                        IntStream.range(0, spec.disks().size()).mapToObj(Shape::disk),
                        spec.extras().volumes().stream().map(VolumeMount::serial))
                .toList();
    }

    private long mappedBytes(ResolvedSpec spec, ResolvedSpec.Disk disk) throws IOException {
        return disk.equals(spec.disks().get(0)) && DaxWindows.sizeBytes(spec) > 0
                ? layerFiles.parts(ChunkId.ofHex(disk.manifest())).sizeBytes()
                : 0;
    }

    private DiskFiles disk(String vm, Path directory, String serial, ResolvedSpec.Disk disk, long mappedBytes)
            throws IOException {
        ChunkId began = ChunkId.ofHex(disk.manifest());
        DiskLayers layers = visibleLayers(directory, serial, disk);
        ChunkId root = root(layers, layers.ground(), began);
        shared.use(vm, root, writeExtentMap(layers.extents(layers.ground()), root), mappedBytes);
        if (!root.equals(began) && prefetchLists.listOf(root).isEmpty()) {
            shared.use(vm, began, ManifestStore.read(began, chunks), mappedBytes); // A snapshot has rebased the disk.
        }
        prefetchLists.starts(root);
        Optional<Path> overlay = OverlayFiles.active(layers).map(OverlayFiles::extents);
        if (overlay.isPresent()) {
            writeExtentMap(overlay.get(), SharedMaps.rootOf(overlay.get()));
        }
        return DiskFiles.of(layers, serial, disk.readOnly(), disk.limit());
    }

    /** Returns the manifest below a layer of a disk whose original manifest is {@code began}. */
    private static ChunkId root(DiskLayers layers, int layer, ChunkId began) throws IOException {
        return layer == 0 ? began : SharedMaps.rootOf(layers.extents(layer));
    }

    /** Writes an extent map for a manifest, and starts to fetch its missing chunks. */
    private Manifest writeExtentMap(Path extents, ChunkId root) throws IOException {
        Manifest manifest = ManifestStore.read(root, chunks);
        arrivals.link(extents, manifest, root);
        return manifest;
    }

    /** Writes the extent map that a disk in use grows onto. */
    void prepareGrowth(DiskLayers disk, ChunkId root) throws IOException {
        Manifest manifest = ManifestStore.read(root, chunks);
        arrivals.maps().publish(manifest, root);
        maps().writeNext(DiskRebase.nextExtents(disk), manifest, root);
    }

    /** Starts to fetch the missing chunks of a disk that has grown. */
    void grown(DiskLayers disk) throws IOException {
        Path extents = disk.extents(disk.ground());
        arrivals.add(extents, SharedMaps.rootOf(extents));
    }

    DiskExtension extension() {
        return new DiskExtension(chunks, maps());
    }

    /** Returns the layers of a disk whose files are in that directory. */
    public static DiskLayers layers(Path directory, int disk) throws IOException {
        return layers(directory, serial(disk));
    }

    /** Resumes lazy loading of the disks of a VM that kept running while its node was down. */
    public void resume(ResolvedSpec spec, Path directory) throws IOException {
        resumeFetching(spec, directory);
        spec.disks().forEach(disk -> shared.resume(spec.name(), ChunkId.ofHex(disk.manifest())));
    }

    private void resumeFetching(ResolvedSpec spec, Path directory) throws IOException {
        for (int i = 0; i < spec.disks().size(); i++) {
            DiskLayers layers = layers(directory, i);
            ChunkId began = ChunkId.ofHex(spec.disks().get(i).manifest());
            volumes.resumeOverlays(layers);
            // Covers all layers, because the worker may not know of the latest rebase.
            for (int layer = 0; layer <= layers.ground(); layer++) {
                if (Files.exists(layers.extents(layer))) {
                    arrivals.add(layers.extents(layer), root(layers, layer, began));
                }
            }
        }
        for (VolumeMount volume : spec.extras().volumes()) {
            volumes.resume(volume.name());
        }
    }

    /** Registers the disks that a VM has taken over from a spare guest. */
    void takeOver(ResolvedSpec spec, Path directory) throws IOException {
        resumeFetching(spec, directory);
        for (ResolvedSpec.Disk disk : spec.disks()) {
            ChunkId root = ChunkId.ofHex(disk.manifest());
            shared.use(spec.name(), root, ManifestStore.read(root, chunks), mappedBytes(spec, disk));
        }
    }

    /** Stops caching and fetching the VM's disks. */
    public void release(String vm, Path directory) {
        shared.release(vm);
        arrivals.release(directory);
    }

    /**
     * Writes the extent map that replaces everything below a disk layer with a manifest. The caller must then notify
     * the worker.
     */
    public void rebaseLayer(ResolvedSpec vm, int disk, int layer, ChunkId root) throws IOException {
        writeExtentMap(layers(vm, disk, layer).extents(layer), root);
    }

    /**
     * Returns the layers of a VM's disk, and fails if {@code layer} is missing. Volumes are numbered after the VM's own
     * disks.
     */
    public DiskLayers layers(ResolvedSpec vm, int disk, int layer) throws IOException {
        // Uses the spec from the time of the freeze, because a deployment may have changed the VM's volumes since.
        int own = vm.disks().size();
        DiskLayers layers = disk < own
                ? layers(directories.of(vm.name()), disk)
                : volumes.layers(vm.extras().volumes().get(disk - own).name());
        if (layers.top() < layer) {
            throw new NoSuchFileException(
                    layers.delta(layer).toString(),
                    null,
                    "the disk of VM " + vm.name() + " was removed, replaced or resized during the snapshot");
        }
        return layers;
    }

    /** Returns the directories that hold the disks of the VMs. */
    public VmDirectories directories() {
        return directories;
    }
}
