package dev.stardust.vm.disk;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.JsonNodeFactory;
import dev.stardust.chunk.volume.MachineDisk;
import dev.stardust.vm.worker.HostedMachine;
import dev.stardust.vm.worker.WorkerCodec;
import dev.stardust.vm.worker.WorkerException;
import dev.stardust.vm.worker.WorkerOp;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;

/** The worker operations that manage the copy-on-write layers of disks in use: their names and argument type. */
public final class DiskOps {
    /** Creates the next layer of every disk in advance, so that freezing is fast. */
    public static final String PREPARE = "disks.prepare";

    /** Makes all writes durable, and makes the frozen layers readable by the node. */
    public static final String FLUSH = "disks.flush";

    /** Rebases a layer onto the chunks in its extent map; see {@link MachineDisk#rebase}. */
    public static final String REBASE = "disk.rebase";

    /** Undoes a freeze by removing the top layer; see {@link MachineDisk#thaw}. */
    public static final String THAW = "disk.thaw";

    private DiskOps() {}

    /** One layer of a disk. */
    public record Layer(int disk, int layer) {}

    @FunctionalInterface
    private interface Work {
        void on(MachineDisk disk, int layer) throws IOException;
    }

    /** The operations for a worker. */
    public static Map<String, WorkerOp> ops() {
        return Map.of(
                PREPARE, all((disk, none) -> disk.prepareFreeze()),
                FLUSH, all((disk, none) -> disk.flush()),
                REBASE, one(MachineDisk::rebase),
                THAW, one(MachineDisk::thaw));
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
