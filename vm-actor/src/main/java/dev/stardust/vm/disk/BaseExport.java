package dev.stardust.vm.disk;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.chunk.volume.MachineDisk;
import dev.stardust.hypervisor.libc.HostSystem;
import dev.stardust.hypervisor.machine.LocalMachine;
import dev.stardust.hypervisor.machine.Machine;
import dev.stardust.hypervisor.machine.MachineState;
import dev.stardust.hypervisor.memory.DirtyBitmap;
import dev.stardust.hypervisor.memory.GuestMemory;
import dev.stardust.vm.qemu.QemuMachine;
import dev.stardust.vm.worker.HostedMachine;
import dev.stardust.vm.worker.WorkerCodec;
import dev.stardust.vm.worker.WorkerException;
import dev.stardust.vm.worker.WorkerOp;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;

/**
 * In a worker: a machine's RAM is written into a folder, since it is the worker's alone, and its disks are frozen. All of RAM is written
 * ahead, while the guest runs; what has changed by then when it stands still. The node makes chunks of both while the guest runs on.
 */
public final class BaseExport {
    /** Writes RAM ahead into the {@code folder} that it is asked for next. */
    public static final String AHEAD = "base.ahead";

    /** Writes RAM into the {@code folder} that it is asked for and freezes disks. */
    public static final String OP = "base.export";

    /** As {@link #OP}, of a guest that runs: it stands still for that and for its state, and goes on whatever becomes of the node. */
    public static final String MOMENT = "base.moment";

    /** Lets go of what these took, once the guest runs again. */
    public static final String DONE = "base.done";

    /** Writes those pages of a guest into the {@code folder} which are not its base's; the rest are holes. */
    public static final String OWN = "base.own";

    /** Says to {@link #OP} that RAM is not wanted; a worker of an older version writes it all the same. */
    public static final String DISKS_ALONE = "disksAlone";

    /** File name of the RAM, sparse, as long as the RAM. */
    public static final String MEMORY = "memory";

    private static final Reply NO_LAYERS = new Reply(new int[0]);

    private final HostedMachine vm;
    private volatile MemoryRounds rounds;
    private volatile boolean ends;

    private BaseExport(HostedMachine vm) {
        this.vm = vm;
    }

    /**
     * What was done.
     *
     * @param layers of each disk the layer that has nothing yet, 0 for those that take no writes; null of a worker of an older version,
     *     which wrote its disks into the folder
     */
    public record Reply(int[] layers) {}

    /** What {@link #MOMENT} answers; {@code layers} as of {@link Reply}. */
    public record Taken(int[] layers, byte[] state, long pausedUs) {}

    /** The operations for a worker. */
    public static Map<String, WorkerOp> ops() {
        Map<HostedMachine, BaseExport> all = new ConcurrentHashMap<>();
        return Map.of(
                OP,
                op(all, BaseExport::export),
                MOMENT,
                op(all, BaseExport::moment),
                AHEAD,
                op(all, BaseExport::ahead),
                OWN,
                op(all, BaseExport::own),
                DONE,
                op(all, (export, args) -> export.done()));
    }

    @FunctionalInterface
    private interface Work {
        Record of(BaseExport export, JsonNode args) throws IOException;
    }

    /** The machine's memory stays for as long as it is read, which ends soon when the machine is to end. */
    private static WorkerOp op(Map<HostedMachine, BaseExport> all, Work work) {
        return (args, vm, events) -> {
            BaseExport export = all.computeIfAbsent(vm, first -> {
                BaseExport made = new BaseExport(vm);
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
                throw new IOException("it ended meanwhile");
            }
            return WorkerCodec.toTree(work.of(this, args));
        } catch (IOException | RuntimeException e) {
            done();
            throw WorkerException.of("cannot write VM " + vm.name() + " out", e);
        }
    }

    private void end() {
        ends = true;
        MemoryRounds underWay = rounds;
        if (underWay != null) {
            underWay.abandon();
        }
        done();
    }

    private Reply ahead(JsonNode args) throws IOException {
        done(); // With what a node left that died.
        rounds = begin(args);
        rounds.ahead();
        return NO_LAYERS;
    }

    private Reply own(JsonNode args) throws IOException {
        GuestMemory memory = vm.machineAs(LocalMachine.class).memory();
        DirtyBitmap pages = DirtyBitmap.forBytes(memory.sizeBytes());
        memory.addTouched(pages);
        try (MemoryCopy copy =
                new MemoryCopy(Files.createDirectories(folder(args)).resolve(MEMORY), memory)) {
            copy.copy(pages);
        }
        return NO_LAYERS;
    }

    private Taken moment(JsonNode args) throws IOException {
        Machine machine = vm.machine();
        long beganNs = System.nanoTime();
        byte[] state;
        Reply frozen;
        try {
            machine.pause().toCompletableFuture().join();
            // Elsewhere only disks are asked for, and a state would have all of RAM in it.
            state = HostSystem.IS_LINUX ? stateAndMemory(args, machine).bytes() : new byte[0];
            frozen = freeze(folder(args));
        } finally {
            machine.resume().toCompletableFuture().join();
        }
        return new Taken(frozen.layers(), state, TimeUnit.NANOSECONDS.toMicros(System.nanoTime() - beganNs));
    }

    private MachineState stateAndMemory(JsonNode args, Machine machine) throws IOException {
        if (machine instanceof QemuMachine) {
            // Side by side: QEMU's own migration sends RAM first, so to save its devices writes none.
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
        return freeze(folder(args));
    }

    /** Null if no memory is wanted. */
    private MemoryRounds lastRound(JsonNode args) throws IOException {
        if (args.path(DISKS_ALONE).asBoolean()) {
            return null;
        }
        if (rounds == null || rounds.isFinished()) {
            done();
            rounds = begin(args);
        }
        rounds.chooseLast();
        return rounds;
    }

    private static void finish(MemoryRounds last) throws IOException {
        if (last != null) {
            last.copy();
        }
    }

    private MemoryRounds begin(JsonNode args) throws IOException {
        Path file = Files.createDirectories(folder(args)).resolve(MEMORY);
        return new MemoryRounds(vm.machineAs(LocalMachine.class), vm.spec().base() != null, file);
    }

    private synchronized Reply done() {
        MemoryRounds over = rounds;
        rounds = null;
        if (over != null) {
            over.close();
        }
        return NO_LAYERS;
    }

    private static Path folder(JsonNode args) {
        return Path.of(args.path("folder").asText());
    }

    private Reply freeze(Path folder) throws IOException {
        Files.createDirectories(folder);
        List<MachineDisk> disks = DiskOps.writable(vm);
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
