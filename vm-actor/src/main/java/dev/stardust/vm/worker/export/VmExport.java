package dev.stardust.vm.worker.export;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.chunk.volume.MachineDisk;
import dev.stardust.cluster.background.Background;
import dev.stardust.hypervisor.libc.HostSystem;
import dev.stardust.hypervisor.machine.LocalMachine;
import dev.stardust.hypervisor.machine.Machine;
import dev.stardust.hypervisor.machine.MachineState;
import dev.stardust.hypervisor.memory.DirtyBitmap;
import dev.stardust.hypervisor.memory.GuestMemory;
import dev.stardust.vm.spec.driver.Capability;
import dev.stardust.vm.worker.disk.MountedDisks;
import dev.stardust.vm.worker.protocol.BaseExport;
import dev.stardust.vm.worker.protocol.BaseExport.Reply;
import dev.stardust.vm.worker.protocol.BaseExport.Taken;
import dev.stardust.vm.worker.protocol.WorkerCodec;
import dev.stardust.vm.worker.protocol.WorkerException;
import dev.stardust.vm.worker.server.HostedMachine;
import dev.stardust.vm.worker.server.MemoryTransfer;
import dev.stardust.vm.worker.server.WorkerOp;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;

/** Implements the {@link BaseExport} operations for one machine, inside its worker. */
final class VmExport {
    private static final Reply NO_LAYERS = new Reply(new int[0]);

    private final HostedMachine vm;
    private final WriteHistory history;
    private final GuestHold hold;
    private volatile MemoryRounds rounds;
    private volatile boolean ends;
    private final List<MemoryTransfer.Copy> blocks = new ArrayList<>();

    private VmExport(HostedMachine vm) {
        this.vm = vm;
        history = new WriteHistory(vm);
        hold = vm.machine() instanceof MountedDisks disks
                ? new GuestHold(disks::freeze, disks::thaw)
                : new GuestHold(() -> vm.machine().pause().toCompletableFuture().join(), () -> vm.machine()
                        .resume()
                        .toCompletableFuture()
                        .exceptionally(hasExited -> null)
                        .join());
    }

    static Map<String, WorkerOp> ops() {
        Map<HostedMachine, VmExport> all = new ConcurrentHashMap<>();
        return Map.of(
                BaseExport.OP,
                op(all, VmExport::export),
                BaseExport.MOMENT,
                op(all, VmExport::pauseAndExport),
                BaseExport.HOLD,
                op(all, (export, args) -> export.hold()),
                BaseExport.COMPARE,
                op(all, VmExport::compare),
                BaseExport.AHEAD,
                op(all, VmExport::preCopy),
                BaseExport.OWN,
                op(all, VmExport::exportPrivatePages),
                BaseExport.STORED,
                op(all, VmExport::stored),
                BaseExport.DONE,
                op(all, (export, args) -> export.done()));
    }

    @FunctionalInterface
    private interface Work {
        Record of(VmExport export, JsonNode args) throws IOException;
    }

    /** Destroying the machine aborts the export and waits for it, so that memory stays mapped while it is read. */
    private static WorkerOp op(Map<HostedMachine, VmExport> all, Work work) {
        return (args, vm, events) -> {
            VmExport export = all.computeIfAbsent(vm, first -> {
                VmExport made = new VmExport(vm);
                if (!vm.beforeDestroy(() ->
                        CompletableFuture.runAsync(made::end).whenCompleteAsync((done, failure) -> all.remove(vm)))) {
                    throw new WorkerException(WorkerException.Code.CONFLICT, vm.name() + " is being destroyed");
                }
                return made;
            });
            return CompletableFuture.supplyAsync(() -> export.work(work, args));
        };
    }

    private synchronized JsonNode work(Work work, JsonNode args) {
        try {
            if (ends) {
                throw new IOException("the VM stopped during the export");
            }
            return WorkerCodec.toTree(work.of(this, args));
        } catch (IOException | RuntimeException e) {
            done();
            throw WorkerException.of("cannot save VM " + vm.name(), e);
        }
    }

    private void end() {
        ends = true;
        if (!(vm.machine() instanceof MountedDisks)) {
            hold.takeOver(); // A guest that is being destroyed must not run again.
        }
        MemoryRounds underWay = rounds;
        if (underWay != null) {
            underWay.abandon();
        }
        done();
    }

    private BaseExport.Compared compare(JsonNode args) {
        done(); // Discards an export left by a node that died.
        return new BaseExport.Compared(history.compare(WorkerCodec.fromTree(args, BaseExport.Comparison.class)));
    }

    private Reply preCopy(JsonNode args) throws IOException {
        done(); // Discards an export left by a node that died.
        rounds = begin(args);
        rounds.preCopy(
                args.path(BaseExport.ID).textValue(),
                args.path(BaseExport.PARENT).textValue(),
                args.path(BaseExport.MAX_PAGES).asLong());
        return NO_LAYERS;
    }

    private Reply hold() {
        Background.shared().after("hold-" + vm.name(), BaseExport.HOLD_LIMIT_MS, hold.begin());
        return NO_LAYERS;
    }

    /** Returns whether the guest is paused already, and must now be resumed by the caller. */
    private boolean takeHold(JsonNode args) throws IOException {
        boolean held = hold.takeOver();
        if (!held && args.path(BaseExport.HELD).asBoolean()) {
            throw new IOException("it has resumed, because the other VMs of the snapshot took too long");
        }
        return held;
    }

