package dev.stardust.migration.worker;

import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.background.Lane;
import dev.stardust.cluster.stream.StreamReceiver;
import dev.stardust.cluster.stream.StreamSender;
import dev.stardust.cluster.stream.StreamSession;
import dev.stardust.cluster.stream.StreamTransport;
import dev.stardust.hypervisor.machine.LocalMachine;
import dev.stardust.hypervisor.machine.MachineLayout;
import dev.stardust.hypervisor.memory.DirtyBitmap;
import dev.stardust.hypervisor.memory.PageHasher;
import dev.stardust.hypervisor.platform.SerialLogTimes;
import dev.stardust.hypervisor.virtio.blk.BlockBackend;
import dev.stardust.migration.core.RoundProgress;
import dev.stardust.migration.core.RoundStats;
import dev.stardust.migration.core.Slowing;
import dev.stardust.migration.disk.TargetBlocks;
import dev.stardust.migration.page.CompressingSink;
import dev.stardust.migration.page.KeyedHasher;
import dev.stardust.migration.page.KnownPages;
import dev.stardust.migration.page.PageCompression;
import dev.stardust.migration.page.PageEncoder;
import dev.stardust.migration.page.PageRange;
import dev.stardust.migration.page.RoundCounts;
import dev.stardust.migration.stream.SessionResources;
import dev.stardust.migration.stream.StreamWriter;
import dev.stardust.migration.worker.MigrationOps.Handover;
import dev.stardust.vm.spec.driver.Capability;
import dev.stardust.vm.worker.disk.VolumeBlockBackend;
import dev.stardust.vm.worker.protocol.WorkerException;
import dev.stardust.vm.worker.server.HostedMachine;
import dev.stardust.vm.worker.server.MemoryTransfer;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Sends one migration stream from the source. Requests run in order on one lane. After a failure the session
 * releases all resources, so that the target notices, and every later request fails with the same error.
 */
final class SendSession {
    private static final Logger LOG = LoggerFactory.getLogger(SendSession.class);

    /** The target applies fewer pages than this within one round trip, so waiting for it is pointless. */
    private static final int AWAITED_PAGES = 512;

    /** On a slow link, more than this would still be under way when the guest is paused. */
    private static final int AWAITED_BYTES = 64 << 10;

    /**
     * After a longer round, check that the target is alive. A handover to a dead target would leave the guest paused.
     */
    private static final long LIVENESS_CHECK_NS = TimeUnit.MILLISECONDS.toNanos(50);

    /** With more disk blocks than this for each page, the page cache holds less than half of them. */
    private static final int MAX_BLOCKS_PER_PAGE = 2;

    /** Unmapping RAM takes 0.2 s per GiB in use. The delay moves that out of the machine's destruction. */
    private static final long UNMAP_DELAY_MS = 1_000;

    private final HostedMachine vm;
    private final LocalMachine machine;
    private final String session;
    private final StreamSession stream;
    private final SharedTransports transports;
    private final Path aeronFolder;
    private final SessionFields target;
    private final List<BlockBackend> replicated;
    private final Lane lane;

    // Used only by the session's lane.
    private final SessionResources resources = new SessionResources();
    private CompressingSink frames;
    private PageEncoder encoder;
    private SourceDisks disks;
    private final List<MemoryTransfer.Sender> blocks = new ArrayList<>();
    private SourceLog log;

    private SourceLog logTimes;

    private boolean handedOver;

    private volatile SourceMemory pages;

    private TargetBlocks targetBlocks = TargetBlocks.EMPTY;

    private StreamOut out;

    private volatile StreamWriter link;
    private volatile RoundMeter meter;
    private volatile boolean stopped;

    // Guarded by this.
    private CompletableFuture<Void> started;
    private CompletableFuture<Void> informed;
    private CompletableFuture<RoundStats> lastRound;
    private CompletableFuture<RoundStats> finalRound;
    private CompletableFuture<Handover> ended;
    private WorkerException failure;
    private int rounds;

