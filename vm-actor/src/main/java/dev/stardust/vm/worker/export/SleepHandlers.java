package dev.stardust.vm.worker.export;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.chunk.chunk.NativeBuffer;
import dev.stardust.hypervisor.libc.Libc;
import dev.stardust.hypervisor.machine.DeviceReport;
import dev.stardust.hypervisor.machine.KvmMachine;
import dev.stardust.hypervisor.machine.LocalMachine;
import dev.stardust.hypervisor.machine.Resources;
import dev.stardust.hypervisor.memory.DirtyBitmap;
import dev.stardust.hypervisor.memory.ForeignPages;
import dev.stardust.hypervisor.memory.GuestMemory;
import dev.stardust.vm.worker.protocol.MoveOps;
import dev.stardust.vm.worker.protocol.SleepFile;
import dev.stardust.vm.worker.protocol.SleepOps;
import dev.stardust.vm.worker.protocol.WorkerCodec;
import dev.stardust.vm.worker.qemu.QemuMachine;
import dev.stardust.vm.worker.server.HostedMachine;
import dev.stardust.vm.worker.server.MemoryTransfer;
import dev.stardust.vm.worker.server.WorkerOp;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.lang.ref.Reference;
import java.nio.ByteBuffer;
import java.nio.channels.Channels;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;

/** Executes the operations of {@link SleepOps}. */
final class SleepHandlers {
    private static final int MAX_STATE_BYTES = 15 << 20;
    private static final int PIECE_PAGES = SleepFile.PIECE_BYTES / DirtyBitmap.PAGE_SIZE;
    private static final NativeBuffer ZERO_PAGE = new NativeBuffer(DirtyBitmap.PAGE_SIZE);

    private SleepHandlers() {}

    static Map<String, WorkerOp> all() {
        return Map.of(
                SleepOps.SUSPEND, MoveHandlers.op((vm, args) -> suspend(vm)),
                SleepOps.SAVE, MoveHandlers.undisturbed(SleepHandlers::save),
                SleepOps.LOAD, MoveHandlers.undisturbed(SleepHandlers::load),
                SleepOps.CLOSE_PORTS,
                        MoveHandlers.op(
                                (vm, args) -> vm.machineAs(QemuMachine.class).publishPorts(false)),
                SleepOps.OPEN_PORTS,
                        MoveHandlers.op(
                                (vm, args) -> vm.machineAs(QemuMachine.class).publishPorts(true)),
                SleepOps.ACTIVITY,
                        (args, vm, events) -> args.path(SleepOps.ONLY_CPU).asBoolean() && hasVcpus(vm)
                                ? CompletableFuture.completedStage(vm)
                                        .thenApply(machine -> activity(machine, List.of()))
                                : vm.machine().devices().thenApply(devices -> activity(vm, devices)));
    }

    private static void suspend(HostedMachine vm) {
        if (vm.machine() instanceof QemuMachine qemu) {
            qemu.suspend();
        } else {
            vm.machine().pause().toCompletableFuture().join();
        }
    }

    private static void save(HostedMachine vm, MoveOps.Location to) throws IOException {
        Path directory = Files.createDirectories(Path.of(to.directory()));
        // Saving the state completes pending device operations, which may write to memory and disks.
        byte[] state = vm.machine().saveState().toCompletableFuture().join().bytes();
        MoveSource.flushDisks(vm, () -> false);
        ByteBuffer buffer = ByteBuffer.allocateDirect(Math.max(state.length, SleepFile.PIECE_BYTES))
                .put(0, state);
        try {
            SleepFile.create(
                    directory.resolve(MoveOps.STATE),
                    state.length,
                    file -> file.write(0, Libc.address(buffer), state.length));
            saveRam(vm, directory.resolve(MoveOps.MEMORY), Libc.address(buffer));
        } finally {
            Reference.reachabilityFence(buffer);
        }
        try (Resources opened = new Resources()) {
            for (MemoryTransfer.Sender block : MoveSource.sendBlocks(vm, directory, opened)) {
                block.finish();
            }
        }
    }

