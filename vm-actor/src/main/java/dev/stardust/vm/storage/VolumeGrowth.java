package dev.stardust.vm.storage;

import dev.stardust.chunk.volume.DiskExtension;
import dev.stardust.chunk.volume.DiskLayers;
import dev.stardust.chunk.volume.ExtentMap;
import dev.stardust.vm.spec.VolumeMount;
import dev.stardust.vm.state.VolumeEntry;
import dev.stardust.vm.worker.client.RemoteMachine;
import dev.stardust.vm.worker.mirror.CopyPaths;
import dev.stardust.vm.worker.mirror.DirtyRegionFile;
import dev.stardust.vm.worker.mirror.RegionLayout;
import java.io.IOException;
import java.util.Optional;

/**
 * Enlarges volumes without copying their data. The standbys of a mirror follow when its primary next greets them. The
 * caller holds the volume. Methods block.
 */
public final class VolumeGrowth {
    private final HostVolumes volumes;
    private final DiskExtension extension;
    private final VolumeIds ids;

    VolumeGrowth(HostVolumes volumes, DiskExtension extension, VolumeIds ids) {
        this.volumes = volumes;
        this.extension = extension;
        this.ids = ids;
    }

    private long sizeBytes(String volume) throws IOException {
        DiskLayers layers = volumes.layers(volume);
        return ExtentMap.open(layers.extents(layers.ground())).sizeBytes();
    }

    /** Enlarges a volume that no machine has open, unless it is large enough. */
    void extendUnused(String volume, long sizeBytes) throws IOException {
        long formerBytes = sizeBytes(volume);
        if (sizeBytes <= formerBytes) {
            return;
        }
        extension.stage(volumes.layers(volume), sizeBytes);
        extension.apply(volumes.layers(volume), sizeBytes);
        CopyPaths copy = CopyPaths.in(volumes.directory(volume));
        if (copy.isMirrored()) {
            RegionLayout layout = RegionLayout.STANDARD;
            DirtyRegionFile.extend(copy.dirtyRegions(), layout.regions(formerBytes), layout.regions(sizeBytes));
        }
        volumes.resume(volume);
    }

    /** Enlarges a volume that a machine writes to, unless it is large enough. Returns its size in bytes. */
    public long extend(VolumeMount volume, long sizeBytes, RemoteMachine machine) throws IOException {
        if (sizeBytes > sizeBytes(volume.name())) {
            DiskLayers layers = volumes.layers(volume.name());
            extension.stage(layers, sizeBytes);
            LiveExtension.apply(machine, volume.serial(), layers, sizeBytes);
            volumes.resume(volume.name());
        }
        return sizeBytes(volume.name());
    }

    /** Before a mount, enlarges the copy of a mirror that was a standby while the unused volume grew. */
    public void catchUp(VolumeMount volume) throws IOException {
        CopyPaths copy = CopyPaths.in(volumes.directory(volume.name()));
        if (volume.readOnly() || !copy.isMirrored() || copy.isIncoming()) {
            return;
        }
        Optional<VolumeEntry> entry = ids.confirmed().get().map(all -> all.get(volume.name()));
        boolean isInSnapshot =
                volumes.tasks().find(HostTasks.Subject.ofVolume(volume.name())).isPresent();
        if (!isInSnapshot && entry.isPresent() && (long) entry.get().sizeMib() << 20 > sizeBytes(volume.name())) {
            volumes.lock(volume).close(); // Waits for a stopped machine to release it.
            extendUnused(volume.name(), (long) entry.get().sizeMib() << 20);
        }
    }
}
