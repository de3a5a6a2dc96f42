package dev.stardust.migration.worker;

import dev.stardust.chunk.volume.DeltaVolume;
import dev.stardust.chunk.volume.MachineDisk;
import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.background.Lane;
import dev.stardust.cluster.stream.FrameHandler;
import dev.stardust.hypervisor.libc.Libc;
import dev.stardust.hypervisor.libc.OpenFlags;
import dev.stardust.hypervisor.machine.LocalMachine;
import dev.stardust.hypervisor.platform.SerialLogTimes;
import dev.stardust.migration.page.PageApplier;
import dev.stardust.migration.page.PageFrameException;
import dev.stardust.migration.page.PageRange;
import dev.stardust.migration.stream.SessionResources;
import dev.stardust.vm.worker.HostedMachine;
import dev.stardust.vm.worker.MemoryTransfer;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.ByteOrder;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.agrona.DirectBuffer;

/**
 * Applies a migration stream to a new machine on the target. The sender can write only the machine's memory, disks and
 * serial log. Not thread-safe.
 */
final class IncomingGuest implements FrameHandler, AutoCloseable {
    private static final long SYNC_END_S = 60;

    private final SessionResources resources = new SessionResources();
    private final LocalMachine machine;
    private final PageApplier applier;
    private final TargetLog log;
    private final TargetLog logTimes;
    private final MachineDisk[] volumes;
    private final List<MemoryTransfer> blocks;
    private final List<Sync> files = new ArrayList<>();
    private final Lane syncer;
    private boolean handedOver;
    /**
     * The descriptor of the cached memory that the guest's memory may start as; -1 if there is none or a page has
     * arrived.
     */
    private int cachedMemoryFd = -1;

    private CompletableFuture<Void> syncing = CompletableFuture.completedFuture(null);

    @FunctionalInterface
    private interface Sync {
        void run() throws IOException;
    }

    IncomingGuest(HostedMachine vm, LocalMachine machine, MigrationOps.ReceiveStart asked) throws IOException {
        this.machine = machine;
        blocks = vm.blocks();
        blocks.forEach(block -> files.add(block::sync));
        volumes = vm.disks().stream().map(SourceDisks::writable).toArray(MachineDisk[]::new);
        long[] diskBlocks = new long[volumes.length];
        for (int i = 0; i < volumes.length; i++) {
            MachineDisk volume = volumes[i];
            if (volume != null) {
                diskBlocks[i] = (volume.sizeBytes() + DeltaVolume.BLOCK_BYTES - 1) / DeltaVolume.BLOCK_BYTES;
                files.add(volume::flush);
            }
        }
        try {
            log = resources.add(new TargetLog(Path.of(vm.spec().serialLog())));
            files.add(log::sync);
            logTimes = resources.add(
                    new TargetLog(new SerialLogTimes(Path.of(vm.spec().serialLog())).file()));
            PageRange memory = PageRange.of(machine.memoryToFill());
            BaseMemory base = resources.add(BaseMemory.map(vm.spec().base(), memory));
            applier = resources.add(new PageApplier(memory, base.range(), diskBlocks, this::writeBlock));
            applier.writesTo(machine.memory().file());
            applier.tells(machine::filled);
            for (String file : asked.known()) {
                applier.knows(resources.add(BaseMemory.map(file)).range());
            }
            if (asked.inPlace() && !asked.known().isEmpty()) {
                int fd = Libc.open(asked.known().get(0), OpenFlags.READ_ONLY);
                resources.add(() -> Libc.C.close(fd));
                cachedMemoryFd = fd;
            }
        } catch (IOException | RuntimeException e) {
            resources.close();
            throw e;
        }
        syncer = Background.shared().lane("sync-" + vm.name(), files.size());
        resources.add(this::endSyncs);
    }

