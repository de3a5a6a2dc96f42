package dev.stardust.migration.worker;

import dev.stardust.chunk.store.NativeFile;
import dev.stardust.chunk.volume.MachineDisk;
import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.background.Lane;
import dev.stardust.cluster.stream.FrameHandler;
import dev.stardust.cluster.stream.StreamSession;
import dev.stardust.cluster.stream.StreamTransport;
import dev.stardust.hypervisor.libc.Libc;
import dev.stardust.hypervisor.libc.MappedMemory;
import dev.stardust.hypervisor.libc.OpenFlags;
import dev.stardust.hypervisor.machine.LocalMachine;
import dev.stardust.hypervisor.platform.SerialLogTimes;
import dev.stardust.migration.disk.BlockReceiver;
import dev.stardust.migration.page.PageApplier;
import dev.stardust.migration.page.PageFrameException;
import dev.stardust.migration.page.PageRange;
import dev.stardust.migration.stream.SessionResources;
import dev.stardust.vm.worker.server.HostedMachine;
import dev.stardust.vm.worker.server.MemoryTransfer;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.ByteOrder;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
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
    private final BlockReceiver disks;
    private final TargetHashes hashes;
    private final StreamTransport transport;
    private final Path directory;

    /** Null unless the migration uses post-copy. */
    private final DeferredPages deferred;

    private final List<MemoryTransfer> blocks;
    private final List<Sync> files = new ArrayList<>();
    private final Lane syncer;
    private boolean handedOver;
    private boolean compressedState;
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

    IncomingGuest(HostedMachine vm, LocalMachine machine, MigrationOps.ReceiveStart asked, StreamTransport transport)
            throws IOException {
        this.machine = machine;
        this.transport = transport;
        directory = vm.spec().directory();
        blocks = vm.blocks();
        blocks.forEach(block -> files.add(block::sync));
        MachineDisk[] volumes = vm.disks().stream().map(SourceDisks::writable).toArray(MachineDisk[]::new);
        Stream.of(volumes).filter(Objects::nonNull).forEach(volume -> files.add(volume::flush));
        disks = new BlockReceiver(volumes);
        hashes = resources.add(new TargetHashes(volumes));
        try {
            log = resources.add(new TargetLog(Path.of(vm.spec().serialLog())));
            files.add(log::sync);
            logTimes = resources.add(
                    new TargetLog(new SerialLogTimes(Path.of(vm.spec().serialLog())).file()));
            PageRange memory = PageRange.of(machine.memoryToFill());
            boolean postCopy = vm.spec().wakes();
            BaseMemory base = resources.add(
                    BaseMemory.map(postCopy ? vm.formerBase() : vm.spec().base(), memory));
            deferred = postCopy ? new DeferredPages(memory.pages()) : null;
            applier = postCopy ? applierOfFile(vm.spec().base(), memory.pages(), base) : applierOfMachine(memory, base);
            applier.decompressOn(SessionResources.helperThreads());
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

    private PageApplier applierOfMachine(PageRange memory, BaseMemory base) {
        PageApplier pages = resources.add(new PageApplier(memory, base.range(), disks.sizes(), disks));
        pages.writesTo(machine.memory().file());
        pages.tells(machine::filled);
        return pages;
    }

    /** The machine maps this file lazily, so any access to its RAM would block until the pause. */
    private PageApplier applierOfFile(String file, int pageCount, BaseMemory base) throws IOException {
        NativeFile memory = resources.add(NativeFile.openWrite(Path.of(file)));
        if (memory.size() != (long) pageCount * MappedMemory.PAGE_SIZE) {
            throw new IOException(file + " does not have the size of the VM's memory");
        }
        PageRange mapped = new PageRange(resources.add(memory.map(true)).address(), pageCount);
        int fd = Libc.open(file, OpenFlags.READ_WRITE);
        resources.add(() -> Libc.C.close(fd));
        PageApplier pages = resources.add(new PageApplier(mapped, base.range(), disks.sizes(), disks));
        pages.writesTo(fd);
        return pages;
    }

    int rounds() {
        return applier.rounds();
    }

    /** Returns the disks that already have blocks, which the source must compare. */
    List<Integer> hashedDisks() {
        return hashes.disks();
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
                case StreamKind.REPLY_TO ->
                    hashes.start(
                            transport,
                            SessionJson.read(
                                    buffer.getStringWithoutLengthUtf8(
                                            offset + StreamKind.KIND_LENGTH, length - StreamKind.KIND_LENGTH),
                                    StreamSession.class));
                case StreamKind.DEFERRED -> defer(buffer, offset, length);
                case StreamKind.COMPRESSED_STATE -> compressedState = true;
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

    private void defer(DirectBuffer buffer, int offset, int length) {
        if (deferred == null || length < StreamKind.LOG_HEADER_LENGTH) {
            throw new PageFrameException("the source has deferred pages, although the target does not use post-copy");
        }
        deferred.add(
                buffer.getLong(offset + StreamKind.KIND_LENGTH, ByteOrder.LITTLE_ENDIAN),
                buffer,
                offset + StreamKind.LOG_HEADER_LENGTH,
                length - StreamKind.LOG_HEADER_LENGTH);
    }

    private void pages(DirectBuffer buffer, int offset, int length) throws IOException {
        if (hashes.isPending()) {
            throw new PageFrameException("the source does not compare the disk blocks that the target already has");
        }
        cachedMemoryFd = -1;
        int rounds = applier.rounds();
        applier.apply(buffer, offset, length);
        if (applier.rounds() > rounds) {
            disks.endRound();
        }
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

    /** Makes the memory accessible. Throws when the stream has ended before its last round. */
    void complete() throws IOException {
        if (!applier.isComplete()) {
            throw new PageFrameException("the stream ended after " + applier.rounds() + " rounds, before the last one");
        }
        if (!blocks.stream().allMatch(MemoryTransfer::isReceived)) {
            throw new PageFrameException("the stream ended before the persistent memory was complete");
        }
        if (deferred != null) {
            deferred.publish(directory);
        }
    }

    /** Whether the source has handed the guest over, and so will not resume it without this host's consent. */
    boolean isHandedOver() {
        return handedOver;
    }

    byte[] state() {
        return compressedState ? CompressedState.decompress(applier.state()) : applier.state();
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
