package dev.stardust.vm.actor;

import dev.stardust.chunk.arrival.DiskArrivals;
import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.manifest.Manifest;
import dev.stardust.chunk.manifest.ManifestStore;
import dev.stardust.chunk.memory.SharedDisks;
import dev.stardust.chunk.ring.RingTier;
import dev.stardust.chunk.store.ChunkStore;
import dev.stardust.chunk.volume.DiskLayers;
import dev.stardust.chunk.volume.DiskRebase;
import dev.stardust.chunk.volume.ExtentMap;
import dev.stardust.vm.catalog.ResolvedSpec;
import dev.stardust.vm.layout.DataLayout;
import dev.stardust.vm.spec.DiskLimit;
import dev.stardust.vm.spec.VolumeMount;
import dev.stardust.vm.worker.DiskFiles;
import java.io.IOException;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;

/** Prepares the disks of this host's VMs as files that their worker processes serve to the guests. */
public final class VmDisks {
    private final ChunkStore store;
    private final RingTier chunks;
    private final SharedDisks shared;
    private final DiskArrivals arrivals;
    private final FirstReads firstReads;
    private final HostVolumes volumes;

    /**
     * Creates the disk manager of a host.
     *
     * @param data the node's data directory
     * @param store this host's chunk store
     * @param chunks the chunk store of the whole cluster
     * @param shared keeps one in-memory copy of the data that several VMs read
     * @param arrivals fetches the chunks that VMs read and this host lacks
     * @param firstReads decides which chunks to fetch first
     */
    public VmDisks(
            Path data,
            ChunkStore store,
            RingTier chunks,
            SharedDisks shared,
            DiskArrivals arrivals,
            FirstReads firstReads) {
        this.store = store;
        this.chunks = chunks;
        this.shared = shared;
        this.arrivals = arrivals;
        this.firstReads = firstReads;
        volumes = new HostVolumes(DataLayout.volumes(data), store, chunks, arrivals);
    }

    /** Returns the host's named volumes. */
    HostVolumes volumes() {
        return volumes;
    }

    /** See {@link FirstReads#prefetch}. */
    void prefetch(ResolvedSpec spec) {
        firstReads.prefetch(spec);
    }

    /** Prepares a VM's disks in its directory, followed by its volumes. */
    List<DiskFiles> prepare(ResolvedSpec spec, Path folder) throws IOException {
        List<DiskFiles> disks = new ArrayList<>();
        for (ResolvedSpec.Disk disk : spec.disks()) {
            if (spec.base() == null) {
                rebase(spec, folder, disks.size());
            }
            disks.add(disk(spec.name(), folder, serial(disks.size()), disk));
        }
        for (VolumeMount volume : spec.extras().volumes()) {
            disks.add(volumes.disk(volume));
        }
        return disks;
    }

    /** Moves a written disk onto the manifest that its spec names now. This is how a disk grows. */
    private void rebase(ResolvedSpec spec, Path folder, int disk) throws IOException {
        String wanted = spec.disks().get(disk).manifest();
        if (manifestInUse(spec, folder, disk).equals(wanted)) {
            return;
        }
        try {
            DiskRebase.onto(layers(folder, disk), ChunkId.ofHex(wanted), chunks, store);
        } catch (IOException e) {
            List<String> manifests = new ArrayList<>();
            for (int i = 0; i < spec.disks().size(); i++) {
                manifests.add(manifestInUse(spec, folder, i));
            }
            throw new DiskResizeException(spec.name(), disk, manifests, e);
        }
    }

    /** Returns the manifest below the writes to a disk, or the manifest of the spec if the disk has no writes. */
    private static String manifestInUse(ResolvedSpec spec, Path folder, int disk) throws IOException {
        DiskLayers layers = layers(folder, disk);
        return !spec.disks().get(disk).readOnly() && Files.exists(layers.delta()) && Files.exists(layers.extents())
                ? ExtentMap.open(layers.extents()).manifest().hex()
                : spec.disks().get(disk).manifest();
    }

