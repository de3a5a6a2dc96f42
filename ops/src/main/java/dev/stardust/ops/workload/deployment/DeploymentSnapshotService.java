package dev.stardust.ops.workload.deployment;

import dev.stardust.cluster.kv.Change;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.ops.api.input.Names;
import dev.stardust.ops.resource.DeploymentSnapshots;
import dev.stardust.ops.resource.DeploymentSnapshots.Schedule;
import dev.stardust.ops.resource.DeploymentSnapshots.Snapshot;
import dev.stardust.ops.resource.Named;
import dev.stardust.scheduler.actor.SchedulerClient;
import dev.stardust.scheduler.snapshot.DeploymentSnapshotter;
import dev.stardust.scheduler.snapshot.SnapshotCoordinator;
import dev.stardust.scheduler.snapshot.SnapshotDeployment;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.DeploymentSnapshot;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.SnapshotEntry;
import dev.stardust.vm.state.SnapshotSchedule;
import dev.stardust.vm.state.StateCache;
import java.util.Comparator;
import java.util.List;
import java.util.Locale;
import java.util.Objects;
import java.util.UUID;
import java.util.concurrent.CompletionStage;
import java.util.function.Supplier;

/** Takes, lists, schedules and removes the snapshots of whole deployments. */
public record DeploymentSnapshotService(
        Supplier<StateCache> stateCache, Supplier<SchedulerClient> leader, Supplier<SnapshotCoordinator> snapshots) {
    private static final int MAX_MESSAGE_LENGTH = 1_000;
    private static final int MIN_INTERVAL_S = 10;
    private static final int DEFAULT_KEEP = 7;
    private static final int MAX_KEEP = 1_000;

    public CompletionStage<Snapshot[]> list() {
        return stateCache.get().shown().thenApply(state -> state.all(Kind.DEPLOYMENT_SNAPSHOTS).keySet().stream()
                .map(name -> view(state, name))
                .sorted(Comparator.comparing(Snapshot::deployment).thenComparing(Snapshot::number))
                .toArray(Snapshot[]::new));
    }

    private static Snapshot view(ClusterState state, String name) {
        DeploymentSnapshot snapshot = DeploymentSnapshot.require(state, name);
        List<SnapshotEntry> vms = snapshot.vms().stream()
                .flatMap(member -> state.find(Kind.SNAPSHOTS, member.snapshot()).stream())
                .toList();
        return new Snapshot(
                name,
                DeploymentSnapshot.deploymentOf(name),
                Integer.parseInt(name.substring(name.indexOf('@') + 1)),
                snapshot.made(),
                snapshot.message(),
                snapshot.origin().name().toLowerCase(Locale.ROOT),
                snapshot.revision(),
                snapshot.vms().stream().map(DeploymentSnapshot.Member::vm).toList(),
                (int) vms.stream().filter(SnapshotEntry::ran).count(),
                List.copyOf(snapshot.volumes().keySet()),
                vms.stream().mapToLong(SnapshotEntry::ownBytes).sum(),
                snapshot.pausedMs(),
                snapshot.notes());
    }

    public CompletionStage<Snapshot> take(String deployment, DeploymentSnapshots.Take request) {
        if (request.message() != null && request.message().length() > MAX_MESSAGE_LENGTH) {
            throw new ClusterException(
                    ErrorCode.USAGE, "a snapshot's message can have at most " + MAX_MESSAGE_LENGTH + " characters");
        }
        return take(
                deployment,
                !Boolean.FALSE.equals(request.memory()),
                request.message(),
                DeploymentSnapshot.Origin.REQUEST,
                List.of());
    }

    CompletionStage<Snapshot> take(
            String deployment, boolean memory, String message, DeploymentSnapshot.Origin origin, List<String> volumes) {
        var request = new DeploymentSnapshotter.Request(
                UUID.randomUUID().toString(), deployment, memory, message, origin, volumes);
        return stateCache
                .get()
                .current()
                .thenApply(state -> DeploymentSnapshotter.members(state, deployment))
                .thenCompose(possible -> leader.get()
                        .decide("snapshotting " + deployment, replyTo -> new SnapshotDeployment(request, replyTo)))
                .thenCompose(decision -> leader.get()
                        .follow(
                                decision,
                                progress -> {},
                                () -> false,
                                stored ->
                                        "the leader went down during the snapshot. The VMs resume by themselves: check 'stardust deployment snapshots "
                                                + deployment + "', and try again"))
                .thenCompose(done -> stateCache.get().current())
                .thenApply(state -> DeploymentSnapshot.all(state, deployment).entrySet().stream()
                        .filter(each -> each.getValue().request().equals(request.id()))
                        .map(each -> view(state, DeploymentSnapshot.name(deployment, each.getKey())))
                        .findFirst()
                        .orElseThrow(() -> new ClusterException(
                                ErrorCode.CONFLICT,
                                "the new snapshot of " + deployment + " has been removed already")));
    }

    public CompletionStage<Named> remove(String deployment, String number, boolean force) {
        return snapshots
                .get()
                .removeWhole(deployment + "@" + Names.printable(number), force)
                .thenApply(Named::new);
    }

    public CompletionStage<Schedule> schedule(String deployment, Schedule request) {
        SnapshotSchedule schedule = new SnapshotSchedule(
                request.everyS(),
                Objects.requireNonNullElse(request.keep(), DEFAULT_KEEP),
                !Boolean.FALSE.equals(request.memory()));
        if ((schedule.everyS() != 0 && schedule.everyS() < MIN_INTERVAL_S)
                || schedule.keep() < 1
                || schedule.keep() > MAX_KEEP) {
            throw new ClusterException(
                    ErrorCode.USAGE,
                    "a snapshot schedule needs an interval of at least " + MIN_INTERVAL_S + " s, and must keep 1 to "
                            + MAX_KEEP + " snapshots");
        }
        return stateCache.get().change("scheduling the snapshots of " + deployment, state -> {
            state.require(Kind.DEPLOYMENTS, "deployment", deployment);
            return new Change<>(
                    List.of(state.unchanged(Kind.DEPLOYMENTS, deployment)),
                    List.of(
                            schedule.everyS() == 0
                                    ? Kind.SNAPSHOT_SCHEDULES.delete(deployment)
                                    : Kind.SNAPSHOT_SCHEDULES.put(deployment, schedule)),
                    new Schedule(schedule.everyS(), schedule.keep(), schedule.memory()));
        });
    }
}
