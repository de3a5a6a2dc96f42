package dev.stardust.vm.worker.server;

import dev.stardust.chunk.volume.DiskLayers;
import dev.stardust.hypervisor.machine.Resources;
import dev.stardust.hypervisor.virtio.blk.BlockBackend;
import dev.stardust.vm.spec.Shape;
import dev.stardust.vm.spec.device.DeviceSetup;
import dev.stardust.vm.worker.disk.DiskOpener;
import dev.stardust.vm.worker.disk.VolumeBlockBackend;
import dev.stardust.vm.worker.mirror.CopyPaths;
import dev.stardust.vm.worker.protocol.CreateMachine;
import dev.stardust.vm.worker.protocol.DiskFiles;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;

/**
 * Opens the disks and other resources of a machine that is being created. If creation fails, {@code opened} closes
 * them.
 */
record MachineParts(CreateMachine spec, DiskOpener opener, EventSink events, Resources opened) implements DeviceSetup {
    @Override
    public Path directory() {
        return spec.directory();
    }

    @Override
    public long memoryBytes() {
        return (long) spec.memoryMib() << 20;
    }

    @Override
    public BlockBackend open(Path extents) throws IOException {
        return opener.openLayers(new DiskLayers(extents, null, 0, 0), true, events::emit);
    }

    @Override
    public long mappedBytes() {
        return memoryBytes() + (spec.layout() == null ? 0 : (long) spec.layout().totalHeadroomMib() << 20);
    }

    /** Opens the disks, in order. */
    List<BlockBackend> disks() throws IOException {
        List<BlockBackend> disks = new ArrayList<>();
        for (DiskFiles files : spec.disks()) {
            disks.add(disk(files));
        }
        return disks;
    }

    BlockBackend disk(DiskFiles files) throws IOException {
        CopyPaths copy = files.readOnly() ? null : new CopyPaths(Path.of(files.extents()), Path.of(files.delta()));
        VolumeBlockBackend disk = copy != null && copy.isMirrored()
                ? opener.openMirror(copy, directory(), events::emit)
                : opener.openLayers(files.layers(), files.readOnly(), events::emit);
        if (spec.window() != null && files.serial().equals(Shape.disk(0))) {
            disk.protectStart(spec.window().layersEnd());
        }
        opened.add(disk);
        if (files.replicated() && !files.readOnly() && !disk.isMirrored()) {
            throw new IOException(
                    "its replicated disk " + files.serial() + " has no standby copies yet. Restart the VM");
        }
        return disk;
    }
}
