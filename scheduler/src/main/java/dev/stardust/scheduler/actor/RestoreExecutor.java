package dev.stardust.scheduler.actor;

import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.registry.Change;
import dev.stardust.cluster.registry.Compare;
import dev.stardust.cluster.registry.Op;
import dev.stardust.cluster.retry.Retry;
import dev.stardust.cluster.retry.RetryPolicy;
import dev.stardust.scheduler.host.HostWatch;
import dev.stardust.scheduler.placement.Decision;
import dev.stardust.scheduler.placement.Demand;
import dev.stardust.scheduler.placement.FailoverPlan;
import dev.stardust.scheduler.placement.HostView;
import dev.stardust.scheduler.placement.Placer;
import dev.stardust.vm.actor.HostDesk;
import dev.stardust.vm.catalog.Catalog;
import dev.stardust.vm.catalog.DiskReplicas;
import dev.stardust.vm.catalog.Kind;
import dev.stardust.vm.catalog.Picture;
import dev.stardust.vm.catalog.Placement;
import dev.stardust.vm.catalog.RestoreEntry;
import dev.stardust.vm.catalog.RestoreEntry.Phase;
import dev.stardust.vm.catalog.VmEntry;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Consumer;
import java.util.function.Function;

/**
 * Executes a {@link RestoreEntry} on the leader. No restored VM starts until all old ones have stopped, and all disks and volumes
 * are replaced. Blocks.
 */
final class RestoreExecutor {
    private static final Duration POLL_PERIOD = Duration.ofSeconds(1);

    /** How long a living host may keep refusing. A dead host is awaited for as long as it takes. */
    private static final RetryPolicy REFUSALS =
            RetryPolicy.everyMs(POLL_PERIOD.toMillis()).withinSeconds(90);

    private final Catalog catalog;
    private final String deployment;
    private final String id;
    private final long term;
    private final Consumer<RequestProgress> progress;
    private final RestoreSteps steps;

    private RestoreExecutor(
            Catalog catalog, HostDesk hosts, String deployment, String id, Consumer<RequestProgress> progress) {
        this.catalog = catalog;
        this.deployment = deployment;
        this.id = id;
        this.progress = progress;
        term = catalog.leaderTerm().orElse(0);
        steps = new RestoreSteps(catalog, hosts, this::current);
    }

    static WishPlan.Work work(String deployment, String id) {
        return (catalog, hosts, progress) -> catalog.holding(() -> CompletableFuture.runAsync(
                new RestoreExecutor(catalog, hosts, deployment, id, progress)::run,
                Background.shared().executor("restore-" + deployment)));
    }

    /** Ends the work on this node. */
    private static final class Replaced extends RuntimeException {
        private static final long serialVersionUID = 1L;

        Replaced(RuntimeException result) {
            super(result);
        }
    }

    private void run() {
        try {
            List<String> failures = restore();
            write("finishing a restore", picture -> {
                RestoreEntry entry = picture.all(Kind.RESTORES).get(deployment);
                Op end = entry.phase() == Phase.STARTING
                        ? Kind.RESTORES.delete(deployment)
                        : Kind.RESTORES.put(deployment, entry.in(Phase.FAILED));
                return new Change<>(List.of(), List.of(end), null);
            });
            if (!failures.isEmpty()) {
                throw new ClusterException(ErrorCode.REFUSED, String.join("\n", failures));
            }
        } catch (Replaced e) {
            throw (RuntimeException) e.getCause();
        }
    }

    /** Returns the failures, for the user. */
    private List<String> restore() {
        Retry refusals = null;
        while (true) {
            Picture picture = current();
            RestoreEntry entry = picture.all(Kind.RESTORES).get(deployment);
            try {
                if (entry.phase() == Phase.STARTING) {
                    report(entry, "starting the VMs of " + deployment);
                    Optional<List<String>> failures = steps.startAll(entry);
                    if (failures.isPresent()) {
                        return failures.get();
                    }
                    enter(Phase.RESETTING, current());
                } else if (awaitsHost(picture, entry)) {
                    refusals = null;
                    pause();
                } else {
                    report(entry, "giving the VMs of " + deployment + " the disks and volumes of " + entry.snapshot());
                    steps.resetAll(picture, deployment, entry);
                    enter(Phase.STARTING, picture);
                    refusals = null;
                }
            } catch (ClusterException | CompletionException e) {
                current();
                refusals = refusals == null ? REFUSALS.start() : refusals;
                if (Causes.of(e) instanceof HostWatch.HostGone) {
                    refusals = null;
                } else if (!refusals.failed()) {
                    return List.of(
                            "cannot restore " + deployment + " from " + entry.snapshot() + ": " + Causes.text(e)
                                    + "\nIts VMs may be only partly restored. Remove the cause, and restore it again with --forget, or remove it");
                }
                report(entry, "repeating a request for a VM or volume, which failed: " + Causes.text(e));
                pause();
            }
        }
    }

