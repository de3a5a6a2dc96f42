package dev.stardust.scheduler.deploy;

import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.vm.actor.HostActor;
import dev.stardust.vm.actor.HostDesk;
import dev.stardust.vm.actor.NetworkRequest;
import dev.stardust.vm.actor.ReasonCode;
import dev.stardust.vm.actor.StopCause;
import dev.stardust.vm.actor.VmReply;
import dev.stardust.vm.actor.VmState;
import dev.stardust.vm.actor.VmView;
import dev.stardust.vm.catalog.Catalog;
import dev.stardust.vm.catalog.Kind;
import dev.stardust.vm.catalog.Picture;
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

    private final Catalog catalog;
    private final HostDesk hosts;
    private final Set<String> busy = ConcurrentHashMap.newKeySet();
    private final Map<String, Use> uses = new ConcurrentHashMap<>();

    public IdleClones(Catalog catalog, HostDesk hosts) {
        this.catalog = catalog;
        this.hosts = hosts;
    }

    /** Checks each clone, unless {@code locked} says that another request is working on one of its VMs. */
    public void tick(Predicate<String> locked) {
        Picture picture = catalog.now();
        uses.keySet().retainAll(picture.all(Kind.CLONES).keySet());
        picture.all(Kind.CLONES).forEach((deployment, entry) -> {
            Collection<String> vms = picture.index().vmsOf(deployment);
            if (vms.stream()
                    .anyMatch(vm -> locked.test(vm) || picture.goingTo(vm).isPresent())) {
                uses.remove(deployment);
            } else if (entry.idleS() != null && busy.add(deployment)) {
                Background.shared().run("idle-" + deployment, () -> {
                    try {
                        check(picture, deployment, entry.idleS());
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

    private void check(Picture picture, String deployment, int idleS) {
        List<VmView> vms =
                each(
                                picture.index().vmsOf(deployment),
                                vm -> hosts.look(picture.placed(vm).host(), vm))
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
            act(picture, paused, HostActor.Verb.UNPAUSE);
            act(picture, running.isEmpty() && paused.isEmpty() ? List.of() : sleeping, HostActor.Verb.WAKE);
            return;
        }
        long packets = each(running, vm -> outsidePackets(picture, vm)).stream()
                .mapToLong(Long::longValue)
                .sum();
        Use use = uses.merge(
                deployment, new Use(packets, System.nanoTime()), (last, now) -> last.packets() == packets ? last : now);
        if (System.nanoTime() - use.sinceNs() >= TimeUnit.SECONDS.toNanos(idleS)) {
            uses.remove(deployment);
            // A VM that still ran would wake the others with its packets. A VM with an open session refuses.
            if (act(picture, running, HostActor.Verb.PAUSE)) {
                act(picture, running, HostActor.Verb.SLEEP);
            } else {
                act(picture, running, HostActor.Verb.UNPAUSE);
            }
        }
    }

    private static List<String> names(List<VmView> vms, Predicate<VmView> selected) {
        return vms.stream().filter(selected).map(VmView::name).toList();
    }

    private CompletionStage<Long> outsidePackets(Picture picture, String vm) {
        return hosts.<NetworkRequest.Response>ask(
                        picture.placed(vm).host(),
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

    private boolean act(Picture picture, List<String> vms, HostActor.Verb verb) {
        return each(
                        vms,
                        vm -> hosts.tell(
                                picture.placed(vm).host(),
                                vm,
                                ACT_TIMEOUT,
                                replyTo -> new HostActor.Act(vm, verb, null, StopCause.IDLE_CLONE, replyTo)))
                .stream()
                .allMatch(VmReply::ok);
    }

    private static <T> List<T> each(Collection<String> vms, Function<String, CompletionStage<T>> request) {
        return vms.stream().map(request).map(CompletionStage::toCompletableFuture).toList().stream()
                .map(CompletableFuture::join)
                .toList();
    }
}
