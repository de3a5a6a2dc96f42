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

/** The disks of VMs as files that their workers serve. */
public final class VmDisks {
    private final ChunkStore store;
    private final RingTier chunks;
    private final SharedDisks shared;
    private final DiskArrivals arrivals;
    private final FirstReads firstReads;
    private final HostVolumes volumes;

    /**
     * Those of a host.
     *
     * @param data the node's data folder
     * @param store this host's chunks
     * @param chunks those of all hosts
     * @param shared what several machines read lies there in memory once
     * @param arrivals brings what machines read and this host lacks
     * @param firstReads tells what of it first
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

    /** The disks that outlive VMs. */
    HostVolumes volumes() {
        return volumes;
    }

    /** See {@link FirstReads#prefetch}. */
    void prefetch(ResolvedSpec spec) {
        firstReads.prefetch(spec);
    }

    /** Makes those of a VM in its folder, and the volumes that it has. */
    List<DiskFiles> of(ResolvedSpec spec, Path folder) throws IOException {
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

    /** Makes the extent map of what is in a VM's CD drive. */
    Path disc(String vm, Path folder, String manifest) throws IOException {
        chunks.whole(ChunkId.ofHex(manifest)); // Its drive cannot wait for what is not here.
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
        // One that takes no writes shows what it began as.
        DiskLayers layers = disk.readOnly() ? new DiskLayers(all.extents(), null, 0, 0) : all;
        ChunkId root = root(layers, layers.ground(), began);
        shared.use(vm, root, lieOn(layers.extents(layers.ground()), root));
        firstReads.starts(root);
        return DiskFiles.of(layers, serial, disk.readOnly(), disk.limit());
    }

    /** The manifest that a layer of a disk lies on which began as another. */
    private static ChunkId root(DiskLayers layers, int layer, ChunkId began) throws IOException {
        return layer == 0 ? began : ExtentMap.open(layers.extents(layer)).manifest();
    }

    /** Makes the map of a VM's disk, or of what lies below a layer of one, with the chunks of a manifest. */
    Manifest lieOn(Path extents, ChunkId root) throws IOException {
        Manifest manifest = ManifestStore.read(root, chunks);
        ExtentMap.writeArriving(extents, manifest, root, store);
        arrivals.add(extents, root);
        return manifest;
    }

    /** The layers of a VM's disk. */
    static DiskLayers layers(Path folder, int disk) throws IOException {
        return layers(folder, serial(disk));
    }

    /** Goes on to bring what the disks of a VM lack that has run on without its node. */
    void resume(ResolvedSpec spec, Path folder) throws IOException {
        for (int i = 0; i < spec.disks().size(); i++) {
            DiskLayers layers = layers(folder, i);
            ChunkId began = ChunkId.ofHex(spec.disks().get(i).manifest());
            // Its worker may not have heard of the latest.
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

    /** A VM has got the disks of a machine that was made under another name, in a folder that is its own now. */
    void takeOver(ResolvedSpec spec, Path folder) throws IOException {
        resume(spec, folder);
        for (ResolvedSpec.Disk disk : spec.disks()) {
            ChunkId root = ChunkId.ofHex(disk.manifest());
            shared.use(spec.name(), root, ManifestStore.read(root, chunks));
        }
    }

    /** A VM reads its disks no more. */
    void release(String vm, Path folder) {
        shared.release(vm);
        arrivals.release(folder);
    }
}