    /** Moves a VM off a dead host if that is safe. Returns false if all hosts that the restore needs are alive. */
    private boolean awaitsHost(Picture picture, RestoreEntry entry) {
        for (String vm : picture.index().vmsOf(deployment)) {
            String host = picture.placed(vm).host();
            boolean killed = RestoreSteps.isKilled(picture, entry, vm);
            if (picture.living().contains(host) || (killed && !entry.vms().contains(vm))) {
                continue;
            }
            Optional<String> target = killed ? otherHost(picture, entry, vm) : Optional.empty();
            if (target.isPresent()) {
                write("moving VM " + vm, now -> relocation(picture, now, vm, target.get()));
            } else {
                report(
                        entry,
                        "waiting for " + picture.hostName(host) + ", the host of VM " + vm
                                + ". If it is lost, run 'stardust rm --force " + vm + "'");
            }
            return true;
        }
        return false;
    }

    private static Optional<String> otherHost(Picture picture, RestoreEntry entry, String name) {
        VmEntry vm = picture.vms().get(name);
        boolean movable = vm.spec().extras().folders().isEmpty()
                && vm.spec().extras().volumes().stream()
                        .allMatch(mount -> entry.volumes().containsKey(mount.name())
                                && picture.usersOf(mount.name()).size() == 1);
        return movable
                        && new Placer(HostView.of(picture))
                                        .place(Demand.of(picture, vm, vm.spec().needs())
                                                .starting(picture, vm.spec()))
                                instanceof Decision.Placed placed
                ? Optional.of(placed.hostId())
                : Optional.empty();
    }

    private static Change<Void> relocation(Picture planned, Picture now, String vm, String target) {
        Placement from = planned.placed(vm);
        if (!now.isAt(vm, from.host(), from.epoch()) || !now.hasKilled(from.host(), vm)) {
            return new Change<>(List.of(), List.of(), null);
        }
        VmEntry entry = now.vms().get(vm);
        List<Op> then = new ArrayList<>(FailoverPlan.handOver(
                now, new FailoverPlan.Step(vm, from, target, entry, "its host died during a restore")));
        then.addAll(List.of(Kind.GUARDS.delete(vm), Kind.VMS.put(vm, entry)));
        then.addAll(DiskReplicas.deleteAll(now, vm));
        return new Change<>(
                List.of(
                        now.unchanged(Kind.ALIVE, from.host()),
                        now.unchanged(Kind.VMS, vm),
                        now.unchanged(Kind.PLACEMENTS, vm)),
                then,
                null);
    }

    /** @param since the VMs must not have moved since this state */
    private void enter(Phase phase, Picture since) {
        write("continuing a restore", picture -> {
            RestoreEntry entry = picture.all(Kind.RESTORES).get(deployment);
            List<Compare> when = new ArrayList<>();
            List<Op> then = new ArrayList<>(List.of(Kind.RESTORES.put(deployment, entry.in(phase))));
            for (String vm : picture.index().vmsOf(deployment)) {
                if (!picture.placed(vm).equals(since.placements().get(vm))) {
                    return new Change<>(List.of(), List.of(), null);
                }
                when.addAll(List.of(picture.unchanged(Kind.VMS, vm), picture.unchanged(Kind.PLACEMENTS, vm)));
                then.add(Kind.GUARDS.delete(vm));
                if (entry.vms().contains(vm)) {
                    then.add(Kind.VMS.put(vm, picture.vms().get(vm).confirmed()));
                }
            }
            return new Change<>(when, then, null);
        });
    }

    private void write(String what, Function<Picture, Change<Void>> change) {
        try {
            catalog.change(what, picture -> {
                        Change<Void> own = change.apply(requireOwn(picture));
                        List<Compare> when = new ArrayList<>(own.when());
                        when.addAll(List.of(new Compare.InTerm(term), picture.unchanged(Kind.RESTORES, deployment)));
                        return new Change<Void>(when, own.then(), null);
                    })
                    .toCompletableFuture()
                    .join();
        } catch (CompletionException e) {
            throw handedOver(e);
        }
    }

    private Picture current() {
        try {
            return requireOwn(catalog.current().toCompletableFuture().join());
        } catch (CompletionException e) {
            throw handedOver(e);
        }
    }

    private static Replaced handedOver(CompletionException failure) {
        return failure.getCause() instanceof Replaced replaced
                ? replaced
                : new Replaced(new RolloutWriter.HandedOver(failure));
    }

    private Picture requireOwn(Picture picture) {
        if (catalog.leaderTerm().orElse(-1) != term) {
            throw new Replaced(new RolloutWriter.HandedOver(null));
        }
        if (picture.find(Kind.RESTORES, deployment)
                .filter(entry -> entry.id().equals(id))
                .isEmpty()) {
            throw new Replaced(new ClusterException(
                    ErrorCode.CONFLICT, "deployment " + deployment + " was removed or restored again meanwhile"));
        }
        return picture;
    }

    private void report(RestoreEntry entry, String text) {
        progress.accept(RequestProgress.soFar(0, entry.vms().size(), text));
    }

    private static void pause() {
        LockSupport.parkNanos(POLL_PERIOD.toNanos());
    }
}
