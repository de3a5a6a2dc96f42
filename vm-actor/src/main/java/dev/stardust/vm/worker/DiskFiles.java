package dev.stardust.vm.worker;

import dev.stardust.chunk.volume.DiskLayers;
import dev.stardust.vm.spec.DiskLimit;
import java.nio.file.Path;

/**
 * A disk as files on the host.
 *
 * @param extents absolute path of the extent map, written by the node
 * @param delta absolute path of the file that takes the guest's writes, owned by the worker; of a read-only disk the one
 *     that has what was written before, or null if nothing was
 * @param ground the layer that lies on chunks, see {@link DiskLayers}
 * @param top the layer that is written to
 * @param serial what the guest reads as the disk's id, at most 20 bytes of ASCII
 * @param readOnly whether writes are refused
 * @param limit how much the guest may read and write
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

    /** One that is on this host alone. */
    public DiskFiles(
            String extents, String delta, int ground, int top, String serial, boolean readOnly, DiskLimit limit) {
        this(extents, delta, ground, top, serial, readOnly, limit, false);
    }

    /** The same whose flushes wait for other hosts. */
    public DiskFiles withCopies() {
        return new DiskFiles(extents, delta, ground, top, serial, readOnly, limit, true);
    }

    /** One of a single layer. */
    public DiskFiles(String extents, String delta, String serial, boolean readOnly, DiskLimit limit) {
        this(extents, delta, 0, 0, serial, readOnly, limit);
    }

    /** One of these layers, if there is a delta. */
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

    /** The files; without a delta that of the map alone counts. */
    DiskLayers layers() {
        return new DiskLayers(Path.of(extents), delta == null ? null : Path.of(delta), ground, top);
    }
}