    SendSession(HostedMachine vm, String session, StreamSession stream, SharedTransports transports, Path aeronFolder) {
        this.vm = vm;
        this.machine = vm.machineAs(LocalMachine.class);
        this.session = session;
        this.stream = stream;
        this.transports = transports;
        this.aeronFolder = aeronFolder;
        this.target = SessionJson.read(session, SessionFields.class);
        this.replicated = vm.disks().stream()
                .filter(disk -> disk instanceof VolumeBlockBackend volume && volume.isMirrored())
                .toList();
        this.lane = Background.shared().lane("send-" + vm.name());
    }

    /** Returns the session text that this session was started with. */
    String session() {
        return session;
    }

    /** Starts the session once {@code before} completes. {@code before} must not fail. */
    synchronized void start(CompletableFuture<?> before) {
        started = submit("cannot send VM " + vm.name(), () -> {
            before.join();
            open();
            return null;
        });
    }

    synchronized CompletableFuture<Void> started() {
        return started;
    }

    synchronized CompletableFuture<RoundStats> round(int number, Slowing slowing) {
        if (number == rounds && lastRound != null && finalRound == null) {
            return lastRound;
        }
        if (number != rounds + 1 || finalRound != null) {
            throw new WorkerException(
                    WorkerException.Code.CONFLICT,
                    "VM " + vm.name() + ": round " + number + " cannot follow round " + rounds
                            + (finalRound == null ? "" : ", which was the last"));
        }
        rounds = number;
        lastRound = submit("cannot send round " + number + " of VM " + vm.name(), () -> sendRound(number, slowing));
        return lastRound;
    }

    RoundProgress soFar() {
        RoundMeter now = meter;
        return now == null ? RoundProgress.NONE : now.read();
    }

    synchronized CompletableFuture<Void> pace(int mibPerSecond) {
        return submit("cannot limit the migration bandwidth of VM " + vm.name(), () -> {
            link.pace(mibPerSecond);
            return null;
        });
    }

    synchronized CompletableFuture<Void> useKnownPages(MigrationOps.Known told) {
        if (informed != null) {
            return informed;
        }
        boolean inPlace = told.inPlace() && rounds == 0;
        informed = submit("cannot read the target's page index for VM " + vm.name(), () -> {
            try {
                KnownPages known = resources.add(KnownPages.open(Path.of(told.index())));
                PageHasher hasher = new KeyedHasher(told.key());
                if (inPlace && encoder.targetBeginsAs(known, hasher, pages.unsent())) {
                    out.startFromCachedMemory();
                } else {
                    encoder.targetKnows(known, hasher);
                }
            } catch (IOException e) {
                LOG.info(
                        "VM {}: cannot reuse pages that the target already has, so all pages are sent: {}",
                        vm.name(),
                        e.getMessage());
            }
            return null;
        });
        return informed;
    }

    /** See {@link SourceMemory#markFree}. The session must have started. */
    void markFree(byte[] runs) {
        pages.markFree(runs);
    }

    /** Sends the final round. Runs {@code paused} as soon as the guest is paused. */
    synchronized CompletableFuture<RoundStats> finish(Runnable paused) {
        if (finalRound == null) {
            int number = ++rounds;
            finalRound = submit("cannot send the last round of VM " + vm.name(), () -> sendFinalRound(number, paused));
        }
        return finalRound;
    }

    /** Stops the session in any state. Always completes normally, once all resources are released. */
    synchronized CompletableFuture<Handover> stop() {
        stopped = true;
        StreamWriter now = link;
        if (now != null) {
            now.cancel();
        }
        if (ended == null) {
            ended = CompletableFuture.supplyAsync(
                    () -> {
                        resources.close();
                        return new Handover(handedOver, false);
                    },
                    lane);
            lane.shutdown();
        }
        return ended;
    }

    private <T> CompletableFuture<T> submit(String doing, Callable<T> work) {
        if (ended != null) {
            throw new WorkerException(WorkerException.Code.CONFLICT, doing + ": the migration was stopped");
        }
        CompletableFuture<T> done = new CompletableFuture<>();
        lane.execute(() -> {
            try {
                requireNotFailed();
                done.complete(work.call());
            } catch (Throwable e) {
                WorkerException told = WorkerException.of(doing, e);
                fail(told);
                done.completeExceptionally(told);
                resources.close();
            }
        });
        return done;
    }

