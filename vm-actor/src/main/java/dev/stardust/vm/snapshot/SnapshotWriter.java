package dev.stardust.vm.snapshot;

import static dev.stardust.vm.storage.LayerSealer.dataBytes;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.ring.ChunkNode;
import dev.stardust.chunk.store.ChunkSink;
import dev.stardust.chunk.volume.DiskLayers;
import dev.stardust.cluster.background.TaskProgress;
import dev.stardust.vm.machine.HostDisks;
import dev.stardust.vm.spec.SnapshotOptions;
import dev.stardust.vm.spec.StoredSave;
import dev.stardust.vm.spec.VolumeMount;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.StoredState;
import dev.stardust.vm.storage.CountingSink;
import dev.stardust.vm.storage.LayerSealer;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;

/** Writes a snapshot's memory, device state, disks and volumes to the chunk store. Methods block. */
final class SnapshotWriter {

    private final ChunkNode chunks;
    private final SnapshotHost host;
    private final FrozenDisks frozen;
    private final LayerSealer sealer;

    SnapshotWriter(ChunkNode chunks, SnapshotHost host, FrozenDisks frozen) {
        this.chunks = chunks;
        this.host = host;
        this.frozen = frozen;
        this.sealer = new LayerSealer(chunks);
    }

    /**
     * Stores the disks of a stopped VM. All are frozen before the first is read, because the VM may be started as soon as
     * {@code captured} has run.
     *
     * @param links a new directory for links to the frozen layers, which outlive a removal or a resize of the disks
     */
    Snapshot writeStopped(
            ResolvedSpec vm, SnapshotOptions options, Path links, Runnable captured, TaskProgress progress)
            throws IOException {
        CountingSink sink = new CountingSink(chunks.sink(options.level()), progress);
        int[] layers = frozen.freeze(vm);
        frozen.link(vm, layers, links);
        progress.expect(dataBytes(links));
        StoredSave regions = vm.extras().persistentMemory() == null
                ? null
                : host.persistentMemories().orElseThrow().storeStopped(vm, sink);
        captured.run();
        List<ResolvedSpec.Disk> saved = new ArrayList<>();
        for (ResolvedSpec.Disk disk : vm.disks()) {
            String now = sealAndRebase(vm, saved.size(), layers, links, sink);
            saved.add(disk.savedAs(now == null ? disk.manifest() : now));
        }
        List<VolumeMount> volumes = new ArrayList<>();
        for (VolumeMount volume : vm.extras().volumes()) {
            String now = sealAndRebase(vm, saved.size() + volumes.size(), layers, links, sink);
            volumes.add(now == null ? volume : volume.now(now));
        }
        return new Snapshot(
                host.assigned(vm).saved(saved, volumes, null, null).withRegions(regions), sink.storedBytes(), 0, null);
    }

    /**
     * Stores a frozen disk as chunks and rebases the disk onto them. Returns the manifest, or null if the disk is
     * unchanged.
     */
    private String sealAndRebase(ResolvedSpec vm, int disk, int[] layers, Path links, ChunkSink sink)
            throws IOException {
        int layer = layers[disk];
        if (layer == 0) {
            return null;
        }
        ChunkId now = sealer.seal(HostDisks.layers(links, disk), sink);
        sink.sync();
        frozen.rebaseStopped(vm, disk, layer, now);
        return now.hex();
    }

    /** Stores what the worker of a running VM has exported. */
    Snapshot writeExported(
            ResolvedSpec vm,
            Export export,
            SnapshotOptions options,
            Optional<ParentMemory> parent,
            TaskProgress progress)
            throws IOException {
        progress.expect((options.disksAlone() ? 0 : dataBytes(export.directory()))
                + (options.savesDisks() ? dataBytes(export.links()) : 0));
        CountingSink sink = new CountingSink(chunks.sink(options.level()), progress);
        ExportedMemory exported = options.disksAlone()
                ? null
                : ExportedMemory.store(
                        export.directory(), (long) host.assigned(vm).mappedMib() << 20, parent, sink);
        String memory =
                exported == null ? null : exported.manifest().write(sink).hex();
        String state = options.savesState()
                ? StoredState.write(export.state().bytes(), host.assigned(vm).hypervisor(), sink)
                : null;
        if (StoredState.isUntrusted(vm.state())) {
            state = StoredState.untrusted(state); // The hypervisor saves the values that it has loaded.
        }
        List<ResolvedSpec.Disk> made = new ArrayList<>();
        for (int i = 0; i < vm.disks().size(); i++) {
            ResolvedSpec.Disk disk = vm.disks().get(i);
            made.add(disk.savedAs(disk(vm, i, export, options, sink).hex()));
        }
        List<VolumeMount> volumes = new ArrayList<>();
        for (VolumeMount volume : vm.extras().volumes()) {
            int index = made.size() + volumes.size();
            volumes.add(
                    volume.readOnly()
                            ? volume
                            : volume.now(seal(export, index, options, sink).hex()));
        }
        sink.sync();
        StoredSave regions = vm.extras().persistentMemory() == null || (memory == null && !options.savesDisks())
                ? null
                : host.persistentMemories().orElseThrow().storeExported(vm, export.directory(), export.save(), sink);
        ResolvedSpec now = host.assigned(vm).saved(made, volumes, memory, state).withRegions(regions);
        return new Snapshot(
                now, sink.storedBytes(), export.pausedUs(), exported == null ? null : exported.copiedBytes());
    }

    private ChunkId disk(ResolvedSpec vm, int index, Export export, SnapshotOptions options, ChunkSink sink)
            throws IOException {
        ResolvedSpec.Disk spec = vm.disks().get(index);
        ChunkId root = ChunkId.ofHex(spec.manifest());
        if (spec.readOnly()) {
            return root;
        }

        return seal(export, index, options, sink);
    }

    private ChunkId seal(Export export, int index, SnapshotOptions options, ChunkSink sink) throws IOException {
        DiskLayers layers = HostDisks.layers(export.links(), index);
        return options.savesDisks() ? sealer.seal(layers, sink) : sealer.fingerprint(layers);
    }
}
