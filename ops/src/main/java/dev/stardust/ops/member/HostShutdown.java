package dev.stardust.ops.member;

import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.registry.Change;
import dev.stardust.cluster.registry.Op;
import dev.stardust.cluster.retry.RetryPolicy;
import dev.stardust.ops.resource.Nodes;
import dev.stardust.scheduler.host.Fence;
import dev.stardust.scheduler.placement.DrainPlan;
import dev.stardust.scheduler.placement.DrainPlan.Fate;
import dev.stardust.scheduler.placement.FailoverPlan;
import dev.stardust.vm.actor.HostActor;
import dev.stardust.vm.actor.StopCause;
import dev.stardust.vm.actor.VmReply;
import dev.stardust.vm.actor.VmState;
import dev.stardust.vm.actor.VmView;
import dev.stardust.vm.catalog.DrainEntry;
import dev.stardust.vm.catalog.Kind;
import dev.stardust.vm.catalog.Picture;
import dev.stardust.vm.catalog.ShutdownEntry;
import dev.stardust.vm.catalog.VmEntry;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.concurrent.CompletionException;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.TimeUnit;
import java.util.function.Predicate;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Prepares this host for a reboot or a power-off: it lets a drain move the running VMs away, and shuts the others down. It
 * also works without a majority. Internal: not part of the supported API.
 */
public final class HostShutdown {
    private static final Logger LOG = LoggerFactory.getLogger(HostShutdown.class);

    /** The part of the time, at most half of it, that is left for the guests to shut down. */
    private static final Duration STOP_TIME = Duration.ofSeconds(75);

    private static final Duration REQUEST_TIME = Duration.ofSeconds(10);
    private static final Duration KILL_TIME = Duration.ofSeconds(5);

    private final Member member;

    /** Set once the VMs are being stopped. */
    private volatile boolean stopping;

    /** Whether the cluster state has this host's {@link ShutdownEntry}, whose deletion cancels the shutdown. */
    private volatile boolean recorded;

    HostShutdown(Member member) {
        this.member = member;
    }

    /** Whether no VM may start. */
    boolean isUnderWay() {
        return stopping && !isCancelled();
    }

    private boolean isCancelled() {
        return recorded && member.catalog().now().find(Kind.SHUTDOWNS, self()).isEmpty();
    }

    private String self() {
        return member.identity().hostId();
    }

    /** Blocks until no VM runs on this host. */
    public synchronized Nodes.Shutdown run(Duration time) {
        long endNs = System.nanoTime() + time.toNanos();
        Set<String> running = running().keySet();
        boolean wasStopping = isUnderWay();
        stopping = wasStopping;
        if (record(false) && !wasStopping) {
            RetryPolicy.POLL
                    .within(time.minus(Collections.min(List.of(STOP_TIME, time.dividedBy(2)))))
                    .await(() -> isCancelled() || !isDraining());
        }
        requireNotCancelled();
        stopping = true;
        Set<String> stopped = new TreeSet<>();
        RetryPolicy.POLL
                .within(Duration.ofNanos(Math.max(0, endNs - System.nanoTime())))
                .await(() -> isCancelled() || !askToStop(stopped));
        requireNotCancelled();
        Set<String> killed = new TreeSet<>(running().keySet());
        killed.forEach(vm -> act(vm, HostActor.Verb.STOP));
        if (!RetryPolicy.POLL.within(KILL_TIME).await(() -> running().isEmpty())) {
            throw new ClusterException(
                    ErrorCode.TIMEOUT,
                    "cannot stop VM " + String.join(", ", running().keySet()) + ": see 'stardust ps'");
        }
        boolean known = record(true);
        Picture picture = member.catalog().now();
        Predicate<String> isHere = vm -> picture.isOn(vm, self());
        return new Nodes.Shutdown(
                running.stream()
                        .filter(vm -> picture.vms().containsKey(vm) && !isHere.test(vm))
                        .toList(),
                stopped.stream()
                        .filter(vm -> isHere.test(vm) && !killed.contains(vm))
                        .toList(),
                List.copyOf(killed),
                Stream.concat(stopped.stream(), killed.stream())
                        .distinct()
                        .filter(vm -> known
                                && isHere.test(vm)
                                && FailoverPlan.losesNothing(picture.vms().get(vm))
                                && member.registry().voters().size() >= Fence.LEAST_VOTERS)
                        .toList());
    }

