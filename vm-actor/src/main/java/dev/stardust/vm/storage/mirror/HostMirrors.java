package dev.stardust.vm.storage.mirror;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.ring.ChunkNode;
import dev.stardust.chunk.volume.lazy.LazyDisks;
import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.background.Lane;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.retry.RetryPolicy;
import dev.stardust.vm.platform.DataLayout;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.DiskReplicas;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.MirrorEntry;
import dev.stardust.vm.state.Mirrors;
import dev.stardust.vm.state.StateCache;
import dev.stardust.vm.storage.mirror.core.ScrubResult;
import dev.stardust.vm.worker.mirror.MirrorConnection;
import dev.stardust.vm.worker.mirror.MirrorMessage.Hello;
import dev.stardust.vm.worker.mirror.MirrorMessage.Refusal;
import java.io.Closeable;
import java.io.IOException;
import java.net.InetAddress;
import java.nio.channels.SocketChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.BooleanSupplier;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The mirrors that one host takes part in. Once a disk or volume has a mirror, the copies in its entry are the truth:
 * a command must {@link Hold#acquire} the data before it uses the files at home, {@link Hold#forget} the mirror before
 * it replaces the content, and {@link Hold#vacate} the home before it deletes it. Thread-safe.
 */
public final class HostMirrors implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(HostMirrors.class);
    private static final long PASS_MS = 250;

    /** Every mirror is looked at once in this many passes, which notices lost files and hosts that stay away. */
    private static final int FULL_PASS = 20;

    private static final long GREETING_MS = 15_000;

    private static final RetryPolicy WORKER_WAIT = RetryPolicy.everyMs(1).withinSeconds(10);
    private static final RetryPolicy ENTRY_WAIT = RetryPolicy.FAST.withinSeconds(1);

    private final MirrorContext context;
    private final Lane lane = Background.shared().lane("mirrors");
    private final AtomicBoolean passQueued = new AtomicBoolean();
    private final Greetings greetings = new Greetings();

    /** Guarded by this. */
    private final Map<String, HostMirror> mirrors = new HashMap<>();

    private volatile boolean started;
    private volatile boolean closed;

    // Accessed only on the lane.
    private List<Object> seen = List.of();
    private int passes;

    /** The services of a node that its mirrors use. */
    public record Node(
            String self, Path data, StateCache stateCache, ChunkNode chunks, LazyDisks arrivals, PeerPort peers) {}

    public HostMirrors(Node node, MirrorHost host, MirrorHost.Planner planner) throws IOException {
        context = new MirrorContext(
                node.self,
                node.stateCache,
                new CopyFiles(node.data, node.chunks, node.arrivals),
                new CopyRecords(DataLayout.mirrors(node.data)),
                node.peers,
                node.chunks.budget(),
                host,
                planner);
    }

    /** Starts the background work, once the host has taken over its VMs and has a current cluster state. */
    public void start() throws IOException {
        Set<String> known = context.records().ids();
        for (String id : context.files().standbyIds()) {
            if (!known.contains(id)) {
                LOG.warn(
                        "{} belongs to no replicated disk that this host knows. Delete that directory to free its space",
                        context.files().standby(id).directory());
            }
        }
        started = true;
        lane.every(0, PASS_MS, "reconciling the mirrors", () -> pass(passes++ % FULL_PASS == 0));
        context.stateCache().onChange(() -> {
            if (passQueued.compareAndSet(false, true)) {
                lane.offer(() -> pass(false));
            }
        });
    }

    private void pass(boolean full) {
        passQueued.set(false);
        ClusterState state = context.stateCache().now();
        // The tables are persistent, so an unchanged one is the same object.
        List<Object> tables = Stream.of(
                        Kind.MIRRORS,
                        Kind.VOLUMES,
                        Kind.ALIVE,
                        Kind.PLACEMENTS,
                        Kind.BOOKINGS,
                        Kind.DRAINS,
                        Kind.STALE_DISKS)
                .<Object>map(state::all)
                .toList();
        if (full || !tables.equals(seen)) {
            seen = tables;
            Set<String> names = new HashSet<>(context.records().mirrors());
            state.all(Kind.MIRRORS).forEach((name, entry) -> {
                if (entry.copyOn(context.self()).isPresent() || !entry.isCurrent(Mirrors.era(state))) {
                    names.add(name);
                }
            });
            state.index().volumesOn(context.self()).stream()
                    .filter(name -> MirrorRole.awaitsMirror(state, name, context.self()))
                    .forEach(names::add);
            retain(state, names);
            names.forEach(name -> mirror(name).wake());
        }
        all().stream().filter(HostMirror::isRepairing).forEach(HostMirror::wake);
    }

    /** A mirror of a disk that is in use here remembers its VM, so it stays. */
    private synchronized void retain(ClusterState state, Set<String> names) {
        mirrors.entrySet().removeIf(mirror -> {
            boolean unused = !names.contains(mirror.getKey())
                    && mirror.getValue().isUnused()
                    && Mirrors.owner(state, mirror.getKey()).isEmpty();
            if (unused) {
                mirror.getValue().close();
            }
            return unused;
        });
    }

    private synchronized HostMirror mirror(String name) {
        HostMirror mirror = mirrors.computeIfAbsent(name, key -> new HostMirror(key, context, () -> started));
        if (closed) {
            mirror.close();
        }
        return mirror;
    }

    private synchronized List<HostMirror> all() {
        return List.copyOf(mirrors.values());
    }

    /** Looks for the workers that have just opened a mirror. Does not block. */
    public void wake() {
        all().stream().filter(HostMirror::lacksWorker).forEach(HostMirror::wake);
    }

    /** Notes which VM of this host writes to a volume. Does not block. */
    public void usedBy(String name, String vm) {
        mirror(name).usedBy(vm);
    }

    /** Returns a number that grows while data arrives for this host's copy. A flush does not count. */
    public synchronized long progress(String name) {
        return mirrors.containsKey(name) ? mirrors.get(name).progress() : 0;
    }

    /** Whether the files at home are those of a mirror. Blocks. */
    public boolean isMirrored(String name) {
        return context.files().home(name).isMirrored();
    }

    /** Whether a name has a mirror, or this host has a copy of one. */
    public boolean knows(String name) {
        return context.stateCache().now().find(Kind.MIRRORS, name).isPresent()
                || !context.records().of(name).isEmpty();
    }

    /** Whether a disk or volume is wanted on this host. */
    public boolean owns(String name) {
        return Mirrors.owner(context.stateCache().now(), name).equals(Optional.of(context.self()));
    }

    /** Whether a mirror is wanted on this host, which has no copy in sync at its home. */
    public boolean isAwayFromHome(String name) {
        Optional<MirrorEntry> entry = context.stateCache().now().find(Kind.MIRRORS, name);
        return entry.isPresent()
                && owns(name)
                && (!entry.get().inSyncHosts().contains(context.self())
                        || Files.notExists(context.files().home(name).dirtyRegions()));
    }

    /** Whether no VM uses a volume. */
    public boolean isUnused(String volume) {
        return context.stateCache().now().usersOf(volume).isEmpty();
    }

    /** Whether this host has a volume only for its readers, while another host owns it. */
    public boolean isReadOnlyCopy(String name) {
        return context.stateCache()
                .now()
                .find(Kind.VOLUMES, name)
                .filter(volume -> context.self().equals(volume.copyOn()))
                .isPresent();
    }

    /** Makes {@link #knows} reliable for a disk that another host may have written. Blocks. */
    public void catchUpIf(boolean replicated) throws IOException {
        if (replicated) {
            context.current();
        }
    }

    /** Returns the mirrors of a VM's own disks that {@link #knows} reports. */
    public List<String> disksOf(String vm) {
        String prefix = DiskReplicas.prefixOf(vm);
        return Stream.concat(
                        context.stateCache().now().namesUnder(Kind.MIRRORS, prefix).stream(),
                        context.records().mirrors().stream().filter(name -> name.startsWith(prefix)))
                .distinct()
                .toList();
    }

    /** Takes the files at home from the background work until the hold is closed. Holds do not exclude each other. Blocks. */
    public Hold hold(String name) throws IOException {
        Hold hold;
        synchronized (this) {
            hold = new Hold(mirror(name));
        }
        try {
            hold.mirror.releaseHome();
        } catch (IOException e) {
            hold.close();
            throw e;
        }
        return hold;
    }

    /** The right to use the files of a disk or volume at home. Its methods block. */
    public static final class Hold implements AutoCloseable {
        private final HostMirror mirror;
        private final AtomicBoolean closed = new AtomicBoolean();

        private Hold(HostMirror mirror) {
            this.mirror = mirror;
            mirror.addHold();
        }

        /**
         * Makes this host the primary, with the data at home. Waits for a copy if this host has none in sync.
         *
         * @return false if there is no mirror
         */
        public boolean acquire() throws IOException {
            return mirror.acquire();
        }

        /**
         * Makes the disk at home the first copy of a mirror.
         *
         * @param origin the manifest of a disk that has no files yet; null if it has
         */
        public void begin(ChunkId origin) throws IOException {
            mirror.begin(origin);
        }

        /**
         * Deletes the mirror if its disk is wanted on this host. The files at home stay as an ordinary disk.
         *
         * @param replica a manifest that protects the data until there is a new mirror, or null
         */
        public void forget(String replica) throws IOException {
            mirror.forget(replica);
        }

        /** Keeps the copy at home as a standby copy. */
        public void vacate() throws IOException {
            mirror.vacate();
        }

        @Override
        public void close() {
            if (closed.compareAndSet(false, true)) {
                mirror.removeHold();
            }
        }
    }

    /** Applies a move's limit to the mirrors among these names, and lets it count their progress. Does not block. */
    public void follow(List<String> names, CopyTransfer transfer) {
        names.stream().filter(this::knows).forEach(name -> mirror(name).follow(transfer));
    }

    /**
     * Waits until this host has an in-sync copy of a disk that is moving here. Fails if the move is cancelled. Blocks.
     *
     * @param previews whether a worker will open the disk before the move commits
     */
    public void awaitCopy(String name, boolean previews) throws IOException {
        awaitCopy(name, previews, () -> false);
    }

    /** Like {@link #awaitCopy(String, boolean)}, for a move that is cancelled before the cluster state shows it. */
    public void awaitCopy(String name, boolean previews, BooleanSupplier cancelled) throws IOException {
        mirror(name)
                .awaitCopy(
                        () -> cancelled.getAsBoolean()
                                || !Mirrors.targets(context.stateCache().now(), name)
                                        .contains(context.self()),
                        previews);
    }

    /** Gives the worker of a guest that has migrated here its disks. The background work continues after a timeout. Blocks. */
    public void awaitWorkers(List<String> names) throws IOException {
        if (!names.isEmpty()) {
            context.current();
            List<HostMirror> arriving = names.stream().map(this::mirror).toList();
            arriving.forEach(HostMirror::wake);
            WORKER_WAIT.await(() -> arriving.stream().allMatch(HostMirror::hasWorker));
        }
    }

    /**
     * Serves a connection of another host's primary, on a thread of its own.
     *
     * @param owner closes the socket
     * @param mode the byte after {@link PeerPort#MAGIC}
     */
    public void accept(SocketChannel socket, Closeable owner, byte mode) throws IOException {
        InetAddress peer = socket.socket().getInetAddress();
        if (!started || closed || !greetings.begin(peer)) {
            owner.close();
            return;
        }
        Background.shared().run("mirror-standby", () -> {
            try (owner) {
                serve(socket, owner, mode, peer);
            } catch (IOException | RuntimeException e) {
                LOG.debug("a connection of a primary has ended: {}", e.toString());
            }
        });
    }

    private void serve(SocketChannel socket, Closeable owner, byte mode, InetAddress peer) throws IOException {
        AtomicBoolean greeted = new AtomicBoolean();
        lane.after(GREETING_MS, () -> {
            if (!greeted.get()) {
                hangUp(owner);
            }
        });
        MirrorConnection connection = null;
        try {
            Hello hello;
            try {
                connection = new MirrorConnection(context.peers().accept(socket, owner, mode));
                if (!(connection.receive() instanceof Hello first) || !ENTRY_WAIT.await(() -> isListed(first))) {
                    throw new IOException("it does not know this copy");
                }
                hello = first;
            } finally {
                greeted.set(true);
                greetings.end(peer);
            }
            mirror(hello.mirror()).serve(hello, connection);
        } catch (IOException | RuntimeException e) {
            if (connection != null) {
                connection.sendNow(new Refusal(Causes.text(e)));
            }
            throw e;
        } finally {
            if (connection != null) {
                connection.close();
            }
        }
    }

    private static void hangUp(Closeable connection) {
        try {
            connection.close();
        } catch (IOException e) {
            LOG.debug("cannot close a slow connection: {}", e.toString());
        }
    }

    /** The names become paths, so the cluster state must have them. In a cluster without TLS, the id is the only secret. */
    private boolean isListed(Hello hello) {
        ClusterState state = context.stateCache().now();
        return MirrorEntry.eraOf(hello.generation()) == Mirrors.era(state)
                && state.find(Kind.MIRRORS, hello.mirror())
                        .flatMap(entry -> entry.copyOn(context.self()))
                        .filter(copy -> copy.id().equals(hello.copy()))
                        .isPresent();
    }

    /**
     * Compares the copies of each mirror that has standbys and whose primary this host is. Blocks.
     *
     * @param pauseMs the least time for each region
     * @return the result by mirror; empty for one whose comparison could not start
     */
    public Map<String, Optional<ScrubResult>> scrub(long pauseMs, BooleanSupplier cancelled) {
        Map<String, Optional<ScrubResult>> results = new TreeMap<>();
        for (String name : new ArrayList<>(context.records().mirrors())) {
            ClusterState state = context.stateCache().now();
            boolean leads = Mirrors.survivors(state, name).size() > 1
                    && state.all(Kind.MIRRORS)
                            .get(name)
                            .shouldLead(
                                    context.self(), Mirrors.owner(state, name).orElse(""), state.living());
            if (leads && !cancelled.getAsBoolean()) {
                results.put(name, mirror(name).scrub(pauseMs, () -> closed || cancelled.getAsBoolean()));
            }
        }
        return results;
    }

    @Override
    public void close() {
        closed = true;
        lane.shutdownNow();
        all().forEach(HostMirror::close);
    }
}
