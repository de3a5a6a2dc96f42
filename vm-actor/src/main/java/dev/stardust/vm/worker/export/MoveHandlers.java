package dev.stardust.vm.worker.export;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.chunk.store.NativeFile;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.hypervisor.libc.Libc;
import dev.stardust.hypervisor.libc.MappedMemory;
import dev.stardust.hypervisor.machine.LocalMachine;
import dev.stardust.hypervisor.machine.MachineState;
import dev.stardust.hypervisor.memory.GuestMemory;
import dev.stardust.vm.worker.protocol.MoveOps;
import dev.stardust.vm.worker.protocol.MoveOps.Location;
import dev.stardust.vm.worker.protocol.SleepOps;
import dev.stardust.vm.worker.protocol.WorkerCodec;
import dev.stardust.vm.worker.protocol.WorkerException;
import dev.stardust.vm.worker.server.HostedMachine;
import dev.stardust.vm.worker.server.MemoryTransfer;
import dev.stardust.vm.worker.server.WorkerOp;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import org.agrona.concurrent.UnsafeBuffer;

/** Executes the operations of {@link MoveOps} and {@link SleepOps}. */
public final class MoveHandlers {
    interface FileWork {
        void on(HostedMachine vm, Location files) throws IOException;
    }

    interface Work {
        void on(HostedMachine vm, JsonNode args) throws IOException;
    }

    private MoveHandlers() {}

    /** Returns these operations and those of {@link SleepOps}, for one worker. */
    public static Map<String, WorkerOp> all() {
        Map<String, WorkerOp> all = new HashMap<>(SleepHandlers.all());
        all.putAll(moves());
        return all;
    }

    private static Map<String, WorkerOp> moves() {
        Map<HostedMachine, MoveSource> sources = new ConcurrentHashMap<>();
        return Map.of(
                MoveOps.PRE_COPY,
                        op((vm, args) -> source(sources, vm)
                                .preCopy(Path.of(WorkerCodec.fromTree(args, Location.class)
                                        .directory()))),
                MoveOps.SAVE, op((vm, args) -> source(sources, vm).save()),
                MoveOps.RESUME, op((vm, args) -> source(sources, vm).resume()),
                MoveOps.LOAD, undisturbed(MoveHandlers::load),
                MoveOps.SHAREABLE,
                        (args, vm, events) -> CompletableFuture.completedStage(WorkerCodec.emptyBody()
                                .put(
                                        MoveOps.SHAREABLE,
                                        vm.machineAs(LocalMachine.class)
                                                        .memory()
                                                        .file()
                                                >= 0)));
    }

    private static MoveSource source(Map<HostedMachine, MoveSource> sources, HostedMachine vm) {
        return sources.computeIfAbsent(vm, first -> {
            MoveSource source = new MoveSource(vm);
            if (!vm.beforeDestroy(() -> CompletableFuture.runAsync(() -> {
                sources.remove(vm);
                source.stop();
            }))) {
                throw new WorkerException(WorkerException.Code.CONFLICT, vm.name() + " is being destroyed");
            }
            return source;
        });
    }

    static WorkerOp op(Work work) {
        return (args, vm, events) -> CompletableFuture.supplyAsync(() -> {
            try {
                work.on(vm, args);
                return WorkerCodec.emptyBody();
            } catch (IOException | RuntimeException e) {
                throw WorkerException.ofMachine(Causes.text(e), e);
            }
        });
    }

    /** Returns an operation during which the machine is not destroyed, so that its memory stays mapped. */
    static WorkerOp undisturbed(FileWork work) {
        return op((vm, args) -> {
            CompletableFuture<Void> finished = new CompletableFuture<>();
            if (!vm.beforeDestroy(() -> finished)) {
                throw new IOException("the VM has stopped");
            }
            try {
                work.on(vm, WorkerCodec.fromTree(args, Location.class));
            } finally {
                finished.complete(null);
            }
        });
    }

    private static void load(HostedMachine vm, Location from) throws IOException {
        Path directory = Path.of(from.directory());
        LocalMachine machine = vm.machineAs(LocalMachine.class);
        loadRam(directory.resolve(MoveOps.MEMORY), machine.memoryToFill());
        restore(vm, from, Files.readAllBytes(directory.resolve(MoveOps.STATE)));
    }

    /** Loads everything except the RAM. */
    static void restore(HostedMachine vm, Location from, byte[] state) throws IOException {
        List<MemoryTransfer> blocks = vm.blocks();
        for (int i = 0; i < blocks.size(); i++) {
            loadBlock(Path.of(from.directory(), MoveOps.BLOCK + i), blocks.get(i));
        }
        vm.machineAs(LocalMachine.class).restoreState(new MachineState(state));
        vm.setFormerBase(from.base());
    }

    /** Copies the RAM, because the old worker must not see the guest's future memory. */
    private static void loadRam(Path path, GuestMemory memory) throws IOException {
        try (NativeFile file = NativeFile.openRead(path)) {
            long size = memory.sizeBytes();
            if (file.size() != size) {
                throw new IOException("the saved RAM has " + file.size() + " bytes, but the machine has " + size);
            }
            try (MappedMemory saved = file.map(false)) {
                for (long at = file.nextData(0); at < size; ) {
                    // Writing to the RAM's file is faster than faulting its pages in.
                    long bytes = Math.min(file.nextHole(at), size) - at;
                    long written = Libc.C.pwrite(memory.file(), saved.address() + at, bytes, at);
                    at = file.nextData(at + Libc.check(written, "copying the saved RAM"));
                }
            }
        }
    }

    private static void loadBlock(Path file, MemoryTransfer block) throws IOException {
        byte[] piece = new byte[MemoryTransfer.MAX_PIECE_BYTES];
        try (InputStream in = Files.newInputStream(file)) {
            for (int length = in.readNBytes(piece, 0, piece.length);
                    length > 0;
                    length = in.readNBytes(piece, 0, piece.length)) {
                block.receive(new UnsafeBuffer(piece), 0, length);
            }
        }
        if (!block.isReceived()) {
            throw new IOException("the saved persistent memory is incomplete");
        }
        block.sync();
    }
}
