package dev.stardust.vm.storage.mirror;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.background.Lane;
import dev.stardust.cluster.kv.Change;
import dev.stardust.cluster.kv.Op;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.retry.Retry;
import dev.stardust.cluster.retry.RetryPolicy;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.DiskReplicas;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.MirrorEntry;
import dev.stardust.vm.state.Mirrors;
import dev.stardust.vm.state.ReplicaEntry;
import dev.stardust.vm.storage.mirror.OwnCopies.Found;
import dev.stardust.vm.storage.mirror.core.CopyRecord;
import dev.stardust.vm.storage.mirror.core.ScrubResult;
import dev.stardust.vm.worker.mirror.CopyPaths;
import dev.stardust.vm.worker.mirror.MirrorConnection;
import dev.stardust.vm.worker.mirror.MirrorMessage;
import dev.stardust.vm.worker.mirror.MirrorMessage.Hello;
import java.io.IOException;
import java.io.InterruptedIOException;
import java.nio.file.Files;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.locks.ReentrantLock;
import java.util.function.BooleanSupplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Serializes all work on one {@link MirrorRole}, and waits for it on behalf of commands. Thread-safe; methods block. */
final class HostMirror {
    private static final Logger LOG = LoggerFactory.getLogger(HostMirror.class);

    /** A wait fails once no data has arrived for this long. It may last any time while data does. */
    private static final RetryPolicy WHILE_COPYING = RetryPolicy.everyMs(20).withinSeconds(60);

    private static final long GREETING_WAIT_MS = 1_500;

    /** Changes that come together need only one step. */
    private static final long MIN_STEP_MS = 1;

    private final String name;
    private final MirrorContext context;
    private final BooleanSupplier started;
    private final MirrorRole role;
    private final ReentrantLock lock = new ReentrantLock();
    private final Lane lane = Background.shared().lane("mirror-role");
    private final AtomicBoolean woken = new AtomicBoolean();

    /** Counts the messages and chunk batches that have arrived for this host's standby copy. */
    private final AtomicLong progress = new AtomicLong();

    /** The bytes that have filled this host's latest new copy, as far as this process has seen them. */
    private final AtomicLong filledBytes = new AtomicLong();

    /** The attempt ids of the moves to this host when that copy began to fill. */
    private volatile List<String> filledFor = List.of();

    private volatile String problem;

    /** @param started whether the background work may begin */
    HostMirror(String name, MirrorContext context, BooleanSupplier started) {
        this.started = started;
        this.name = name;
        this.context = context;
        role = new MirrorRole(name, context, this::wake, progress::incrementAndGet);
    }

    private <T> T locked(RetryPolicy.Work<T, IOException> work) throws IOException {
        lock.lock();
        try {
            if (lane.isShutdown()) {
                throw new IOException("the node is stopping");
            }
            return work.run();
        } finally {
            lock.unlock();
        }
    }

    /** Reconciles in the background. Does not block. */
    void wake() {
        role.primary().ifPresent(PrimarySession::wake);
        if (started.getAsBoolean() && woken.compareAndSet(false, true)) {
            lane.after(problem == null ? MIN_STEP_MS : RetryPolicy.STEADY.delayMs(), this::step);
        }
    }

    private void step() {
        woken.set(false);
        try {
            locked(() -> reconcile(false));
            problem = null;
        } catch (IOException | RuntimeException e) {
            if (problem == null && !lane.isShutdown()) {
                LOG.warn("cannot replicate {}, will retry: {}", DiskReplicas.describe(name), Causes.text(e));
            }
            problem = Causes.text(e);
            wake();
        }
    }

    private ClusterState reconcile(boolean demanded) throws IOException {
        role.reconcile(context.stateCache().now(), demanded);
        return context.stateCache().now();
    }

    /** Whether the node reads the disk itself, which ends without a change of the cluster state. */
    boolean isRepairing() {
        return role.primary().filter(session -> !session.hasWorker()).isPresent();
    }

    boolean lacksWorker() {
        return role.writer != null && role.primary().isEmpty();
    }

    /** Whether nothing would be lost with this object. */
    boolean isUnused() {
        return role.holds.get() == 0
                && !lock.isLocked()
                && context.records().of(name).isEmpty();
    }

    /** The copy on a move's target starts to fill at the reservation, and may be complete before this call. */
    void follow(CopyTransfer transfer) {
        boolean forThisMove = filledFor.contains(transfer.attempt());
        context.stateCache()
                .now()
                .find(Kind.MIRRORS, name)
                .flatMap(entry -> entry.copyOn(context.self()))
                .filter(own -> (forThisMove || own.state() == MirrorEntry.State.NEW)
                        && context.records().find(name, own.id()).isPresent())
                .ifPresent(own -> transfer.received(filledBytes.get()));
        role.traffic.follow(transfer);
    }