    private synchronized void requireNotFailed() {
        if (failure != null) {
            throw failure;
        }
    }

    private synchronized void fail(WorkerException why) {
        if (failure == null) {
            failure = why;
        }
    }

    private void open() throws IOException {
        StreamTransport transport =
                resources.add(transports.lease(aeronFolder, "")).transport();
        StreamSender sender = resources.add(transport.openSender(stream));
        link = new StreamWriter(sender);
        out = new StreamOut(link);
        if (stopped) {
            link.cancel();
        }
        PageRange memory = PageRange.of(machine.memory());
        String formerBase = vm.formerBase();
        BaseMemory base = resources.add(BaseMemory.map(
                formerBase == null && !vm.spec().wakes() ? vm.spec().base() : formerBase, memory));
        frames = resources.add(new CompressingSink(new StreamOut(link), StreamWriter.FRAME_BYTES));
        encoder = resources.add(new PageEncoder(
                memory, base.range(), KeyedHasher.random(), PageCompression.LINES, StreamWriter.FRAME_BYTES, frames));
        encoder.scanOn(SessionResources.helperThreads());
        if (target.differences()) {
            encoder.sendDifferences(frames::isCompressing);
        }
        if (target.blocksAsPages()) {
            encoder.sendBlocksAsPages();
        }
        log = resources.add(new SourceLog(Path.of(vm.spec().serialLog())));
        if (target.logTimes()) {
            logTimes = resources.add(
                    new SourceLog(new SerialLogTimes(Path.of(vm.spec().serialLog())).file()));
        }
        DirtyBitmap pending = new DirtyBitmap(memory.pages());
        // With post-copy, the first round skips pages, which would then be loaded in the pause.
        resources.add(vm.claimDirtyLog(
                target.postCopyPages() > 0 ? LocalMachine::startDirtyLog : LocalMachine::startDirtyLogLazily));
        machine.memory().addTouched(pending);
        if (!machine.logsByHash()) {
            // A clone's first report has all its earlier writes, which must not count as written during the migration.
            machine.collectDirty(pending);
        }
        if (vm.spec().wakes()) {
            vm.addBaseData(pending);
        }
        if (formerBase != null) {
            // The target starts as the base, but an untouched page of this RAM is zero.
            BaseMemory.addData(formerBase, pending);
        }
        encoder.untouched(Math.max(0, pending.pages() - unusedHeadroomPages() - pending.cardinality()));
        pages = new SourceMemory(machine, encoder, pending, target.postCopyPages());
        disks = resources.add(new SourceDisks(vm.disks(), target.diskChunks()));
        link.awaitTarget();
        if (!target.hashedDisks().isEmpty()) {
            StreamTransport replies = resources
                    .add(transports.lease(aeronFolder, target.replyEndpoint()))
                    .transport();
            StreamReceiver hashes =
                    resources.add(replies.sealing(stream.secret() != null).openReceiver());
            targetBlocks = new TargetBlocks(hashes, link);
            out.replyTo(hashes.session());
        }
        for (MemoryTransfer block : vm.blocks()) {
            blocks.add(resources.add(block.send(out.block(blocks.size()))));
        }
    }

    /** The statistics count only the memory that the guest has. */
    private long unusedHeadroomPages() {
        MachineLayout layout = vm.spec().layout();
        long mib = layout == null
                ? 0
                : layout.totalHeadroomMib()
                        - layout.addedMib().stream()
                                .mapToLong(Integer::longValue)
                                .sum();
        return (mib << 20) / DirtyBitmap.PAGE_SIZE;
    }

    private RoundStats sendRound(int number, Slowing slowing) throws IOException {
        long beganNs = System.nanoTime();
        long bytesBefore = bytes();
        sendPending(number, slowing, false);
        RoundCounts counts = encoder.endRound(number, false);
        // Wait for the target to catch up, so that its work does not add to the downtime. A few bytes can refer to GiB
        // of pages to copy, and the target waits for its QEMU to start at the end of the first round.
        if ((number == 1 && vm.spec().hypervisor().has(Capability.CHILD_PROCESS))
                || counts.sentPages() + counts.samePages() + counts.diskBlocks() >= AWAITED_PAGES
                || (frames.isCompressing() && bytes() - bytesBefore > AWAITED_BYTES)
                || System.nanoTime() - beganNs > LIVENESS_CHECK_NS) {
            link.awaitTaken();
        }
        long dirty = pages.collect()
                + disks.collect()
                + blocks.stream().mapToLong(MemoryTransfer.Sender::dirtyPages).sum();
        return stats(number, counts, bytesBefore, beganNs, dirty);
    }