    /**
     * Deletes the files of a disk that a rollback has detached, if {@code spec} adds another disk in its place. {@link #rebase} would
     * otherwise show the old content in the new disk. Call it before {@code spec} is saved in {@code records}.
     */
    static void discardDetached(VmRecords records, ResolvedSpec spec, Path folder) throws IOException {
        for (int i = 0; i < spec.disks().size(); i++) {
            int disk = i;
            Path extents = folder.resolve(serial(disk) + ".extents");
            if (Files.exists(extents)
                    && records.find(spec.name())
                            .filter(saved -> saved.spec().disks().size() <= disk)
                            .isPresent()
                    && !ExtentMap.open(extents)
                            .manifest()
                            .hex()
                            .equals(spec.disks().get(disk).manifest())) {
                // The extent map goes last, so that an interrupted deletion is repeated.
                try (DirectoryStream<Path> files =
                        Files.newDirectoryStream(folder, serial(disk) + ".{delta,delta.*,extents.*}")) {
                    for (Path file : files) {
                        Files.delete(file);
                    }
                }
                Files.delete(extents);
            }
        }
    }

    /** Writes the extent map of the disc in a VM's CD drive. */
    Path disc(String vm, Path folder, String manifest) throws IOException {
        chunks.whole(ChunkId.ofHex(manifest)); // The CD drive does not support lazy loading.
        return Path.of(disk(vm, folder, "cd", new ResolvedSpec.Disk(manifest, true, DiskLimit.NONE))
                .extents());
    }

    private static String serial(int number) {
        return "disk-" + number;
    }

    private static DiskLayers layers(Path folder, String serial) throws IOException {
        Path extents = folder.resolve(serial + ".extents");
        Path delta = folder.resolve(serial + ".delta");
        DiskRebase.finish(extents, delta);
        return DiskLayers.of(extents, delta);
    }

    private DiskFiles disk(String vm, Path folder, String serial, ResolvedSpec.Disk disk) throws IOException {
        ChunkId began = ChunkId.ofHex(disk.manifest());
        DiskLayers all = layers(folder, serial);
        // A read-only disk always shows its original content.
        DiskLayers layers = disk.readOnly() ? new DiskLayers(all.extents(), null, 0, 0) : all;
        ChunkId root = root(layers, layers.ground(), began);
        shared.use(vm, root, writeExtentMap(layers.extents(layers.ground()), root));
        firstReads.starts(root);
        return DiskFiles.of(layers, serial, disk.readOnly(), disk.limit());
    }

    /** Returns the manifest below a layer of a disk whose original manifest is {@code began}. */
    private static ChunkId root(DiskLayers layers, int layer, ChunkId began) throws IOException {
        return layer == 0 ? began : ExtentMap.open(layers.extents(layer)).manifest();
    }

    /** Writes an extent map for a manifest, and starts to fetch its missing chunks. */
    Manifest writeExtentMap(Path extents, ChunkId root) throws IOException {
        Manifest manifest = ManifestStore.read(root, chunks);
        ExtentMap.writeArriving(extents, manifest, root, store);
        arrivals.add(extents, root);
        return manifest;
    }

    static DiskLayers layers(Path folder, int disk) throws IOException {
        return layers(folder, serial(disk));
    }

    /** Resumes lazy loading of the disks of a VM that kept running while its node was down. */
    void resume(ResolvedSpec spec, Path folder) throws IOException {
        for (int i = 0; i < spec.disks().size(); i++) {
            DiskLayers layers = layers(folder, i);
            ChunkId began = ChunkId.ofHex(spec.disks().get(i).manifest());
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
    void takeOver(ResolvedSpec spec, Path folder) throws IOException {
        resume(spec, folder);
        for (ResolvedSpec.Disk disk : spec.disks()) {
            ChunkId root = ChunkId.ofHex(disk.manifest());
            shared.use(spec.name(), root, ManifestStore.read(root, chunks));
        }
    }

    /** Stops caching and fetching the VM's disks. */
    void release(String vm, Path folder) {
        shared.release(vm);
        arrivals.release(folder);
    }
}
