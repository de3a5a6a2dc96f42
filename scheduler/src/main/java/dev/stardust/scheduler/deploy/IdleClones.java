package dev.stardust.scheduler.deploy;

import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.vm.host.HostActor;
import dev.stardust.vm.host.HostClient;
import dev.stardust.vm.host.NetworkRequest;
import dev.stardust.vm.host.ReasonCode;
import dev.stardust.vm.host.StopCause;
import dev.stardust.vm.host.VmReply;
import dev.stardust.vm.host.VmState;
import dev.stardust.vm.host.VmView;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.StateCache;
import java.time.Duration;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import java.util.function.Predicate;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Puts the VMs of an idle clone to sleep together, and wakes them all once a request has woken one. Only traffic from outside the
 * clone counts as use. Runs on the leader. Thread-safe.
 */
public final class IdleClones {
    private static final Logger LOG = LoggerFactory.getLogger(IdleClones.class);
    private static final Duration COUNT_TIMEOUT = Duration.ofSeconds(5);
    private static final Duration ACT_TIMEOUT = Duration.ofMinutes(10);

    private record Use(long packets, long sinceNs) {}

    private final StateCache stateCache;
    private final HostClient hosts;
    private final Set<String> busy = ConcurrentHashMap.newKeySet();
    private final Map<String, Use> uses = new ConcurrentHashMap<>();

    public IdleClones(StateCache stateCache, HostClient hosts) {
        this.stateCache = stateCache;
        this.hosts = hosts;
    }

    /** Checks each clone, unless {@code locked} says that another request is working on one of its VMs. */
    public void tick(Predicate<String> locked) {
        ClusterState state = stateCache.now();
        uses.keySet().retainAll(state.all(Kind.CLONES).keySet());
        state.all(Kind.CLONES).forEach((deployment, entry) -> {
            Collection<String> vms = state.index().vmsOf(deployment);
            if (vms.stream().anyMatch(vm -> locked.test(vm) || state.goingTo(vm).isPresent())) {
                uses.remove(deployment);
            } else if (entry.idleS() != null && busy.add(deployment)) {
                Background.shared().run("idle-" + deployment, () -> {
                    try {
                        check(state, deployment, entry.idleS());
                    } catch (CompletionException | ClusterException e) {
                        uses.remove(deployment);
                        LOG.debug("cannot check whether {} is idle: {}", deployment, Causes.text(e));
                    } finally {
                        busy.remove(deployment);
                    }
                });
            }
        });
    }

    private void check(ClusterState state, String deployment, int idleS) {
        List<VmView> vms = each(
                        state.index().vmsOf(deployment),
                        vm -> hosts.look(state.placed(vm).host(), vm))
                .stream()
                .flatMap(Optional::stream)
                .filter(vm -> !StartGate.isDown(vm))
                .toList();
        List<String> running = names(vms, vm -> vm.in(VmState.RUNNING));
        List<String> sleeping = names(vms, vm -> vm.in(VmState.SLEEPING));
        // An earlier leader may have died between the pause and the sleep.
        List<String> paused = names(vms, vm -> vm.in(VmState.PAUSED) && vm.reasonCode() == ReasonCode.IDLE_CLONE);
        if (running.size() < vms.size() || running.isEmpty()) {
            uses.remove(deployment);
            act(state, paused, HostActor.Verb.UNPAUSE);
            act(state, running.isEmpty() && paused.isEmpty() ? List.of() : sleeping, HostActor.Verb.WAKE);
            return;
        }
        long packets = each(running, vm -> outsidePackets(state, vm)).stream()
                .mapToLong(Long::longValue)
                .sum();
        Use use = uses.merge(
                deployment, new Use(packets, System.nanoTime()), (last, now) -> last.packets() == packets ? last : now);
        if (System.nanoTime() - use.sinceNs() >= TimeUnit.SECONDS.toNanos(idleS)) {
            uses.remove(deployment);
            // A VM that still ran would wake the others with its packets. A VM with an open session refuses.
            if (act(state, running, HostActor.Verb.PAUSE)) {
                act(state, running, HostActor.Verb.SLEEP);
            } else {
                act(state, running, HostActor.Verb.UNPAUSE);
            }
        }
    }

    private static List<String> names(List<VmView> vms, Predicate<VmView> selected) {
        return vms.stream().filter(selected).map(VmView::name).toList();
    }

    private CompletionStage<Long> outsidePackets(ClusterState state, String vm) {
        return hosts.<NetworkRequest.Response>ask(
                        state.placed(vm).host(),
                        COUNT_TIMEOUT,
                        "counting the requests to " + vm,
                        replyTo -> new NetworkRequest(NetworkRequest.Verb.COUNT_REQUESTS, vm, 0, replyTo))
                .thenApply(response -> {
                    if (!response.problems().isEmpty()) {
                        throw new ClusterException(
                                ErrorCode.REFUSED, response.problems().get(0));
                    }
                    return response.outsidePackets();
                });
    }

    private boolean act(ClusterState state, List<String> vms, HostActor.Verb verb) {
        return each(
                        vms,
                        vm -> hosts.tell(
                                state.placed(vm).host(),
                                vm,
                                ACT_TIMEOUT,
                                replyTo ->
                                        new HostActor.LifecycleRequest(vm, verb, null, StopCause.IDLE_CLONE, replyTo)))
                .stream()
                .allMatch(VmReply::ok);
    }

    private static <T> List<T> each(Collection<String> vms, Function<String, CompletionStage<T>> request) {
        return vms.stream().map(request).map(CompletionStage::toCompletableFuture).toList().stream()
                .map(CompletableFuture::join)
                .toList();
    }
}