    long progress() {
        return progress.get();
    }

    void usedBy(String vm) {
        role.writer = vm;
    }

    /** Counts a hold. {@link #releaseHome} must follow. Does not block. */
    void addHold() {
        role.holds.incrementAndGet();
    }

    void removeHold() {
        role.holds.decrementAndGet();
        wake();
    }

    void releaseHome() throws IOException {
        locked(() -> {
            role.releaseHome();
            return null;
        });
    }

    /** See {@link HostMirrors.Hold#acquire}. */
    boolean acquire() throws IOException {
        context.current();
        Retry retry = WHILE_COPYING.start();
        for (long seen = progress.get(); ; ) {
            ClusterState state = locked(() -> reconcile(true));
            MirrorEntry entry = state.find(Kind.MIRRORS, name).orElse(null);
            if (entry == null) {
                role.copies.disownUnknown();
                return false;
            }
            if (entry.isCurrent(Mirrors.era(state)) && locked(() -> role.isHome(entry))) {
                return true;
            }
            if (!Mirrors.owner(state, name).equals(Optional.of(context.self()))) {
                throw failure("it has moved to another host");
            }
            if (isVoid(state, entry)) {
                abandon(entry);
                continue;
            }
            requireSource(state, entry);
            seen = pause(retry, seen, "its data does not arrive from the other hosts");
        }
    }

    /**
     * Whether the data is not in the mirror. Either it has acknowledged no flush yet, and the replica in the chunk store has
     * all that counts. Or a recovery has brought back the entry of a mirror that had been deleted.
     */
    private boolean isVoid(ClusterState state, MirrorEntry entry) {
        boolean hasReplica = state.find(Kind.REPLICAS, name).isPresent();
        if (entry.isCurrent(Mirrors.era(state))) {
            return hasReplica && !entry.inSyncHosts().contains(context.self());
        }
        CopyPaths home = role.copies.home();
        return entry.foundNoCopy(Mirrors.era(state), state.living())
                && (hasReplica || (Files.exists(home.delta()) && !home.isMirrored()));
    }

    private void abandon(MirrorEntry entry) throws IOException {
        context.change(
                "ending the replication of " + DiskReplicas.describe(name),
                now -> new Change<>(
                        Mirrors.unchanged(now, name),
                        now.find(Kind.MIRRORS, name).equals(Optional.of(entry))
                                ? List.of(Kind.MIRRORS.delete(name))
                                : List.of(),
                        true));
    }

    private void requireSource(ClusterState state, MirrorEntry entry) throws IOException {
        if (!entry.isCurrent(Mirrors.era(state)) && !entry.foundNoCopy(Mirrors.era(state), state.living())) {
            return;
        }
        String reset = DiskReplicas.parse(name)
                .map(disk -> "restore the VM from a snapshot")
                .orElse("return to a snapshot with 'stardust volume reset --forget " + name + " SNAPSHOT'");
        List<String> hosts =
                entry.inSyncHosts().stream().filter(state.hosts()::containsKey).toList();
        if (hosts.isEmpty()) {
            throw failure("no host has its latest writes. To continue without them, " + reset);
        }
        if (hosts.equals(List.of(context.self()))) {
            if (locked(() -> role.copies.all().isEmpty())) {
                throw failure("the files of its last copy are missing or damaged. Put them back, or " + reset);
            }
        } else if (hosts.stream().noneMatch(state.living()::contains)) {
            List<String> names = hosts.stream().map(state::hostName).toList();
            throw failure("its latest writes are only on hosts that are down (" + String.join(", ", names)
                    + "). Start one of them, or " + reset);
        }
    }

    private long pause(Retry retry, long seen, String timeout) throws IOException {
        long now = progress.get();
        if (now != seen) {
            retry.reset();
        }
        if (!retry.pause()) {
            throw failure(timeout + (problem == null ? "" : ": " + problem) + ". See the logs of the nodes");
        }

        return now;
    }

    private IOException failure(String why) {
        return new IOException("cannot use " + DiskReplicas.describe(name) + ": " + why);
    }

    /** See {@link HostMirrors.Hold#begin}. */
    void begin(ChunkId origin) throws IOException {
        locked(() -> {
            if (origin != null && Files.notExists(role.copies.home().delta())) {
                context.files().create(role.copies.home(), origin, 0);
            }
            role.begin();
            return null;
        });
        if (context.stateCache().now().find(Kind.MIRRORS, name).isEmpty()) {
            throw failure("it has moved to another host");
        }
    }

