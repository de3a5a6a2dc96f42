package dev.stardust.ops.workload.expiry;

import dev.stardust.cluster.kv.Change;
import dev.stardust.cluster.kv.Compare;
import dev.stardust.scheduler.snapshot.SnapshotCoordinator;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.ExpiryEntry;
import dev.stardust.vm.state.Kind;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;

/**
 * Decides which VMs, snapshots and clones of deployments have expired. Has no side effects.
 *
 * @param reachable for how long the cluster has been able to accept renewals
 */
record ExpiryPlan(ClusterState state, Instant now, Duration reachable) {
    /** Longer than the minute between two renewals of a client. */
    static final Duration GRACE = Duration.ofSeconds(90);

    List<String> clones() {
        // A restore would add the remaining VMs of a removed clone.
        if (!state.namesUnder(Kind.SETTINGS, Kind.RESTORED_BACKUP).isEmpty()) {
            return List.of();
        }
        return state.all(Kind.CLONES).keySet().stream()
                .filter(name -> hasPassed(state.all(Kind.CLONES).get(name).expires()))
                .toList();
    }

    List<String> vms() {
        return names(Kind.VMS)
                .filter(vm -> ExpiryEntry.ofVm(state, vm).filter(this::isDue).isPresent())
                .toList();
    }

    List<String> snapshots() {
        return names(Kind.SNAPSHOTS)
                .filter(name -> removeSnapshot(name).answer())
                .toList();
    }

    /** Returns the entries whose owner is gone, as after a restore of a backup that lacked the VM. */
    List<String> orphans() {
        return Stream.concat(
                        names(Kind.VMS)
                                .filter(vm -> ExpiryEntry.ofVm(state, vm).isEmpty())
                                .map(Kind.VMS::key),
                        names(Kind.SNAPSHOTS)
                                .filter(name ->
                                        ExpiryEntry.ofSnapshot(state, name).isEmpty())
                                .map(Kind.SNAPSHOTS::key))
                .toList();
    }

    /** Returns the transaction after which an expired VM cannot be renewed. Its result is empty if the VM stays. */
    Change<Optional<ExpiryEntry>> startRemoval(String vm) {
        String key = Kind.VMS.key(vm);
        Optional<ExpiryEntry> due = ExpiryEntry.ofVm(state, vm).filter(this::isDue);
        return new Change<>(
                List.of(state.unchanged(Kind.EXPIRIES, key)),
                due.stream()
                        .map(expiry -> Kind.EXPIRIES.put(key, expiry.beingRemoved()))
                        .toList(),
                due);
    }

    /** Returns the transaction that removes an expired snapshot. Its result is false if the snapshot stays. */
    Change<Boolean> removeSnapshot(String name) {
        return ExpiryEntry.ofSnapshot(state, name)
                .filter(this::isDue)
                .flatMap(expiry -> SnapshotCoordinator.removal(state, name))
                .map(removal -> {
                    List<Compare> when = new ArrayList<>(removal.when());
                    when.add(state.unchanged(Kind.EXPIRIES, Kind.SNAPSHOTS.key(name)));
                    return new Change<>(when, removal.then(), true);
                })
                .orElse(new Change<>(List.of(), List.of(), false));
    }

    Change<Void> removeOrphan(String key) {
        return new Change<>(
                List.of(state.unchanged(Kind.EXPIRIES, key)),
                orphans().contains(key) ? List.of(Kind.EXPIRIES.delete(key)) : List.of(),
                null);
    }

    private Stream<String> names(Kind<?> kind) {
        String prefix = kind.key("");
        return isRestoring()
                ? Stream.empty()
                : state.all(Kind.EXPIRIES).keySet().stream()
                        .filter(key -> key.startsWith(prefix))
                        .map(key -> key.substring(prefix.length()));
    }

    /** The restore of a whole backup adds the expiries before their VMs, and starts them again when it finishes. */
    private boolean isRestoring() {
        return state.find(Kind.SETTINGS, Kind.RESTORED_BACKUP).isPresent();
    }

    /** A client renews more often than its time to live, so it needs no longer grace than that. */
    private boolean isDue(ExpiryEntry expiry) {
        boolean couldRenew = reachable.toSeconds() >= Math.min(expiry.ttlS(), GRACE.toSeconds());
        return expiry.removing() != null || (couldRenew && hasPassed(expiry.expires()));
    }

    private boolean hasPassed(String time) {
        return time != null && Instant.parse(time).isBefore(now);
    }
}