    private void requireNotCancelled() {
        if (isCancelled()) {
            throw new ClusterException(ErrorCode.CONFLICT, "the shutdown was cancelled with 'stardust node ready'");
        }
    }

    /** Returns whether the cluster state now has the entry. */
    private boolean record(boolean stopped) {
        if (member.lacksMajority()) {
            recorded &= !isCancelled();
            return false;
        }
        try {
            member.catalog()
                    .change("recording the shutdown of this host", picture -> {
                        if (stopped) {
                            requireNotCancelled();
                        }
                        boolean drained = picture.find(Kind.DRAINS, self()).isPresent();
                        List<Op> ops = new ArrayList<>(List.of(Kind.SHUTDOWNS.put(
                                self(),
                                new ShutdownEntry(!drained || ShutdownEntry.ownsDrain(picture, self()), stopped))));
                        if (!drained) {
                            ops.add(Kind.DRAINS.put(self(), new DrainEntry(null)));
                        }
                        return new Change<>(
                                List.of(
                                        picture.unchanged(Kind.DRAINS, self()),
                                        picture.unchanged(Kind.SHUTDOWNS, self())),
                                ops,
                                null);
                    })
                    .thenCompose(written -> member.catalog().current())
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

    /** Whether a VM is moving, or is about to. */
    private boolean isDraining() {
        Picture picture = member.catalog().now();
        DrainEntry drain = picture.find(Kind.DRAINS, self()).orElse(null);
        if (drain == null || member.isCutOff()) {
            return false;
        }
        Map<String, VmView> views = views();
        return views.values().stream().anyMatch(view -> view.in(VmState.INCOMING, VmState.OUTGOING))
                || new DrainPlan(picture, self(), drain, views, System.currentTimeMillis())
                        .vms().stream().anyMatch(step -> Set.of(Fate.MOVING, Fate.QUEUED, Fate.BUSY)
                                .contains(step.fate()));
    }

    /** Asks each VM once to shut down, and returns whether any is left. */
    private boolean askToStop(Set<String> asked) {
        Map<String, VmView> running = running();
        running.forEach((vm, view) -> {
            // A VM that is stopping already keeps its own cause.
            if (!view.in(VmState.STOPPING, VmState.INCOMING) && asked.add(vm)) {
                boolean hasAgent = member.catalog()
                        .now()
                        .find(Kind.VMS, vm)
                        .filter(entry -> entry.spec().linux() != null)
                        .isPresent();
                if (hasAgent || !view.in(VmState.RUNNING)) {
                    act(vm, HostActor.Verb.END);
                } else {
                    act(vm, HostActor.Verb.POWER_BUTTON).thenAccept(reply -> {
                        if (!reply.ok()) {
                            act(vm, HostActor.Verb.END);
                        }
                    });
                }
            }
        });
        return !running.isEmpty();
    }

    private CompletionStage<VmReply> act(String vm, HostActor.Verb verb) {
        boolean once =
                member.catalog().now().find(Kind.VMS, vm).map(VmEntry::passing).isPresent();
        StopCause cause =
                once ? new StopCause(StopCause.Kind.REQUEST, StopCause.HOST_SHUTDOWN.text()) : StopCause.HOST_SHUTDOWN;
        return member.hostDesk()
                .tell(self(), vm, REQUEST_TIME, replyTo -> new HostActor.Act(vm, verb, null, cause, replyTo));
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
        return member.hostDesk().look(self()).toCompletableFuture().join();
    }
}