    /** See {@link HostMirrors.Hold#forget}. */
    void forget(String replica) throws IOException {
        locked(() -> {
            boolean forgotten = context.change("ending the replication of " + DiskReplicas.describe(name), now -> {
                boolean owns = Mirrors.owner(now, name).equals(Optional.of(context.self()));
                Op other = replica == null
                        ? Kind.REPLICAS.delete(name)
                        : Kind.REPLICAS.put(name, ReplicaEntry.of(context.self(), replica));
                return new Change<>(
                        Mirrors.unchanged(now, name),
                        owns ? List.of(Kind.MIRRORS.delete(name), other) : List.of(),
                        owns);
            });
            if (forgotten) {
                role.closeSessions();
                for (CopyRecord record : context.records().of(name)) {
                    role.copies.delete(record);
                }
                role.copies.disownUnknown();
            }
            return null;
        });
    }

    /** See {@link HostMirrors.Hold#vacate}. */
    void vacate() throws IOException {
        locked(() -> {
            Optional<Found> copy = role.copies.atHome();
            if (copy.isPresent()) {
                role.closeSessions();
                role.copies.moveToStandby(copy.get());
            }
            return null;
        });
    }

    /** See {@link HostMirrors#awaitCopy}. */
    void awaitCopy(BooleanSupplier cancelled, boolean previews) throws IOException {
        Retry retry = WHILE_COPYING.start();
        for (long seen = progress.get();
                !Mirrors.survivors(context.stateCache().now(), name).contains(context.self()); ) {
            if (cancelled.getAsBoolean()) {
                throw new InterruptedIOException("the move was cancelled");
            }
            if (context.stateCache().now().full().contains(context.self())) {
                throw failure(
                        "the target host has no free space for its copy. Free space there, or choose another target host");
            }
            seen = pause(retry, seen, "its data does not arrive from its host");
        }
        if (previews) {
            locked(() -> {
                Optional<MirrorEntry.Copy> own = context.stateCache()
                        .now()
                        .find(Kind.MIRRORS, name)
                        .flatMap(entry -> entry.copyOn(context.self()));
                Optional<Found> copy =
                        role.copies.find(own.map(MirrorEntry.Copy::id).orElse(null));
                role.copies.preview(copy.filter(found -> !found.atHome())
                        .orElseThrow(() -> failure("this host has yet to release its earlier copy. Try again")));
                return null;
            });
        }
    }

    /** Whether a worker has opened the disk. */
    boolean hasWorker() {
        return role.primary()
                .filter(session -> session.hasWorker() && session.isOpen())
                .isPresent();
    }

    /** Serves a primary on the calling thread. It ends only with an exception. */
    void serve(Hello hello, MirrorConnection connection) throws IOException {
        StandbySession session = new StandbySession(connection);
        Found copy;
        try {
            if (!lock.tryLock(GREETING_WAIT_MS, TimeUnit.MILLISECONDS)) {
                throw new IOException("it is busy with its copy");
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new InterruptedIOException();
        }
        try {
            copy = locked(() -> role.accept(hello, session));
        } finally {
            lock.unlock();
        }
        if (copy.record().content() == CopyRecord.Content.BLANK) {
            filledBytes.set(0);
            filledFor = role.traffic.movesTo(context.self());
        }
        try {
            session.run(context, hello, copy.record(), copy.paths(), this::applied);
        } finally {
            wake();
        }
    }

    private void applied(MirrorMessage message) {
        if (!(message instanceof MirrorMessage.Flush)) {
            progress.incrementAndGet();
        }
        if (message instanceof MirrorMessage.Repair repair) {
            filledBytes.addAndGet(repair.data().length);
            role.traffic.to(context.self()).ifPresent(move -> move.received(repair.data().length));
        }
    }

    /** Compares the copies, if this host is their primary or becomes it within a minute. */
    Optional<ScrubResult> scrub(long pauseMs, BooleanSupplier cancelled) {
        role.scrubs.incrementAndGet();
        try {
            Retry retry = RetryPolicy.POLL.withinSeconds(60).start();
            do {
                wake();
                Optional<CompletableFuture<ScrubResult>> running =
                        role.primary().flatMap(session -> session.scrub(pauseMs));
                if (running.isPresent()) {
                    RetryPolicy.POLL.await(() -> running.get().isDone() || cancelled.getAsBoolean());
                    return Optional.ofNullable(running.get().getNow(null));
                }
            } while (!cancelled.getAsBoolean() && retry.pause());
            return Optional.empty();
        } finally {
            role.scrubs.decrementAndGet();
        }
    }

    void close() {
        lane.shutdown();
        lock.lock();
        try {
            role.closeSessions();
        } finally {
            lock.unlock();
        }
    }
}