    @Override
    public boolean onFrame(DirectBuffer buffer, int offset, int length) {
        if (length < StreamKind.KIND_LENGTH || applier.isComplete()) {
            throw new PageFrameException("received an empty frame, or a frame after the last round");
        }
        byte kind = buffer.getByte(offset);
        try {
            switch (kind) {
                case StreamKind.PAGES ->
                    pages(buffer, offset + StreamKind.KIND_LENGTH, length - StreamKind.KIND_LENGTH);
                case StreamKind.LOG -> append(log, buffer, offset, length);
                case StreamKind.LOG_TIMES -> append(logTimes, buffer, offset, length);
                case StreamKind.LOG_TIMES_RESET -> logTimes.reset();
                case StreamKind.LOG_RESET -> log.reset();
                case StreamKind.BLOCK -> receiveBlock(buffer, offset, length);
                case StreamKind.HAND_OVER -> handedOver = true;
                case StreamKind.AS_LEFT -> startFromCachedMemory();
                default -> throw new PageFrameException("received a frame of unknown kind " + kind);
            }
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
        return true;
    }

    private void startFromCachedMemory() {
        if (cachedMemoryFd < 0) {
            throw new PageFrameException(
                    "the source asked to start from cached memory that the target does not offer, or no longer"
                            + " offers");
        }
        machine.beginAs(cachedMemoryFd);
        cachedMemoryFd = -1;
        applier.writesTo(-1);
    }

    private void pages(DirectBuffer buffer, int offset, int length) {
        cachedMemoryFd = -1;
        int rounds = applier.rounds();
        applier.apply(buffer, offset, length);
        if (applier.rounds() > rounds && !applier.isComplete()) {
            machine.expectState();
            // Sync during the next round, so that little is left to sync while the guest is paused.
            if (syncing.isCompletedExceptionally()) {
                syncing.join();
            }
            if (syncing.isDone()) {
                syncing = syncFiles();
            }
        }
    }

    private static void append(TargetLog log, DirectBuffer buffer, int offset, int length) throws IOException {
        int bytes = length - StreamKind.LOG_HEADER_LENGTH;
        if (bytes < 0) {
            throw new PageFrameException("the serial log frame is too short: " + length + " bytes");
        }
        long at = buffer.getLong(offset + StreamKind.KIND_LENGTH, ByteOrder.LITTLE_ENDIAN);
        log.append(at, buffer, offset + StreamKind.LOG_HEADER_LENGTH, bytes);
    }

    private void receiveBlock(DirectBuffer buffer, int offset, int length) throws IOException {
        int bytes = length - StreamKind.LOG_HEADER_LENGTH;
        long number = bytes < 0 ? -1 : buffer.getLong(offset + StreamKind.KIND_LENGTH, ByteOrder.LITTLE_ENDIAN);
        if (number < 0 || number >= blocks.size() || bytes > MemoryTransfer.MAX_PIECE_BYTES) {
            throw new PageFrameException("received an invalid frame for memory block " + number);
        }
        blocks.get((int) number).receive(buffer, offset + StreamKind.LOG_HEADER_LENGTH, bytes);
    }

    private void writeBlock(int disk, long block, long address) {
        try {
            volumes[disk].writeBlock(block, address);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    /** Throws when the stream has ended before its last round. */
    void requireComplete() {
        if (!applier.isComplete()) {
            throw new PageFrameException("the stream ended after " + applier.rounds() + " rounds, before the last one");
        }
        if (!blocks.stream().allMatch(MemoryTransfer::isReceived)) {
            throw new PageFrameException("the stream ended before the persistent memory was complete");
        }
    }

    /** Whether the source has handed the guest over, and so will not resume it without this host's consent. */
    boolean isHandedOver() {
        return handedOver;
    }

    byte[] state() {
        return applier.state();
    }

    /** Syncs the disks and the serial log to stable storage, in parallel. */
    CompletableFuture<Void> sync() {
        return CompletableFuture.allOf(syncing, syncFiles());
    }

    private CompletableFuture<Void> syncFiles() {
        return CompletableFuture.allOf(files.stream()
                .map(file -> CompletableFuture.runAsync(() -> run(file), syncer))
                .toArray(CompletableFuture[]::new));
    }

    private static void run(Sync file) {
        try {
            file.run();
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    private void endSyncs() throws InterruptedException {
        syncer.shutdown();
        syncer.awaitTermination(SYNC_END_S, TimeUnit.SECONDS);
    }

    @Override
    public void close() {
        resources.close();
    }
}
