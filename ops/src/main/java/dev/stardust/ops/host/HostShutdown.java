package dev.stardust.ops.host;

import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.background.Lane;
import dev.stardust.cluster.kv.Change;
import dev.stardust.cluster.kv.Op;
import dev.stardust.cluster.kv.RaftKvStore;
import dev.stardust.cluster.membership.Hosts;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.retry.RetryPolicy;
import dev.stardust.ops.resource.Nodes;
import dev.stardust.scheduler.host.Fence;
import dev.stardust.scheduler.move.DrainPlanner;
import dev.stardust.scheduler.placement.FailoverPlan;
import dev.stardust.scheduler.placement.StandbyPlan;
import dev.stardust.vm.host.HostClient;
import dev.stardust.vm.host.VmState;
import dev.stardust.vm.host.VmView;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.DiskReplicas;
import dev.stardust.vm.state.DrainEntry;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.Mirrors;
import dev.stardust.vm.state.ShutdownEntry;
import dev.stardust.vm.state.StateCache;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.concurrent.CompletionException;
import java.util.concurrent.TimeUnit;
import java.util.function.Predicate;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Prepares this host for a reboot or a power-off: it lets a drain move the running VMs away, and shuts the others down. It
 * also works without a majority.
 */
public final class HostShutdown implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(HostShutdown.class);

    /** The part of the time, at most half of it, that is left for the guests to shut down. */
    private static final Duration STOP_TIME = Duration.ofSeconds(75);

    private static final Duration REQUEST_TIME = Duration.ofSeconds(10);
    private static final Duration KILL_TIME = Duration.ofSeconds(5);

    private static final RetryPolicy CHECKS = RetryPolicy.everyMs(200);

    /** A busy host may fail to respond. Giving up would cut its guests off. */
    private static final RetryPolicy STATUS = RetryPolicy.POLL.attempts(10);

    private final String hostId;
    private final StateCache stateCache;
    private final RaftKvStore kvStore;
    private final Liveness liveness;
    private final Hosts actors;
    private final HostClient hostClient;
    private final Lane lane = Background.shared().lane("host-shutdown");

    /** Set once the VMs are being stopped. */
    private volatile boolean stopping;

    /** Whether the cluster state has this host's {@link ShutdownEntry}, whose deletion cancels the shutdown. */
    private volatile boolean recorded;

    public HostShutdown(
            String hostId,
            StateCache stateCache,
            RaftKvStore kvStore,
            Liveness liveness,
            Hosts actors,
            HostClient hostClient) {
        this.hostId = hostId;
        this.stateCache = stateCache;
        this.kvStore = kvStore;
        this.liveness = liveness;
        this.actors = actors;
        this.hostClient = hostClient;
    }

    /** Whether no VM may start. */
    public boolean isUnderWay() {
        return stopping && !isCancelled();
    }

    private boolean isCancelled() {
        return recorded && stateCache.now().find(Kind.SHUTDOWNS, hostId).isEmpty();
    }

    /** Blocks until no VM runs on this host. */
    public synchronized Nodes.Shutdown run(Duration time) {
        long endNs = System.nanoTime() + time.toNanos();
        Set<String> running = new TreeSet<>();
        Set<String> incoming = new TreeSet<>();
        running().forEach((vm, view) -> (view.in(VmState.INCOMING) ? incoming : running).add(vm));
        if (isCancelled()) {
            stopping = false;
            recorded = false;
        }
        GuestShutdowns guests = new GuestShutdowns(hostId, stateCache, actors, hostClient);
        if (record(false) && !stopping) {
            incoming.forEach(guests::cancelMigration);
            CHECKS.within(time.minus(Collections.min(List.of(STOP_TIME, time.dividedBy(2)))))
                    .await(() -> isCancelled() || !isDraining());
        }
        requireNotCancelled();
        stopping = true;
        CHECKS.within(Duration.ofNanos(Math.max(0, endNs - System.nanoTime()))).await(() -> {
            Map<String, VmView> left = isCancelled() ? Map.of() : running();
            left.values().forEach(view -> guests.ask(view, Duration.ofNanos(endNs - System.nanoTime())));
            return left.isEmpty();
        });
        requireNotCancelled();
        Set<String> killed = running().keySet();
        killed.forEach(guests::kill);
        boolean allStopped = CHECKS.within(KILL_TIME).await(() -> running().isEmpty());
        boolean known = recordEventually();
        requireNotCancelled();
        if (!allStopped) {
            throw new ClusterException(
                    ErrorCode.TIMEOUT,
                    "cannot stop VM " + String.join(", ", running().keySet()) + ": see 'stardust ps'");
        }
        requireOtherCopies(Duration.ofNanos(Math.max(0, endNs - System.nanoTime())));
        return outcome(running, guests.asked(), killed, known);
    }

    /** Fails while another host is catching up with a disk's last good copy, so that a script does not reboot this host. */
    private void requireOtherCopies(Duration time) {
        CHECKS.within(time).await(() -> isCancelled() || lastCopies().isEmpty());
        requireNotCancelled();
        List<String> last = lastCopies();
        if (!last.isEmpty()) {
            throw new ClusterException(
                    ErrorCode.TIMEOUT,
                    "no VM runs on this host, but it has the last good copy of " + String.join(", ", last)
                            + ". Another host is catching up with it: run 'stardust node shutdown' again before you stop the node");
        }
    }

    private List<String> lastCopies() {
        ClusterState state = stateCache.now();
        return StandbyPlan.catchingUpWith(state, hostId).stream()
                .filter(name -> !liveness.isCutOff() && !Mirrors.existsWithout(state, name, hostId))
                .map(DiskReplicas::describe)
                .toList();
    }

    private Nodes.Shutdown outcome(Set<String> running, Set<String> asked, Set<String> killed, boolean known) {
        ClusterState state = stateCache.now();
        Predicate<String> moved = vm -> state.vms().containsKey(vm) && !state.isOn(vm, hostId);
        boolean failovers = known && kvStore.voters().size() >= Fence.LEAST_VOTERS;

        return new Nodes.Shutdown(
                running.stream().filter(moved).toList(),
                asked.stream()
                        .filter(vm -> !moved.test(vm) && !killed.contains(vm))
                        .toList(),
                killed.stream().filter(moved.negate()).toList(),
                Stream.concat(asked.stream(), killed.stream())
                        .distinct()
                        .sorted()
                        .filter(vm -> failovers
                                && state.isOn(vm, hostId)
                                && FailoverPlan.losesNothing(Mirrors.withMirroredMounts(
                                        state, state.vms().get(vm))))
                        .toList());
    }

    /** Records the end of the shutdown now, or when the majority returns: 'node ready' cancels only a recorded shutdown. */
    private synchronized boolean recordEventually() {
        boolean done = false;
        try {
            done = !isUnderWay() || record(running().isEmpty());
        } catch (CompletionException e) {
            LOG.warn("cannot list the VMs of this host: {}", Causes.text(e));
        }
        if (!done) {
            lane.after(RetryPolicy.STEADY.delayMs(), this::recordEventually);
        }
        return done;
    }

    private void requireNotCancelled() {
        if (isCancelled()) {
            throw new ClusterException(ErrorCode.CONFLICT, "the shutdown was cancelled with 'stardust node ready'");
        }
    }

    /** Returns whether the cluster state now has the entry. */
    private boolean record(boolean stopped) {
        if (liveness.lacksMajority()) {
            return false;
        }
        List<String> sleeping = views().values().stream()
                .filter(view -> view.in(VmState.SLEEPING))
                .map(VmView::name)
                .sorted()
                .toList();
        try {
            stateCache
                    .change("recording the shutdown of this host", state -> {
                        requireNotCancelled();
                        boolean drained = state.find(Kind.DRAINS, hostId).isPresent();
                        List<Op> ops = new ArrayList<>(List.of(Kind.SHUTDOWNS.put(
                                hostId,
                                new ShutdownEntry(
                                        !drained || ShutdownEntry.ownsDrain(state, hostId), stopped, sleeping))));
                        if (!drained) {
                            ops.add(Kind.DRAINS.put(hostId, new DrainEntry(null)));
                        }
                        return new Change<>(
                                List.of(state.unchanged(Kind.DRAINS, hostId), state.unchanged(Kind.SHUTDOWNS, hostId)),
                                ops,
                                null);
                    })
                    .thenCompose(written -> stateCache.current())
                    .toCompletableFuture()
                    .orTimeout(REQUEST_TIME.toSeconds(), TimeUnit.SECONDS)
                    .join();
            recorded = true;
            return true;
        } catch (CompletionException e) {
            LOG.warn("cannot record the shutdown of this host in the cluster state: {}", Causes.text(e));
            return false;
        }
    }

    /** Whether a VM is moving or is about to, or another host is catching up with one of the last good copies of a disk. */
    private boolean isDraining() {
        ClusterState state = stateCache.now();
        if (state.find(Kind.DRAINS, hostId).isEmpty() || liveness.isCutOff()) {
            return false;
        }
        Map<String, VmView> views = views();
        return views.values().stream().anyMatch(view -> view.in(VmState.INCOMING, VmState.OUTGOING))
                || DrainPlanner.hasMovesLeft(state, hostId, views)
                || !StandbyPlan.catchingUpWith(state, hostId).isEmpty();
    }

    /** A sleeping VM is on disk, and survives the reboot. */
    private Map<String, VmView> running() {
        Map<String, VmView> running = new TreeMap<>(views());
        running.values()
                .removeIf(view ->
                        view.in(VmState.STOPPED, VmState.ENDED, VmState.FAILED, VmState.GONE, VmState.SLEEPING));
        return running;
    }

    private Map<String, VmView> views() {
        return STATUS.call(
                CompletionException.class::isInstance,
                () -> hostClient.look(hostId).toCompletableFuture().join());
    }

    @Override
    public void close() {
        lane.shutdownNow();
    }
}
