package dev.stardust.vm.worker.export;

import dev.stardust.cluster.retry.Retry;
import dev.stardust.cluster.retry.RetryPolicy;
import dev.stardust.hypervisor.machine.LocalMachine;
import dev.stardust.hypervisor.machine.MachineStatus.Phase;
import dev.stardust.hypervisor.machine.Resources;
import dev.stardust.hypervisor.virtio.blk.BackendWaitException;
import dev.stardust.hypervisor.virtio.blk.BlockBackend;
import dev.stardust.vm.worker.protocol.MoveOps;
import dev.stardust.vm.worker.server.HostedMachine;
import dev.stardust.vm.worker.server.MemoryTransfer;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.function.BooleanSupplier;

/** Writes the memory and device state of a machine that moves to another worker. See {@link MoveOps}. */
final class MoveSource {
    private static final RetryPolicy FLUSH_WAIT = RetryPolicy.FAST.withinSeconds(10);

    private final HostedMachine vm;
    private final LocalMachine machine;
    private final List<MemoryTransfer.Sender> blocks = new ArrayList<>();
    private Resources opened = new Resources();
    private Path directory;
    private volatile MemoryRounds rounds;
    private volatile boolean stopped;

    MoveSource(HostedMachine vm) {
        this.vm = vm;
        machine = vm.machineAs(LocalMachine.class);
    }

    synchronized void preCopy(Path target) throws IOException {
        requireRunning();
        release();
        directory = Files.createDirectories(target);
        flushDisks(vm, () -> stopped);
        rounds = opened.add(new MemoryRounds(vm, directory.resolve(MoveOps.MEMORY)));
        blocks.addAll(sendBlocks(vm, directory, opened));
        rounds.preCopy();
    }

    /** Writes the first round of each block beside the RAM to a file. */
    static List<MemoryTransfer.Sender> sendBlocks(HostedMachine vm, Path directory, Resources opened)
            throws IOException {
        List<MemoryTransfer.Sender> blocks = new ArrayList<>();
        for (MemoryTransfer block : vm.blocks()) {
            OutputStream file = opened.add(Files.newOutputStream(directory.resolve(MoveOps.BLOCK + blocks.size())));
            byte[] piece = new byte[MemoryTransfer.MAX_PIECE_BYTES];
            MemoryTransfer.Sender sender = opened.add(block.send((buffer, offset, length) -> {
                buffer.getBytes(offset, piece, 0, length);
                file.write(piece, 0, length);
            }));
            blocks.add(sender);
            sender.round();
        }
        return blocks;
    }

    synchronized void save() throws IOException {
        requireRunning();
        if (rounds == null) {
            throw new IOException("the move was cancelled");
        }
        // Saving the state completes pending device operations, which may write to memory and disks.
        Files.write(
                directory.resolve(MoveOps.STATE),
                machine.pauseAndSave(() -> {}, () -> {}).bytes());
        flushDisks(vm, () -> stopped);
        rounds.selectFinalPages();
        rounds.copy();
        for (MemoryTransfer.Sender block : blocks) {
            block.finish();
        }
    }

    private void requireRunning() throws IOException {
        if (stopped || machine.statusNow().phase() != Phase.RUNNING) {
            throw new IOException("the VM is not running");
        }
    }

    /** The new worker continues a replicated volume's log, so the node must have taken all earlier writes. */
    static void flushDisks(HostedMachine vm, BooleanSupplier stopped) throws IOException {
        for (Retry retry = FLUSH_WAIT.start(); ; ) {
            try {
                for (BlockBackend disk : vm.disks()) {
                    disk.flush();
                }
                return;
            } catch (BackendWaitException e) {
                if (stopped.getAsBoolean() || !retry.pause()) {
                    throw new IOException("the VM is " + e.waitsFor(), e);
                }
            }
        }
    }

    synchronized void resume() {
        try {
            release();
        } finally {
            if (!stopped && machine.statusNow().phase() == Phase.PAUSED) {
                machine.resume().toCompletableFuture().join();
            }
        }
    }

    /** Aborts the copy, and waits until the memory is no longer read. */
    void stop() {
        stopped = true;
        MemoryRounds running = rounds;
        if (running != null) {
            running.abandon();
        }
        release();
    }

    private synchronized void release() {
        Resources finished = opened;
        opened = new Resources();
        rounds = null;
        blocks.clear();
        finished.close();
    }
}