    private static void saveRam(HostedMachine vm, Path path, long buffer) throws IOException {
        GuestMemory memory = vm.machineAs(LocalMachine.class).memory();
        DirtyBitmap foreign = DirtyBitmap.forBytes(memory.sizeBytes());
        Optional<ForeignPages> ofQemu =
                vm.machine() instanceof QemuMachine qemu ? qemu.privatePages(foreign) : Optional.empty();
        DirtyBitmap pages = new WriteHistory(vm).findPopulated();
        foreign.orInto(pages);
        SleepFile.create(path, memory.sizeBytes(), file -> {
            for (long first = pages.nextSet(0); first >= 0; ) {
                int count = 1;
                while (count < PIECE_PAGES
                        && first + count < pages.pages()
                        && pages.get(first + count)
                        && foreign.get(first + count) == foreign.get(first)) {
                    count++;
                }
                long offset = first << DirtyBitmap.PAGE_SHIFT;
                if (foreign.get(first)) {
                    ofQemu.orElseThrow().read(first, count, buffer);
                }
                writeNonZero(
                        file,
                        offset,
                        foreign.get(first) ? buffer : memory.address() + offset,
                        count << DirtyBitmap.PAGE_SHIFT);
                first = pages.nextSet(first + count);
            }
        });
    }

    private static void writeNonZero(SleepFile file, long offset, long address, int bytes) throws IOException {
        int start = 0;
        for (int at = 0; at <= bytes; at += DirtyBitmap.PAGE_SIZE) {
            if (at == bytes || Libc.C.memcmp(address + at, ZERO_PAGE.address(), DirtyBitmap.PAGE_SIZE) == 0) {
                if (at > start) {
                    file.write(offset + start, address + start, at - start);
                }
                start = at + DirtyBitmap.PAGE_SIZE;
            }
        }
    }

    private static void load(HostedMachine vm, MoveOps.Location from) throws IOException {
        Path directory = Path.of(from.directory());
        if (vm.spec().wakes()) {
            MoveHandlers.restore(vm, from, Files.readAllBytes(directory.resolve(MoveOps.STATE)));
            return;
        }
        LocalMachine machine = vm.machineAs(LocalMachine.class);
        GuestMemory memory = machine.memoryToFill();
        SleepFile.decrypt(directory.resolve(MoveOps.MEMORY), memory.sizeBytes(), (offset, data) -> {
            Libc.C.memcpy(memory.address() + offset, NativeBuffer.addressOf(data), data.remaining());
            machine.filled(offset >> DirtyBitmap.PAGE_SHIFT, data.remaining() >> DirtyBitmap.PAGE_SHIFT);
        });
        ByteArrayOutputStream state = new ByteArrayOutputStream();
        SleepFile.decrypt(
                directory.resolve(MoveOps.STATE), MAX_STATE_BYTES, (offset, data) -> Channels.newChannel(state)
                        .write(data));
        MoveHandlers.restore(vm, from, state.toByteArray());
    }

    /** Any other machine reports its CPU time as a gauge. */
    private static boolean hasVcpus(HostedMachine vm) {
        return vm.machine() instanceof QemuMachine || vm.machine() instanceof KvmMachine;
    }

    private static JsonNode activity(HostedMachine vm, List<DeviceReport> devices) {
        if (!hasVcpus(vm)) {
            return WorkerCodec.emptyBody()
                    .put(
                            SleepOps.BUSY_MS,
                            devices.stream()
                                    .mapToLong(
                                            device -> device.metrics().gauges().getOrDefault(SleepOps.BUSY_MS, 0L))
                                    .sum());
        }
        ProcessorTime cpu = vm.machine() instanceof QemuMachine qemu
                ? ProcessorTime.ofProcess(qemu.processId())
                : ProcessorTime.ofOwnThreads(vm.machineAs(KvmMachine.class).vcpuThreads());
        long sentBytes = devices.stream()
                .filter(device -> device.name().startsWith("network"))
                .mapToLong(device -> device.metrics().counters().getOrDefault("transmit.bytes", 0L))
                .sum();
        return WorkerCodec.emptyBody()
                .put(SleepOps.BUSY_MS, cpu.busyMs())
                .put(SleepOps.WAITING_MS, cpu.waitingMs())
                .put(SleepOps.SENT_BYTES, sentBytes);
    }
}
