package dev.stardust.scheduler.job;

import dev.stardust.cluster.event.EventLog;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.registry.Change;
import dev.stardust.scheduler.deploy.StartGate;
import dev.stardust.scheduler.snapshot.ReplacedDisks;
import dev.stardust.vm.actor.HostActor;
import dev.stardust.vm.actor.HostDesk;
import dev.stardust.vm.actor.VmReply;
import dev.stardust.vm.catalog.Catalog;
import dev.stardust.vm.catalog.CloneEntry;
import dev.stardust.vm.catalog.GuardEntry;
import dev.stardust.vm.catalog.Kind;
import dev.stardust.vm.catalog.Picture;
import dev.stardust.vm.catalog.Placement;
import dev.stardust.vm.catalog.VmEntry;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Supplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Starts the scheduled jobs that are due. The leader calls {@link #tick} regularly. Thread-safe. */
public final class ScheduledJobs {
    private static final Logger LOG = LoggerFactory.getLogger(ScheduledJobs.class);
    private static final Duration START_TIMEOUT = Duration.ofMinutes(5);

    private final Catalog catalog;
    private final HostDesk hosts;
    private final EventLog events;
    private final Supplier<Instant> clock;
    private final Set<String> claiming = ConcurrentHashMap.newKeySet();

    public ScheduledJobs(Catalog catalog, HostDesk hosts, EventLog events, Supplier<Instant> clock) {
        this.catalog = catalog;
        this.hosts = hosts;
        this.events = events;
        this.clock = clock;
    }

    public void tick() {
        try {
            Picture now = catalog.now();
            now.vms().values().stream()
                    .filter(vm ->
                            vm.ruled().schedule() != null && !vm.deployment().isEmpty())
                    .map(VmEntry::deployment)
                    .distinct()
                    // A copy has the credentials of its original.
                    .filter(deployment -> !CloneEntry.isConfined(now, deployment)
                            && now.find(Kind.RESTORES, deployment).isEmpty())
                    .filter(deployment ->
                            !DueJobs.claim(now, deployment, clock.get()).then().isEmpty() && claiming.add(deployment))
                    .forEach(this::claim);
        } catch (ClusterException e) {
            LOG.warn("cannot run scheduled jobs: {}", e.getMessage());
        }
    }

    private void claim(String deployment) {
        catalog.change(
                        "claiming the scheduled jobs of " + deployment,
                        picture -> DueJobs.claim(picture, deployment, clock.get()))
                .whenComplete((due, failure) -> {
                    claiming.remove(deployment);
                    if (failure == null) {
                        due.forEach(this::run);
                    }
                });
    }

    private void run(String vm) {
        catalog.current()
                .thenCompose(picture -> start(picture, vm))
                .exceptionally(failure -> "scheduled run failed: " + Causes.text(failure))
                .thenAccept(text -> events.addForVm(vm, catalog.now().idOf(vm), text));
    }

    /** Returns the text of the event. */
    private CompletionStage<String> start(Picture picture, String vm) {
        Placement place = picture.placed(vm);
        if (picture.hasKilled(place.host(), vm)) {
            // A guard makes the failover start the job on another host.
            return catalog.change(
                    "moving the job " + vm,
                    now -> new Change<>(
                            List.of(now.unchanged(Kind.PLACEMENTS, vm)),
                            now.isAt(vm, place.host(), place.epoch())
                                    ? List.of(Kind.GUARDS.put(vm, new GuardEntry(place, false)))
                                    : List.of(),
                            "scheduled run is due: it needs another host, because its own is dead"));
        }
        VmEntry entry = picture.vms().get(vm);
        return hosts.look(place.host(), vm).thenCompose(view -> {
            if (view.isEmpty() || !StartGate.isDown(view.get()) || view.get().toRun()) {
                return CompletableFuture.completedStage("scheduled run skipped: "
                        + (view.isEmpty() ? "its host does not report it" : "the previous run has not finished"));
            }
            boolean fresh = entry.awaitsDiskReset();
            return new ReplacedDisks(catalog, hosts)
                    .save(picture, vm)
                    .thenCompose(saved -> saved.ok()
                            ? hosts.tell(
                                    place.host(),
                                    vm,
                                    START_TIMEOUT,
                                    told -> new HostActor.RunAs(vm, entry.spec(), fresh, told))
                            : CompletableFuture.completedStage(saved))
                    .thenCompose(reply -> confirmed(entry.withSavedDisks(), reply))
                    .thenApply(
                            reply -> reply.ok() ? "scheduled run started" : "scheduled run failed: " + reply.message());
        });
    }

    /** Records that the host has the settings of the last deploy. */
    private CompletionStage<VmReply> confirmed(VmEntry sent, VmReply reply) {
        String vm = sent.spec().name();
        return !sent.awaitsHost() || !(reply.ok() || reply.startWasTried())
                ? CompletableFuture.completedStage(reply)
                : catalog.change(
                        "confirming a change",
                        now -> new Change<>(
                                List.of(now.unchanged(Kind.VMS, vm)),
                                sent.equals(now.vms().get(vm))
                                        ? List.of(Kind.VMS.put(vm, sent.confirmed()))
                                        : List.of(),
                                reply));
    }
}
