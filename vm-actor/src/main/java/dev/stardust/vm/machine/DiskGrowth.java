package dev.stardust.vm.machine;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.volume.DiskLayers;
import dev.stardust.chunk.volume.DiskRebase;
import dev.stardust.chunk.volume.ExtentMap;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.vm.spec.Shape;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.storage.LiveExtension;
import dev.stardust.vm.worker.client.RemoteMachine;
import dev.stardust.vm.worker.protocol.DiskOps;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.OptionalLong;
import java.util.concurrent.CompletionException;

/**
 * Grows the disks of running VMs. A disk ends up as after a {@link DiskRebase} at boot: it is extended in place if
 * possible, and otherwise the worker copies the blocks that differ from the larger manifest into a new layer. Methods block.
 */
public final class DiskGrowth {

    private final HostDisks disks;

    public DiskGrowth(HostDisks disks) {
        this.disks = disks;
    }

    /**
     * Grows a disk unless it has grown already, and returns its size in bytes. The caller excludes snapshots and
     * migrations, and then records the disk with this manifest and without {@link ResolvedSpec.Disk#wanted}. After a
     * failure, the disk is unchanged, unless the worker did not respond and extends it later.
     */
    public long grow(ResolvedSpec vm, int disk, String largerManifest, RemoteMachine machine) throws IOException {
        String failed = "cannot grow disk " + disk + " of VM " + vm.name() + ": ";
        if (vm.disks().get(disk).readOnly()) {
            throw new IOException(failed + "it is read-only. Restart the VM to apply the new size");
        }
        DiskLayers layers = disks.layers(vm, disk, 0);
        ChunkId root = ChunkId.ofHex(largerManifest);
        try {
            if (!settledManifest(vm, disk).equals(largerManifest) && !extend(layers, disk, root, machine)) {
                disks.prepareGrowth(layers, root);
                machine.requestLong(DiskOps.GROW, new DiskOps.Layer(disk, 0))
                        .toCompletableFuture()
                        .join();
            }
        } catch (CompletionException | IOException e) {
            if (!settledManifest(vm, disk).equals(largerManifest)) {
                throw new IOException(failed + Causes.text(e), e);
            }
        }
        DiskRebase.settle(layers);
        disks.grown(disks.layers(vm, disk, 0));
        return ExtentMap.open(layers.extents()).sizeBytes();
    }

    private boolean extend(DiskLayers layers, int disk, ChunkId root, RemoteMachine machine) throws IOException {
        OptionalLong sizeBytes = disks.extension().stage(layers, root);
        if (sizeBytes.isPresent()) {
            LiveExtension.apply(machine, Shape.disk(disk), layers, sizeBytes.getAsLong());
        }
        return sizeBytes.isPresent();
    }

    /**
     * Cancels any copy that a killed node left running, and returns the spec with the disks as they are. A grown disk
     * keeps its former manifest as {@code wanted}, so that the repeated request still notifies the guest.
     */
    public ResolvedSpec recover(ResolvedSpec vm) throws IOException {
        List<ResolvedSpec.Disk> actual = new ArrayList<>();
        for (ResolvedSpec.Disk disk : vm.disks()) {
            String manifest = settledManifest(vm, actual.size());
            actual.add(
                    manifest.equals(disk.manifest())
                            ? disk
                            : new ResolvedSpec.Disk(
                                    manifest,
                                    disk.readOnly(),
                                    disk.limit(),
                                    disk.image(),
                                    Objects.requireNonNullElse(disk.wanted(), disk.manifest()),
                                    disk.imageUnknown()));
        }
        return vm.withSystem(actual, vm.linux(), vm.workload());
    }

    private String settledManifest(ResolvedSpec vm, int disk) throws IOException {
        DiskRebase.settle(disks.layers(vm, disk, 0));
        return HostDisks.manifestInUse(vm, disks.directories().of(vm.name()), disk);
    }
}
