package dev.stardust.vm.storage.mirror;

import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.background.Lane;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.retry.RetryPolicy;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.DiskReplicas;
import dev.stardust.vm.state.HostEntry;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.MirrorEntry;
import dev.stardust.vm.state.MirrorEntry.Copy;
import dev.stardust.vm.state.Mirrors;
import dev.stardust.vm.storage.mirror.core.CopyPlan;
import dev.stardust.vm.storage.mirror.core.CopyRecord;
import dev.stardust.vm.storage.mirror.core.MirrorPrimary;
import dev.stardust.vm.storage.mirror.core.ScrubResult;
import dev.stardust.vm.worker.mirror.MirrorMessage;
import dev.stardust.vm.worker.mirror.MirrorMessage.Failed;
import dev.stardust.vm.worker.mirror.MirrorMessage.Fetch;
import dev.stardust.vm.worker.mirror.MirrorMessage.Opened;
import dev.stardust.vm.worker.mirror.MirrorMessage.Write;
import dev.stardust.vm.worker.mirror.RegionLayout;
import java.io.IOException;
import java.io.InterruptedIOException;
import java.nio.channels.ClosedChannelException;
import java.util.HashMap;
import java.util.HashSet;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Runs a {@link MirrorPrimary} on threads, sockets and the cluster state, for one connection to a source. Its monitor
 * guards the state machine, and is never held while anything blocks.
 */
final class PrimarySession implements MirrorPrimary.Effects {
    private static final Logger LOG = LoggerFactory.getLogger(PrimarySession.class);
    private static final long BUSY_TICK_MS = 25;
    private static final long IDLE_TICK_MS = 250;
    private static final long CLEAN_AFTER_MS = 3_000;
    private static final long CLOSE_MS = 30_000;

    private final String name;
    private final MirrorContext context;
    private final Plans plans;
    private final MirrorTraffic traffic;
    private final SourceChannel source;
    private final long sizeBytes;
    private final Runnable onEnd;
    private final Lane ticker = Background.shared().lane("mirror-tick");
    private final Lane threads = Background.shared().lane("mirror", Lane.UNLIMITED);
    private final Map<Integer, StandbyLink> links = new HashMap<>();

    /** The hosts whose loss has been logged, and which have not welcomed the primary since. */
    private final Set<String> lost = new HashSet<>();

    private volatile MirrorEntry entry;
    private MirrorPrimary core;
    private CompletableFuture<ScrubResult> scrub;
    private boolean closed;

    /**
     * @param entry the entry with which this host has just become the primary
     * @param sizeBytes the size of the disk, which a worker must confirm
     */
    PrimarySession(
            String name,
            MirrorContext context,
            Plans plans,
            MirrorTraffic traffic,
            MirrorEntry entry,
            SourceChannel source,
            long sizeBytes,
            Runnable onEnd) {
        this.name = name;
        this.context = context;
        this.plans = plans;
        this.traffic = traffic;
        this.entry = entry;
        this.source = source;
        this.sizeBytes = sizeBytes;
        this.onEnd = onEnd;
    }

    void start(String origin) {
        threads.execute(() -> {
            try {
                receiveAll(origin);
            } catch (IOException | RuntimeException e) {
                LOG.debug("the source of {} has gone: {}", DiskReplicas.describe(name), e.toString());
            } finally {
                stop();
            }
        });
    }

    /** A worker could name any manifest, and would then learn its content from the standbys' responses. */
    private void receiveAll(String origin) throws IOException {
        if (!(source.receive() instanceof Opened opened)
                || opened.sizeBytes() != sizeBytes
                || !opened.origin().equals(origin)) {
            throw new IOException("it has opened another disk");
        }
        CopyPlan plan = plans.of(context.stateCache().now(), entry);
        synchronized (this) {
            long cleanAfterMs = hasWorker() ? CLEAN_AFTER_MS : 0;
            core = new MirrorPrimary(name, entry, plan, opened, RegionLayout.STANDARD, cleanAfterMs, this);
        }
        ticker.offer(this::tickForever);
        while (true) {
            MirrorMessage message = source.receive();
            if (message instanceof Write write) {
                traffic.awaitBudget((long) write.data().length * writtenStandbys());
            }
            synchronized (this) {
                if (closed || !core.fromSource(message)) {
                    throw new ClosedChannelException();
                }
            }
            if (message instanceof Failed) {
                ticker.offer(this::recordFailure);
            }
        }
    }

    private synchronized long writtenStandbys() {
        return core.writtenStandbys();
    }

    private void recordFailure() {
        context.host()
                .report(name, "a sync of its copy on " + hostName(context.self()) + " has failed: check that disk");
        try {
            context.records().update(name, entry.primary(), CopyRecord::failed);
        } catch (IOException e) {
            LOG.warn("cannot record the failure of {}: {}", DiskReplicas.describe(name), e.getMessage());
        }
    }

    private void tickForever() {
        tick();
        ticker.after(
                isReconciled() && entry.inSyncHosts().size() >= entry.minCopies() ? IDLE_TICK_MS : BUSY_TICK_MS,
                this::tickForever);
    }

    /** Looks at the cluster state now. */
    void wake() {
        ticker.offer(this::tick);
    }

    private void tick() {
        ClusterState clusterState = context.stateCache().now();
        try {
            MirrorEntry latest = clusterState.find(Kind.MIRRORS, name).orElse(null);
            if (latest == null || !entry.primary().equals(latest.primary())) {
                stop();
                return;
            }
            context.records().update(name, entry.primary(), record -> record.leading(latest.generation()));
            CopyPlan plan = plans.of(clusterState, latest);
            synchronized (this) {
                if (!closed && core != null) {
                    entry = latest;
                    core.entryChanged(latest);
                    core.tick(plan);
                    links.forEach(
                            (link, connection) -> traffic.to(connection.host()).ifPresent(move -> core.progressOf(link)
                                    .ifPresent(progress -> move.report(name, progress))));
                }
            }
        } catch (IOException | RuntimeException e) {
            LOG.warn("cannot replicate {}: {}", DiskReplicas.describe(name), Causes.text(e));
            stop();
        }
    }

