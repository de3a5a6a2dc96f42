package dev.stardust.vm.worker.protocol;

import dev.stardust.chunk.volume.DiskLayers;
import dev.stardust.hypervisor.machine.MachineSpec;
import dev.stardust.vm.spec.DiskLimit;
import java.nio.file.Path;

/**
 * The host files of one VM disk, as passed to a worker.
 *
 * @param extents absolute path of the extent map, written by the node
 * @param delta absolute path of the worker's file for guest writes; for a read-only disk, the file with earlier
 *     writes or null
 * @param ground the lowest layer, which is backed by chunks; see {@link DiskLayers}
 * @param top the layer that receives writes
 * @param serial the disk's serial number in the guest, at most 20 bytes of ASCII
 * @param readOnly whether writes are refused
 * @param limit the I/O rate limit
 * @param replicated whether a flush waits for other hosts
 */
public record DiskFiles(
        String extents,
        String delta,
        int ground,
        int top,
        String serial,
        boolean readOnly,
        DiskLimit limit,
        boolean replicated) {
    public DiskFiles {
        limit = limit == null ? DiskLimit.NONE : limit;
    }

    /** Describes an unreplicated disk. */
    public DiskFiles(
            String extents, String delta, int ground, int top, String serial, boolean readOnly, DiskLimit limit) {
        this(extents, delta, ground, top, serial, readOnly, limit, false);
    }

    /** Returns a copy that is replicated. */
    public DiskFiles withCopies() {
        return new DiskFiles(extents, delta, ground, top, serial, readOnly, limit, true);
    }

    /** Describes a disk with a single layer. */
    public DiskFiles(String extents, String delta, String serial, boolean readOnly, DiskLimit limit) {
        this(extents, delta, 0, 0, serial, readOnly, limit);
    }

    /** Describes a disk with these layers. */
    public static DiskFiles of(DiskLayers layers, String serial, boolean readOnly, DiskLimit limit) {
        return new DiskFiles(
                layers.extents().toString(),
                layers.delta() == null ? null : layers.delta().toString(),
                layers.ground(),
                layers.top(),
                serial,
                readOnly,
                limit);
    }

    /** Returns the layers. Without a delta file, only the extent map is used. */
    public DiskLayers layers() {
        return new DiskLayers(Path.of(extents), delta == null ? null : Path.of(delta), ground, top);
    }

    public MachineSpec.Disk settings() {
        return new MachineSpec.Disk(serial, readOnly, limit.rateLimit());
    }
}