    private RoundStats sendFinalRound(int number, Runnable paused) throws IOException {
        long beganNs = System.nanoTime();
        long bytesBefore = bytes();
        link.hurry(!replicated.isEmpty());
        Runnable unpin = machine.memory().pin();
        resources.add(() -> Background.shared().after("unmap", UNMAP_DELAY_MS, unpin));
        // Save the state first: that completes pending device and vCPU operations, which may write to memory and the
        // log.
        byte[] state = machine.pauseAndSave(paused, this::sendWrittenPages).bytes();
        // The target continues a replicated volume's log from where this one ends.
        for (BlockBackend volume : replicated) {
            volume.flush();
        }
        sendPending(number, null, true);
        if (pages.isPostCopy()) {
            DeferredPages.send(pages.deferRest(), out);
        }
        if (target.compressedState() && frames.isCompressing()) {
            out.announceCompressedState();
            state = CompressedState.compress(state);
        }
        encoder.state(state);
        // Volume replicas follow the cluster state, so a guest with a replicated volume must wait for the commit.
        if (target.takesOver() && replicated.isEmpty()) {
            out.handOver();
            handedOver = true;
        }
        RoundCounts counts = encoder.endRound(number, true);
        link.finish();
        return stats(number, counts, bytesBefore, beganNs, 0);
    }

    private void sendWrittenPages() {
        pages.collect();
        pages.sendDirty();
    }

    /**
     * The memory goes first, so that the blocks in the guest's page cache need not be sent again. Much larger disks go
     * first, because the guest would meanwhile change the pages that were sent.
     */
    private void sendFirstRound() throws IOException {
        long pageCount = pages.unsent().cardinality();
        meter = new RoundMeter(1, pageCount + disks.collect(), encoder::taken, this::bytes);
        boolean memoryFirst =
                target.blocksAsPages() && !pages.isPostCopy() && disks.countData() <= MAX_BLOCKS_PER_PAGE * pageCount;
        if (memoryFirst) {
            pages.sendFirstRound();
        }
        disks.send(encoder, target.hashedDisks(), targetBlocks);
        if (!memoryFirst) {
            pages.sendFirstRound();
        }
        encoder.endPages();
    }

    private long bytes() {
        return link.bytes() + targetBlocks.bytes();
    }

    /** @param slowing the throttling; null for none */
    private void sendPending(int round, Slowing slowing, boolean last) throws IOException {
        if (round == 1) {
            sendFirstRound();
        } else {
            meter = new RoundMeter(round, pages.collect() + disks.collect(), encoder::taken, this::bytes);
        }
        // Throttle only after collecting writes, because a paused guest may report all pages as dirty.
        GuestThrottle brake = slowing == null ? null : new GuestThrottle(machine, slowing);
        try (brake) {
            pages.sendDirty();
            disks.send(encoder);
            for (MemoryTransfer.Sender block : blocks) {
                if (last) {
                    block.finish();
                } else {
                    block.round();
                }
            }
            if (brake != null) {
                frames.flush(); // The queue can hold a whole round, which must not be sent without the throttle.
            }
        }
        log.sendNew(out);
        if (logTimes != null) {
            logTimes.sendNew(out.logTimes());
        }
    }

    private RoundStats stats(int number, RoundCounts counts, long bytesBefore, long beganNs, long dirty) {
        return new RoundStats(
                number,
                counts.scannedPages(),
                counts.sentPages(),
                counts.zeroPages(),
                counts.basePages(),
                counts.samePages(),
                counts.unchangedPages(),
                counts.diskBlocks(),
                bytes() - bytesBefore,
                TimeUnit.NANOSECONDS.toMicros(System.nanoTime() - beganNs),
                dirty);
    }
}