    @Override
    public long nowMs() {
        return TimeUnit.NANOSECONDS.toMillis(System.nanoTime());
    }

    @Override
    public void toSource(MirrorMessage message) {
        if (message instanceof Fetch fetch
                && traffic.isLimited(links.get(fetch.tag()).host())) {
            String host = links.get(fetch.tag()).host();
            threads.offer(() -> fetchWithinLimits(fetch, host));
        } else {
            source.send(message);
        }
    }

    /** The request waits, and not the repair, behind which the guest's writes would queue. */
    private void fetchWithinLimits(Fetch fetch, String host) {

        try {
            traffic.awaitMove(host, fetch.length());
            traffic.awaitBudget(fetch.length());
            source.send(fetch);
        } catch (InterruptedIOException e) {
            stop();
        }
    }

    @Override
    public void connect(int link, Copy standby) {
        StandbyLink connection = new StandbyLink(standby.host());
        links.put(link, connection);
        threads.offer(() -> {
            try {
                HostEntry host = context.stateCache().now().require(Kind.HOSTS, "node", standby.host());
                connection.run(context.peers(), host.address(), message -> fromStandby(link, standby.host(), message));
            } catch (IOException | RuntimeException e) {
                ended(
                        link,
                        standby.host(),
                        e instanceof ClosedChannelException ? "it does not respond" : Causes.text(e));
            }
        });
    }

    private synchronized void fromStandby(int link, String host, MirrorMessage message) {
        if (message instanceof MirrorMessage.Welcome) {
            lost.remove(host);
        }
        if (!closed) {
            core.fromStandby(link, message);
        }
    }

    private synchronized void ended(int link, String host, String why) {
        if (!closed) {
            if (entry.copyOn(host).isPresent() && lost.add(host)) {
                LOG.info("lost the standby of {} on {}: {}", DiskReplicas.describe(name), hostName(host), why);
            }
            core.disconnected(link);
        }
    }

    private String hostName(String host) {
        return context.stateCache().now().hostName(host);
    }

    @Override
    public void toStandby(int link, MirrorMessage message) {
        links.get(link).send(message);
    }

    @Override
    public void disconnect(int link) {
        links.remove(link).close();
    }

    @Override
    public void propose(MirrorEntry from, MirrorEntry next) {
        threads.offer(() -> {
            while (!threads.isShutdown() && entry.equals(from)) {
                try {
                    if (context.change(
                            "changing the copies of " + DiskReplicas.describe(name),
                            clusterState -> Mirrors.replace(clusterState, name, from, next))) {
                        report(from, next);
                    }
                    wake();
                    return;
                } catch (IOException e) {
                    LOG.debug("cannot change the copies of {} yet: {}", DiskReplicas.describe(name), e.getMessage());
                    RetryPolicy.POLL.start().pause();
                }
            }
        });
    }

    private void report(MirrorEntry from, MirrorEntry next) {
        for (Copy copy : next.copies()) {
            MirrorEntry.State before = from.copy(copy.id()).map(Copy::state).orElse(copy.state());
            if (before != copy.state() && before != MirrorEntry.State.NEW) {
                String state = copy.inSync() ? " is in sync again" : " is out of sync";
                context.host().report(name, "its copy on " + hostName(copy.host()) + state);
            }
        }
        next.stalled().stream().filter(host -> !from.stalled().contains(host)).forEach(host -> context.host()
                .report(
                        name,
                        "its flushes wait for its copy on " + hostName(host) + ": check that host's disk and network"));
        if (next.mismatch() != null && !Objects.equals(from.mismatch(), next.mismatch())) {
            context.host().report(name, next.mismatch() + ", and all are kept: see 'stardust cluster check'");
        }
    }

    @Override
    public String newCopyId() {
        return MirrorContext.newCopyId();
    }

    /** Compares the copies, or changes the pace of that. Empty while a standby is being reconciled. */
    synchronized Optional<CompletableFuture<ScrubResult>> scrub(long pauseMs) {
        if (closed || (scrub == null && !isReconciled())) {
            return Optional.empty();
        }
        scrub = scrub == null ? new CompletableFuture<>() : scrub;
        CompletableFuture<ScrubResult> result = scrub;
        core.scrub(pauseMs);
        return Optional.of(result);
    }

    @Override
    public void scrubbed(ScrubResult result) {
        scrub.complete(result);
        scrub = null;
    }

    boolean hasWorker() {
        return source instanceof SourceChannel.Worker;
    }

    /** Whether the source has opened the disk. */
    synchronized boolean isOpen() {
        return core != null && !closed;
    }

    private synchronized boolean isReconciled() {
        return core != null && core.isReconciled();
    }

    synchronized boolean isSettled() {
        return core != null && core.isSettled();
    }

    synchronized boolean isClosed() {
        return closed;
    }

    private void stop() {
        synchronized (this) {
            if (closed) {
                return;
            }
            closed = true;
            links.values().forEach(StandbyLink::close);
            if (scrub != null) {
                scrub.complete(new ScrubResult(0, 0, 0, 0, false));
            }
        }
        threads.shutdown();
        ticker.shutdown();
        source.close();
        onEnd.run();
    }

    /** Returns once the session uses neither the copy nor its record. */
    void close() {
        stop();
        source.close();
        ticker.shutdownAndWait(CLOSE_MS);
    }
}
