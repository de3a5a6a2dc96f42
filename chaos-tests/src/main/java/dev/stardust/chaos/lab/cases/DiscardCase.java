package dev.stardust.chaos.lab.cases;

import dev.stardust.chaos.lab.LabContext;
import dev.stardust.chaos.lab.LabGuest;
import dev.stardust.chaos.lab.LinuxCase;
import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.chunk.NativeBuffer;
import dev.stardust.chunk.manifest.Manifest;
import dev.stardust.chunk.manifest.ManifestStore;
import dev.stardust.chunk.store.ChunkStore;
import dev.stardust.chunk.volume.DedupBatch;
import dev.stardust.chunk.volume.DeltaVolume;
import dev.stardust.chunk.volume.DiskLayers;
import dev.stardust.chunk.volume.DiskUsage;
import dev.stardust.chunk.volume.ExtentMap;
import dev.stardust.chunk.volume.MachineDisk;
import dev.stardust.chunk.volume.OverlaySealer;
import dev.stardust.hypervisor.machine.MachineSpec;
import dev.stardust.vm.worker.disk.DiskOpener;
import dev.stardust.vm.worker.disk.VolumeBlockBackend;
import java.io.IOException;
import java.lang.ref.Reference;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;

/** Deduplicates the writes of a running Linux guest. Its discards must then free both chunks and newer writes. */
final class DiscardCase implements LinuxCase {
    private static final int MIB = 1 << 20;

    @Override
    public String name() {
        return "discard";
    }

    @Override
    public String guestCommands() {
        return """
                load virtio_mmio
                load virtio_blk
                sum() { dd if=/dev/vda bs=1M skip=1 count=2 iflag=direct 2> /dev/null | md5sum; }
                dd if=/dev/urandom of=/dev/vda bs=1M seek=1 count=2 conv=fsync 2> /dev/null
                echo "written: $(sum)"
                until dd if=/dev/vda count=1 iflag=direct 2> /dev/null | grep -q g; do sleep 1; done
                echo "read: $(sum)"
                dd if=/dev/urandom of=/dev/vda bs=1M seek=4 count=1 conv=fsync 2> /dev/null
                blkdiscard /dev/vda && echo "discarded"
                """;
    }

    @Override
    public void run(LabContext lab) throws IOException {
        Path directory = Files.createDirectories(lab.directory().resolve("discard"));
        DiskLayers files = DiskLayers.of(directory.resolve("extents"), directory.resolve("delta"));
        try (ChunkStore store = ChunkStore.open(directory.resolve("segments"));
                DiskOpener opener = new DiskOpener(store.directory())) {
            map(files.extents(), Manifest.builder(16L * MIB).build(), store);
            VolumeBlockBackend backend = opener.open(files.extents(), files.delta(), false);
            MachineDisk disk = (MachineDisk) backend.volume();
            LabGuest guest = lab.start(
                    LinuxGuest.spec(lab, "linux").withDisks(List.of(new MachineSpec.Disk("data", false))), backend);
            String sum = guest.awaitLine("written: ").split(" ")[1];
            LabContext.check(deduplicate(disk, files, store) == 2L * MIB, "the guest's writes are not in chunks");
            NativeBuffer signal = new NativeBuffer(DeltaVolume.BLOCK_BYTES);
            signal.buffer().put(0, (byte) 'g');
            try {
                disk.writeBlock(0, signal.address());
            } finally {
                Reference.reachabilityFence(signal);
            }
            LabContext.check(guest.awaitLine("read: ").contains(sum), "the guest reads other data than it wrote");
            guest.awaitLine("discarded");
            guest.awaitEnd();
            LabContext.check(DiskUsage.allocatedBytes(files.delta()) < MIB, "the delta keeps discarded blocks");
            LabContext.check(deduplicate(disk, files, store) == 0, "the disk keeps discarded chunks");
        }
    }

    /** Runs one pass, and returns the bytes that the disk then has in chunks. */
    private static long deduplicate(MachineDisk disk, DiskLayers files, ChunkStore store) throws IOException {
        DedupBatch batch = disk.deduplication().select(0, Long.MAX_VALUE);
        Manifest overlay = OverlaySealer.seal(files, batch, store, store).manifest();
        map(batch.overlay(files).extents(), overlay, store);
        LabContext.check(disk.deduplication().commit(batch.id()), "the pass found no work");
        return overlay.dataBytes();
    }

    private static void map(Path extents, Manifest manifest, ChunkStore store) throws IOException {
        ChunkId root = ManifestStore.write(manifest, store);
        store.sync();
        ExtentMap.write(extents, manifest, root, store);
    }
}
