package dev.stardust.vm.export;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.JsonNodeFactory;
import dev.stardust.chunk.volume.MachineDisk;
import dev.stardust.vm.disk.DiskOps;
import dev.stardust.vm.disk.DiskOps.Layer;
import dev.stardust.vm.disk.VolumeBlockBackend;
import dev.stardust.vm.worker.HostedMachine;
import dev.stardust.vm.worker.WorkerCodec;
import dev.stardust.vm.worker.WorkerException;
import dev.stardust.vm.worker.WorkerOp;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;

/** Implements the {@link DiskOps} operations inside a worker. */
final class DiskLayerOps {
    private DiskLayerOps() {}

    @FunctionalInterface
    private interface Work {
        void on(MachineDisk disk, int layer) throws IOException;
    }

    static Map<String, WorkerOp> ops() {
        return Map.of(
                DiskOps.PREPARE,
                all((disk, none) -> disk.prepareFreeze()),
                DiskOps.FLUSH,
                all((disk, none) -> disk.flush()),
                DiskOps.GROW,
                one((disk, none) -> disk.grow()),
                DiskOps.REBASE,
                one(MachineDisk::rebase),
                DiskOps.THAW,
                one(MachineDisk::thaw));
    }

    private static WorkerOp all(Work work) {
        return (args, vm, events) -> CompletableFuture.supplyAsync(() -> {
            for (MachineDisk disk : writable(vm)) {
                if (disk != null) {
                    run(work, disk, 0, vm);
                }
            }
            return JsonNodeFactory.instance.objectNode();
        });
    }

    private static WorkerOp one(Work work) {
        return (args, vm, events) -> CompletableFuture.supplyAsync(() -> {
            Layer wanted = WorkerCodec.fromTree(args, Layer.class);
            run(work, writable(vm).get(wanted.disk()), wanted.layer(), vm);
            return (JsonNode) JsonNodeFactory.instance.objectNode();
        });
    }

    private static void run(Work work, MachineDisk disk, int layer, HostedMachine vm) {
        try {
            work.on(disk, layer);
        } catch (IOException e) {
            throw WorkerException.of("cannot update the disks of VM " + vm.name(), e);
        }
    }

    /** Returns a machine's disks in order, with null for each read-only disk. */
    static List<MachineDisk> writable(HostedMachine vm) {
        List<MachineDisk> disks = new ArrayList<>();
        for (int i = 0; i < vm.disks().size(); i++) {
            boolean writes = !vm.spec().disks().get(i).readOnly();
            disks.add(
                    writes
                                    && vm.disks().get(i) instanceof VolumeBlockBackend backend
                                    && backend.volume() instanceof MachineDisk disk
                            ? disk
                            : null);
        }
        return disks;
    }
}
