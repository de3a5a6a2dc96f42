package dev.stardust.vm.worker.export;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.JsonNodeFactory;
import dev.stardust.chunk.volume.DiskDeduplication;
import dev.stardust.chunk.volume.MachineDisk;
import dev.stardust.cluster.background.Background;
import dev.stardust.hypervisor.virtio.blk.BlockBackend;
import dev.stardust.vm.worker.disk.MountedDisks;
import dev.stardust.vm.worker.disk.VolumeBlockBackend;
import dev.stardust.vm.worker.protocol.DiskOps;
import dev.stardust.vm.worker.protocol.DiskOps.Layer;
import dev.stardust.vm.worker.protocol.DiskSharingOp;
import dev.stardust.vm.worker.protocol.WorkerCodec;
import dev.stardust.vm.worker.protocol.WorkerException;
import dev.stardust.vm.worker.server.HostedMachine;
import dev.stardust.vm.worker.server.WorkerOp;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.locks.LockSupport;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Implements the {@link DiskOps} operations inside a worker. */
final class DiskLayerOps {
    private static final Logger LOG = LoggerFactory.getLogger(DiskLayerOps.class);
    private static final long ENCRYPT_NS = 3_000_000_000L;
    private static final long ENCRYPT_REST_NS = 2_000_000;

    private DiskLayerOps() {}

    @FunctionalInterface
    private interface Work {
        void on(MachineDisk disk, int layer) throws IOException;
    }

    static Map<String, WorkerOp> ops() {
        return Map.ofEntries(
                op(DiskOps.PREPARE, all((disk, none) -> disk.prepareFreeze())),
                op(DiskOps.FLUSH, all((disk, none) -> disk.flush())),
                op(
                        DiskOps.DEDUP_SELECT,
                        (args, vm, events) -> select(WorkerCodec.fromTree(args, DiskOps.Select.class), vm)),
                op(
                        DiskOps.DEDUP_COMMIT,
                        (args, vm, events) -> commit(WorkerCodec.fromTree(args, DiskOps.Commit.class), vm)),
                op(DiskOps.ENCRYPT, (args, vm, events) -> CompletableFuture.supplyAsync(() -> encrypt(vm))),
                op(DiskSharingOp.NAME, (args, vm, events) -> DiskSharingHandler.handle(args, vm)),
                op(DiskOps.GROW, one((disk, none) -> disk.resizer().grow())),
                op(DiskOps.EXTEND, growth((request, vm) -> named(vm, request.serial())
                        .resizer()
                        .extend(request.sizeBytes()))),
                op(DiskOps.GROW_MOUNT, growth((request, vm) -> ((MountedDisks) vm.machine())
                        .grow(request.serial(), request.sizeBytes()))),
                op(DiskOps.REBASE, one(DiskLayerOps::rebase)),
                op(DiskOps.THAW, one(MachineDisk::thaw)));
    }

    private static Map.Entry<String, WorkerOp> op(String name, WorkerOp op) {
        return Map.entry(name, op);
    }

    /** The VM's next snapshot waits for the reply, so the space is freed afterwards. */
    private static void rebase(MachineDisk disk, int layer) throws IOException {
        disk.rebaseKeepingSpace(layer);
        Background.shared().run("free-layer", () -> {
            try {
                disk.freeSpace();
            } catch (IOException e) {
                LOG.warn("cannot free the space of a snapshot's layer until the VM stops: {}", e.getMessage());
            }
        });
    }

    @FunctionalInterface
    private interface DedupStep {
        Object on(DiskDeduplication disk) throws IOException;
    }

    private static CompletableFuture<JsonNode> select(DiskOps.Select request, HostedMachine vm) {
        return deduplicate(vm, request.serial(), disk -> disk.select(request.idleMs(), request.maxBytes()));
    }

    private static CompletableFuture<JsonNode> commit(DiskOps.Commit request, HostedMachine vm) {
        return deduplicate(vm, request.serial(), disk -> new DiskOps.Committed(disk.commit(request.batch())));
    }

    private static CompletableFuture<JsonNode> deduplicate(HostedMachine vm, String serial, DedupStep step) {
        return CompletableFuture.supplyAsync(() -> {
            try {
                return WorkerCodec.toTree(step.on(named(vm, serial).deduplication()));
            } catch (IOException e) {
                throw WorkerException.of("cannot deduplicate disk " + serial + " of VM " + vm.name(), e);
            }
        });
    }

    private static MachineDisk named(HostedMachine vm, String serial) throws IOException {
        List<MachineDisk> disks = writable(vm);
        for (int i = 0; i < disks.size(); i++) {
            if (disks.get(i) != null && vm.spec().disks().get(i).serial().equals(serial)) {
                return disks.get(i);
            }
        }
        throw new IOException("it is not attached");
    }

    @FunctionalInterface
    private interface GrowthStep {
        void run(DiskOps.Extend request, HostedMachine vm) throws IOException;
    }

    private static WorkerOp growth(GrowthStep step) {
        return (args, vm, events) -> CompletableFuture.supplyAsync(() -> {
            DiskOps.Extend request = WorkerCodec.fromTree(args, DiskOps.Extend.class);
            try {
                step.run(request, vm);
            } catch (IOException e) {
                throw WorkerException.of("cannot grow disk " + request.serial() + " of VM " + vm.name(), e);
            }
            return (JsonNode) JsonNodeFactory.instance.objectNode();
        });
    }

    private static JsonNode encrypt(HostedMachine vm) {
        long endNs = System.nanoTime() + ENCRYPT_NS;
        try {
            for (BlockBackend disk : vm.disks()) {
                while (System.nanoTime() - endNs < 0
                        && disk instanceof VolumeBlockBackend backend
                        && backend.encryptSome()) {
                    LockSupport.parkNanos(ENCRYPT_REST_NS); // Lets the guest use the disk.
                }
            }
            return JsonNodeFactory.instance.objectNode();
        } catch (IOException e) {
            throw WorkerException.of("cannot encrypt the disks of VM " + vm.name(), e);
        }
    }

    private static WorkerOp all(Work work) {
        return (args, vm, events) -> CompletableFuture.supplyAsync(() -> {
            for (MachineDisk disk : selected(vm, args)) {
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

    /** Like {@link #writable}, but without the volumes if the arguments have {@link DiskOps#NO_VOLUMES}. */
    static List<MachineDisk> selected(HostedMachine vm, JsonNode args) {
        long count = vm.spec().disks().stream()
                .takeWhile(disk -> !args.path(DiskOps.NO_VOLUMES).asBoolean()
                        || Path.of(disk.extents()).startsWith(vm.spec().directory()))
                .count();
        return writable(vm).stream().limit(count).toList();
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