    private Reply stored(JsonNode args) {
        history.stored(
                args.path(BaseExport.ID).asText(), args.path(BaseExport.PARENT).asText());
        return NO_LAYERS;
    }

    private Reply exportPrivatePages(JsonNode args) throws IOException {
        GuestMemory memory = vm.machineAs(LocalMachine.class).memory();
        DirtyBitmap pages = DirtyBitmap.forBytes(memory.sizeBytes());
        memory.addTouched(pages);
        if (vm.spec().wakes()) {
            vm.addBaseData(pages);
        }
        Path file = Files.createDirectories(directory(args)).resolve(BaseExport.MEMORY);
        if (args.path(BaseExport.IN_BACKGROUND).asBoolean()) {
            BackgroundCopies.start(file, memory, pages);
            return NO_LAYERS;
        }
        try (MemoryCopy copy = new MemoryCopy(file, memory)) {
            copy.copy(pages);
        }
        return NO_LAYERS;
    }

    private Taken exportMounted(MountedDisks disks, JsonNode args) throws IOException {
        long beganNs = System.nanoTime();
        boolean held = takeHold(args);
        try {
            if (!held) {
                disks.freeze();
            }
            return new Taken(
                    freeze(args).layers(), new byte[0], TimeUnit.NANOSECONDS.toMicros(System.nanoTime() - beganNs));
        } finally {
            disks.thaw();
        }
    }

    private Taken pauseAndExport(JsonNode args) throws IOException {
        if (vm.machine() instanceof MountedDisks disks) {
            return exportMounted(disks, args);
        }
        Machine machine = vm.machine();
        beginBlocks(args);
        long beganNs = System.nanoTime();
        byte[] state;
        Reply frozen;
        takeHold(args);
        try {
            machine.pause().toCompletableFuture().join();
            // Other systems support only disk snapshots, and the state would include all of RAM.
            state = HostSystem.IS_LINUX && !args.path(BaseExport.NO_STATE).asBoolean()
                    ? stateAndMemory(args, machine).bytes()
                    : new byte[0];
            finishBlocks();
            frozen = freeze(args);
        } finally {
            machine.resume().toCompletableFuture().join();
        }
        return new Taken(frozen.layers(), state, TimeUnit.NANOSECONDS.toMicros(System.nanoTime() - beganNs));
    }

    private void beginBlocks(JsonNode args) throws IOException {
        closeBlocks();
        for (MemoryTransfer block : vm.blocks()) {
            blocks.add(block.export(Files.createDirectories(directory(args))));
        }
        for (MemoryTransfer.Copy block : blocks) {
            block.round();
        }
    }

    private void finishBlocks() throws IOException {
        for (MemoryTransfer.Copy block : blocks) {
            block.finish();
        }
    }

    private MachineState stateAndMemory(JsonNode args, Machine machine) throws IOException {
        if (vm.spec().hypervisor().has(Capability.CHILD_PROCESS)) {
            // These can run in parallel: QEMU's migration sends RAM first, so saving devices does not write to RAM.
            MemoryRounds last = lastRound(args);
            CompletableFuture<MachineState> state = machine.saveState().toCompletableFuture();
            finish(last);
            return state.join();
        }
        MachineState state = machine.saveState().toCompletableFuture().join();
        finish(lastRound(args));
        return state;
    }

    private Reply export(JsonNode args) throws IOException {
        finish(lastRound(args));
        if (args.path(BaseExport.DISKS_ALONE).asBoolean()) {
            // Persistent memory belongs to a snapshot of the disks.
            beginBlocks(args);
            finishBlocks();
        }
        return freeze(args);
    }

    /** Returns null for a disk-only export. */
    private MemoryRounds lastRound(JsonNode args) throws IOException {
        if (args.path(BaseExport.DISKS_ALONE).asBoolean()) {
            return null;
        }
        if (rounds == null || rounds.isFinished()) {
            closeRounds();
            rounds = begin(args);
        }
        rounds.selectFinalPages();
        return rounds;
    }

    private static void finish(MemoryRounds last) throws IOException {
        if (last != null) {
            last.copy();
            last.writeChanges();
        }
    }

    private MemoryRounds begin(JsonNode args) throws IOException {
        Path file = Files.createDirectories(directory(args)).resolve(BaseExport.MEMORY);
        return new MemoryRounds(vm, history, file);
    }

    private synchronized Reply done() {
        hold.release();
        closeBlocks();
        closeRounds();
        return NO_LAYERS;
    }

    private void closeBlocks() {
        blocks.forEach(MemoryTransfer.Copy::close);
        blocks.clear();
    }

    private void closeRounds() {
        MemoryRounds over = rounds;
        rounds = null;
        if (over != null) {
            over.close();
        }
    }

    private static Path directory(JsonNode args) {
        return Path.of(args.path("folder").asText());
    }

    private Reply freeze(JsonNode args) throws IOException {
        Files.createDirectories(directory(args));
        if (args.path(BaseExport.NO_DISKS).asBoolean()) {
            return NO_LAYERS;
        }
        List<MachineDisk> disks = DiskLayerOps.selected(vm, args);
        int[] layers = new int[disks.size()];
        try {
            for (int i = 0; i < layers.length; i++) {
                layers[i] = disks.get(i) == null ? 0 : disks.get(i).freeze();
            }
            return new Reply(layers);
        } catch (IOException e) {
            for (int i = 0; i < layers.length; i++) {
                if (layers[i] > 0) {
                    disks.get(i).thaw(layers[i]);
                }
            }
            throw e;
        }
    }
}
