package dev.stardust.vm.disk;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.chunk.volume.MachineDisk;
import dev.stardust.hypervisor.machine.LocalMachine;
import dev.stardust.hypervisor.memory.DirtyBitmap;
import dev.stardust.hypervisor.memory.GuestMemory;
import dev.stardust.vm.worker.HostedMachine;
import dev.stardust.vm.worker.WorkerCodec;
import dev.stardust.vm.worker.WorkerException;
import dev.stardust.vm.worker.WorkerOp;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.BooleanSupplier;
import java.util.function.Function;

/**
 * In a worker: a machine's RAM is written into a folder, since it is the worker's alone, and its disks are frozen. All of RAM is written
 * ahead, while the guest runs; what has changed by then when it stands still. The node makes chunks of both while the guest runs on.
 */
public final class BaseExport {
    /** Writes RAM ahead into the {@code folder} that it is asked for next. */
    public static final String AHEAD = "base.ahead";

    /** Writes RAM into the {@code folder} that it is asked for and freezes disks. */
    public static final String OP = "base.export";

    /** Says to {@link #OP} that RAM is not wanted; a worker of an older version writes it all the same. */
    public static final String DISKS_ALONE = "disksAlone";

    /** File name of the RAM, sparse, as long as the RAM. */
    public static final String MEMORY = "memory";

    private BaseExport() {}

    /**
     * What was done.
     *
     * @param layers of each disk the layer that has nothing yet, 0 for those that take no writes; null of a worker of an older version,
     *     which wrote its disks into the folder
     */
    public record Reply(int[] layers) {}

    /** The operation for a worker. */
    public static Map<String, WorkerOp> ops() {
        return Map.of(
                OP,
                op(args -> args.path(DISKS_ALONE).asBoolean()
                        ? (vm, folder, ends) -> freeze(vm, folder)
                        : BaseExport::export),
                AHEAD,
                op(args -> BaseExport::ahead));
    }

    @FunctionalInterface
    private interface Work {
        /** @param ends whether the machine is about to end */
        Reply into(HostedMachine vm, Path folder, BooleanSupplier ends) throws IOException;
    }

    /** The machine's memory stays for as long as it is read, which ends soon when the machine is to end. */
    private static WorkerOp op(Function<JsonNode, Work> work) {
        return (args, vm, events) -> {
            AtomicBoolean ends = new AtomicBoolean();
            CompletableFuture<Void> over = new CompletableFuture<>();
            boolean lives = vm.beforeDestroy(() -> {
                ends.set(true);
                return over;
            });
            if (!lives) {
                throw new WorkerException(WorkerException.Code.CONFLICT, vm.name() + " is being destroyed");
            }
            return CompletableFuture.supplyAsync(() -> {
                        try {
                            Path folder = Path.of(args.path("folder").asText());
                            return WorkerCodec.toTree(work.apply(args).into(vm, folder, ends::get));
                        } catch (IOException e) {
                            throw WorkerException.of("cannot write VM " + vm.name() + " out", e);
                        }
                    })
                    .whenComplete((done, failure) -> over.complete(null));
        };
    }

    /** The file has its name once it is whole: what is no more than begun would be taken for memory that is zero. */
    private static Reply ahead(HostedMachine vm, Path folder, BooleanSupplier ends) throws IOException {
        Files.createDirectories(folder);
        GuestMemory memory = vm.machineAs(LocalMachine.class).memory();
        DirtyBitmap pages = DirtyBitmap.forBytes(memory.sizeBytes());
        if (vm.spec().base() == null) {
            memory.addTouched(pages); // To read the others would take memory for them.
        } else {
            pages.setAll();
        }
        Path begun = folder.resolve(MEMORY + "-" + UUID.randomUUID());
        try {
            MemoryCopy.into(begun, memory, pages, ends);
            Files.move(begun, folder.resolve(MEMORY), StandardCopyOption.REPLACE_EXISTING);
        } finally {
            Files.deleteIfExists(begun);
        }
        return new Reply(new int[0]);
    }

    private static Reply export(HostedMachine vm, Path folder, BooleanSupplier ends) throws IOException {
        if (!Files.exists(folder.resolve(MEMORY))) {
            ahead(vm, folder, ends);
        }
        GuestMemory memory = vm.machineAs(LocalMachine.class).memory();
        DirtyBitmap pages = DirtyBitmap.forBytes(memory.sizeBytes());
        memory.addTouched(pages);
        MemoryCopy.into(folder.resolve(MEMORY), memory, pages, ends);
        return freeze(vm, folder);
    }

    private static Reply freeze(HostedMachine vm, Path folder) throws IOException {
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
