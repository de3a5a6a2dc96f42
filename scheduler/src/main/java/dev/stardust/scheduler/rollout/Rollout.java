package dev.stardust.scheduler.rollout;

import dev.stardust.cluster.kv.Change;
import dev.stardust.cluster.kv.Compare;
import dev.stardust.cluster.kv.Op;
import dev.stardust.scheduler.deploy.VmRemoval;
import dev.stardust.scheduler.request.CompressedVmList;
import dev.stardust.scheduler.request.VmChange;
import dev.stardust.scheduler.rollout.DeploymentPlan.Step;
import dev.stardust.vm.spec.Startup;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.DeploymentStatus;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.Placement;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.Revision;
import dev.stardust.vm.state.RevisionLog;
import dev.stardust.vm.state.RevisionLog.Outcome;
import dev.stardust.vm.state.RolloutEntry;
import dev.stardust.vm.state.RolloutEntry.Stage;
import dev.stardust.vm.state.RolloutEntry.State;
import dev.stardust.vm.state.SpecChange;
import dev.stardust.vm.state.VmEntry;
import dev.stardust.vm.state.VmRevision;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;

/**
 * Builds the cluster state transactions of a deploy after it was planned. A stored rollout records each step before a
 * host acts on it, so the next leader can continue it or roll it back. Has no side effects: {@link RolloutExecutor} commits
 * the transactions.
 */
public final class Rollout {
    /** The number of revisions that a deployment keeps. */
    private static final int REVISIONS = 10;

    /** The most VMs and bytes that fit in one transaction, with a margin for the rollout's own entry. */
    private static final int MAX_STEPS = 2_000;

    /** A transaction has at most 4,096 operations: up to 30 of {@link VmRemoval} for each of these VMs, and one for each stored step. */
    private static final int UNDO_VMS = 64;

    private static final int MAX_BYTES = 950_000;

    /** The bytes of a VM's keys and conditions in a transaction. */
    private static final int STEP_BYTES = 200;

    private final String deployment;
    private final RolloutEntry entry;
    private final List<Step> steps;
    private final boolean stored;

    /** Whether the commands of new VMs wait for a release. Such a rollout is never stored. */
    private final boolean held;

    /** Whether any VM has a rolling update. */
    private final boolean rolling;

    /** Whether one transaction cannot write all VMs. */
    private final boolean large;

    /** The stage that each VM reached under an earlier leader; null unless the rollout is resumed. */
    private final Map<String, Stage> found;

    /** The position of each VM in a {@link LargeRollout}; null for any other rollout. */
    private final Map<String, Integer> positions;

    /** The new VMs that an undo does not delete. */
    private final Set<String> kept = ConcurrentHashMap.newKeySet();

    /** @param storable false for a single VM */
    Rollout(
            String deployment,
            RolloutEntry entry,
            List<Step> steps,
            boolean storable,
            boolean held,
            ClusterState state) {
        long bytes = steps.stream()
                .mapToLong(step -> Kind.VMS.write(step.entry()).length() + STEP_BYTES)
                .sum();
        boolean batched = storable
                && (steps.size() > MAX_STEPS / 4
                        || bytes > MAX_BYTES / 2
                        || !DeploymentStatus.stepKeys(state, deployment).isEmpty());
        this.deployment = deployment;
        this.entry = batched ? entry.large(true) : entry;
        this.steps = List.copyOf(steps);
        this.large = batched || steps.size() > MAX_STEPS || bytes > MAX_BYTES;
        this.stored = storable && (batched || !large);
        this.rolling = updates().rollsAny(steps);
        this.found = null;
        this.held = held;
        this.positions = batched
                ? IntStream.range(0, steps.size())
                        .boxed()
                        .collect(Collectors.toMap(i -> steps.get(i).vm(), i -> i))
                : null;
    }

    private Rollout(
            String deployment,
            RolloutEntry entry,
            List<Step> steps,
            Map<String, Stage> found,
            Map<String, Integer> positions) {
        this.deployment = deployment;
        this.entry = entry;
        this.steps = List.copyOf(steps);
        this.large = positions != null;
        this.stored = true;
        this.rolling = updates().rollsAny(steps);
        this.found = found;
        this.held = false;
        this.positions = positions;
    }

    /**
     * Reads a rollout that an earlier leader left unfinished. Only a rolling update stores the previous entries, so any
     * other rollout cannot be rolled back.
     */
    static Rollout resumed(ClusterState state, String deployment, RolloutEntry entry) {
        List<Step> steps = new ArrayList<>();
        Map<String, Stage> found = new HashMap<>();
        List<LargeRollout.Listed> listed = entry.changes() == null ? LargeRollout.changes(state, deployment) : null;
        for (VmChange change : listed == null
                ? CompressedVmList.changes(entry.changes())
                : listed.stream().map(LargeRollout.Listed::change).toList()) {
            VmEntry now = state.vms().get(change.vm());
            Placement place = state.placements().get(change.vm());
            if (now == null || place == null || !now.deployment().equals(deployment)) {
                continue;
            }
            RolloutEntry.Step step = state.find(Kind.ROLLOUT_STEPS, deployment + "/" + change.vm())
                    .orElse(null);
            if (step != null && (step.other() != null || step.stage() == Stage.HEALTHY)) {
                found.put(change.vm(), step.stage());
            }
            if (step != null && step.other() != null) {
                steps.add(
                        step.stage() == Stage.WAITING
                                ? new Step(change, step.other(), now, place)
                                : new Step(change, now, step.other(), place));
            } else if (change.kind() != VmChange.Kind.NEW) {
                steps.add(new Step(change, now, now, place));
            } else if (entry.stepwise()) {
                steps.add(new Step(change, now, null, place));
            } else {
                steps.add(new Step(VmChange.of(change.vm(), change.host(), VmChange.Kind.SAME), now, now, place));
            }
        }
        return new Rollout(
                deployment,
                entry,
                steps,
                found,
                listed == null
                        ? null
                        : listed.stream()
                                .collect(Collectors.toMap(each -> each.change().vm(), LargeRollout.Listed::position)));
    }

    boolean isHeld() {
        return held;
    }

    String deployment() {
        return deployment;
    }

    List<Step> steps() {
        return steps;
    }

    UpdateRules updates() {
        return new UpdateRules(entry.update(), entry.ordered() == RolloutEntry.Order.WITHOUT_JOBS);
    }

    /** Whether the VMs follow their dependencies. */
    boolean isOrdered() {
        return entry.ordered() != null;
    }

    /** Whether a job only gets its entry, and does not run. */
    boolean skips(Step step) {
        return entry.ordered() == RolloutEntry.Order.WITHOUT_JOBS
                && step.has(Startup.Role.JOB)
                && step.before() != null;
    }

    /** Returns a test for the names of the VMs in the revision that a rollback restores. */
    Predicate<String> previousVms(ClusterState now) {
        Revision previous = Revision.all(now, deployment).get(entry.previous());
        return previous == null ? vm -> true : previous.vmNames();
    }

    /** Whether the deployment had no revision before. */
    boolean isFirst() {
        return entry.previous() == 0;
    }

    /** Exempts a new VM from an undo, so that its log stays. */
    void keep(Step step) {
        kept.add(step.vm());
    }

    private List<Step> added() {
        return steps.stream()
                .filter(step -> step.before() == null && !kept.contains(step.vm()))
                .toList();
    }

    boolean isStored() {
        return stored;
    }

    boolean isLarge() {
        return large;
    }

    /** Whether this is a {@link LargeRollout}. */
    boolean isBatched() {
        return positions != null;
    }

    boolean isResumed() {
        return found != null;
    }

    /** Returns why an earlier leader started to roll back, if it did. */
    Optional<String> failure() {
        return Optional.ofNullable(entry.failure());
    }

    /** Whether an earlier leader may have sent this change to the VM's host. */
    boolean wasReached(Step step) {
        return isResumed() && step.change().kind() == VmChange.Kind.RESTART && found.get(step.vm()) != Stage.WAITING;
    }

    /** Whether an earlier leader saw the VM healthy. */
    boolean wasHealthy(Step step) {
        return isResumed() && found.get(step.vm()) == Stage.HEALTHY;
    }

    /** Whether the cluster state no longer holds this rollout, because its deployment was removed or a newer deploy has replaced it. */
    boolean isCancelled(ClusterState now) {
        return stored
                && now.find(Kind.ROLLOUTS, deployment)
                        .filter(there -> there.id().equals(entry.id()))
                        .isEmpty();
    }

    /** Whether the deployment has been removed, or has another revision. */
    boolean isObsolete(ClusterState now) {
        NavigableMap<Integer, Revision> history = Revision.all(now, deployment);
        return history.isEmpty() || history.lastKey() != entry.revision();
    }

    /** Whether the VM's entry is written by {@link #applyEntry} and not with the plan. An update may halt before it reaches the VM. */
    boolean isDeferred(Step step) {
        VmChange.Kind kind = step.change().kind();
        if (kind == VmChange.Kind.RESTART) {
            return entry.stepwise();
        }
        return !isBatched()
                && (large || (stored && rolling && kind == VmChange.Kind.SAME && !reroutes(step)))
                && step.rewrites();
    }

    /** Such entries are written together with the plan, so that a route that moves between VMs never lacks one. */
    private static boolean reroutes(Step step) {
        return step.change().kind() == VmChange.Kind.SAME
                && !step.before().ruled().http().equals(step.entry().ruled().http());
    }

    /** Returns the operations that store this rollout with its plan. */
    List<Op> begin(ClusterState now) {
        List<Op> ops = new ArrayList<>();
        if (isBatched()) {
            ops.add(Kind.ROLLOUTS.put(deployment, entry.large(false)));
        } else if (stored) {
            ops.add(Kind.ROLLOUTS.put(deployment, entry));
            steps.stream().filter(this::isDeferred).forEach(step -> ops.add(record(step, Stage.WAITING, step.entry())));
            steps.stream()
                    .filter(step -> rolling && reroutes(step))
                    .forEach(step -> ops.add(record(step, Stage.WRITTEN, step.before())));
        } else if (now.find(Kind.ROLLOUTS, deployment).isPresent()) {
            ops.addAll(finish(now).then());
        }
        return ops;
    }

    /** Returns the steps that a {@link LargeRollout} begins with. */
    Stream<Op> allRecords() {
        return steps.stream()
                .map(step -> step.before() == null || step.rewrites() || isDeferred(step)
                        ? record(step, Stage.WAITING, step.entry())
                        : record(step, Stage.WRITTEN, null));
    }

    private Op record(Step step, Stage stage, VmEntry other) {
        return isBatched()
                ? LargeRollout.record(deployment, positions.get(step.vm()), step.change(), stage, other)
                : Kind.ROLLOUT_STEPS.put(deployment + "/" + step.vm(), new RolloutEntry.Step(stage, other));
    }

    /** Writes a deferred VM's new entry, unless an earlier leader has written it. */
    Change<Void> applyEntry(ClusterState now, Step step) {
        if (!isDeferred(step) || (isResumed() && found.get(step.vm()) != Stage.WAITING)) {
            return change(now, step, List.of());
        }
        List<Op> ops = new ArrayList<>();
        step.in(now).ifPresent(there -> {
            ops.addAll(Step.writing(there, keepingState(step, step.entry(), there)));
            if (stored) {
                ops.add(record(step, Stage.WRITTEN, step.before().at(there.at())));
            }
        });
        return change(now, step, ops);
    }

    /**
     * Adapts a planned entry to the VM's current entry. Since the plan, the VM may have been snapshotted, or failed
     * over from a snapshot.
     */
    static VmEntry keepingState(Step step, VmEntry planned, VmEntry there) {
        VmEntry made = planned.asMade();
        if (step.change().kind() != VmChange.Kind.RESTART) {
            return (there.first() == null ? planned : made.restoredAs(there.spec())).at(there.at());
        }
        // A host discards the disks of a VM whose spec names another image.
        return !step.change().freshDisk() && SpecChange.hasOtherImages(there.spec(), planned.spec())
                ? made.restoredAs(SpecChange.reconfigured(there.spec(), made.spec()))
                : step.change().live() ? planned.succeeding(there) : planned;
    }

    /** Records that the VM's host has accepted the new entry. */
    Change<Void> confirm(ClusterState now, Step step) {
        return change(
                now,
                step,
                step.in(now)
                        .filter(VmEntry::awaitsHost)
                        .map(there -> List.of(Kind.VMS.put(step.vm(), there.confirmed())))
                        .orElse(List.of()));
    }

    /** Records the disks that the VM has after its host could not resize one. A rollback then keeps these disks. */
    Change<Void> keepDisks(ClusterState now, Step step, List<ResolvedSpec.Disk> actual) {
        return change(
                now,
                step,
                step.in(now)
                        .map(there -> List.of(Kind.VMS.put(step.vm(), there.notResized(actual))))
                        .orElse(List.of()));
    }

    /** Records how far a live change got. The rest counts as drift, so the next deploy tries it again. */
    Change<Void> keepResources(ClusterState now, Step step, ResolvedSpec actual) {
        return change(
                now,
                step,
                step.in(now)
                        .map(there -> Step.writing(there, partlyResized(there, actual)))
                        .orElse(List.of()));
    }

    /** A disk that is smaller than in the file stays pending, because a drifted disk size counts as up to date. */
    private static VmEntry partlyResized(VmEntry wanted, ResolvedSpec actual) {
        VmEntry reached = wanted.resized(actual).confirmed();
        return SpecChange.resourceDifferences(reached.spec(), wanted.spec()).contains(SpecChange.DISK_SIZE)
                ? reached.notResized(reached.spec().disks())
                : reached;
    }

    /** Records that a VM is healthy or that a job has completed, so that the next leader does not wait for it again. */
    Change<Void> markHealthy(ClusterState now, Step step) {
        boolean recorded = stored
                && (step.change().kind() == VmChange.Kind.RESTART
                        || step.has(Startup.Role.JOB)
                        || (isOrdered() && step.change().kind() == VmChange.Kind.NEW));
        return change(now, step, recorded ? List.of(record(step, Stage.HEALTHY, step.before())) : List.of());
    }

    /**
     * Restores the VM's previous entry, on whichever host the VM is now.
     *
     * @param sent whether the VM's host may have received the change
     */
    Change<Void> revertEntry(ClusterState now, Step step, boolean sent) {
        VmEntry there = step.in(now).orElse(null);
        if (there == null) {
            return change(now, step, List.of());
        }
        // A host also applies the new entry when it boots the VM for another reason.
        boolean booted = step.change().kind() == VmChange.Kind.RESTART
                && !isDeferred(step)
                && !there.awaitsHost()
                && there.spec().equals(step.entry().spec());
        VmEntry earlier = keepingState(step, step.before(), there);
        boolean restarts = step.change().kind() == VmChange.Kind.RESTART;
        if (restarts && (sent || booted)) {
            earlier = earlier.onDisksOf(there);
            if (step.change().freshDisk()) {
                earlier = earlier.at(null); // The rollback does not bring back the disks that the snapshot holds.
            }
            if (there.revision() != null) {
                earlier = earlier.running(VmRevision.of(earlier.boots(entry.previous()))
                        .changing(0, step.change().differences(), false)
                        .saving(!there.awaitsDiskSnapshot()
                                && !there.hasDisposableDisks()
                                && SpecChange.hasOtherImages(there.spec(), earlier.spec())));
                if (step.change().live()) {
                    earlier = earlier.running(earlier.revision().holding(there.heldMib()));
                }
            }
        }
        if (earlier.revision() == null && there.revision() != null) {
            earlier = earlier.numbered(entry.previous());
        }
        List<Op> ops = new ArrayList<>();
        if (!Kind.VMS.write(there).equals(Kind.VMS.write(earlier))) {
            ops.addAll(Step.writing(there, earlier));
        }
        if (stored && restarts && !sent && isDeferred(step)) {
            // Otherwise the next leader would mistake the previous entry for the new one, and report the VM as updated.
            ops.add(record(step, Stage.WAITING, step.entry()));
        }
        return change(now, step, ops);
    }

    private static Change<Void> change(ClusterState now, Step step, List<Op> ops) {
        return new Change<>(
                List.of(now.unchanged(Kind.VMS, step.vm()), now.unchanged(Kind.PLACEMENTS, step.vm())), ops, null);
    }

    /** Returns the existing VMs whose entries the rollout changes. */
    List<Step> rewritten() {
        return steps.stream().filter(Step::rewrites).toList();
    }

    /** Records that the update has failed and is rolled back. */
    Change<Void> beginRollback(String why) {
        boolean recorded = stored && rolling;
        return new Change<>(
                List.of(),
                recorded ? List.of(Kind.ROLLOUTS.put(deployment, entry.in(State.ROLLING_BACK, why))) : List.of(),
                null);
    }

    /** Removes the rollout from the cluster state. */
    Change<Void> finish(ClusterState now) {
        List<Op> ops = deleteSteps(now);
        if (stored || now.find(Kind.ROLLOUTS, deployment).isPresent()) {
            ops.add(Kind.ROLLOUTS.delete(deployment));
        }
        return new Change<>(List.of(), ops, null);
    }

    private List<Op> deleteSteps(ClusterState now) {
        return new ArrayList<>(DeploymentStatus.deleteSteps(now, deployment));
    }

    /** Ends an update that stops at a failed VM. The history and the deployment's status show why. */
    Change<Void> halt(ClusterState now, String why) {
        List<Op> ops = deleteSteps(now);
        if (stored) {
            ops.add(Kind.ROLLOUTS.put(deployment, entry.in(State.HALTED, why)));
        }
        if (entry.revision() != entry.previous()) {
            String name = Revision.name(deployment, entry.revision());
            now.find(Kind.REVISIONS, name)
                    .ifPresent(file -> ops.add(Kind.REVISIONS.put(name, file.halted(Outcome.FAILED, why))));
        }
        return new Change<>(List.of(), ops, null);
    }

    /** Holds an update after its canaries. The steps stay in the cluster state. */
    Change<Void> hold() {
        return new Change<>(List.of(), List.of(Kind.ROLLOUTS.put(deployment, entry.in(State.HELD, null))), null);
    }

    /** Returns the transactions that delete those new VMs for which {@link #undo} has no capacity. */
    Stream<Function<ClusterState, Change<Void>>> beforeUndo() {
        return deleting(added().stream().skip(UNDO_VMS).toList());
    }

    /** Returns the transactions that delete these new VMs. */
    static Stream<Function<ClusterState, Change<Void>>> deleting(List<Step> added) {
        return IntStream.iterate(0, from -> from < added.size(), from -> from + UNDO_VMS)
                .mapToObj(from -> added.subList(from, Math.min(added.size(), from + UNDO_VMS)))
                .map(batch -> now -> new Change<>(List.of(), deleteAdded(now, batch), null));
    }

    private static List<Op> deleteAdded(ClusterState now, List<Step> steps) {
        return steps.stream()
                .filter(step -> step.before() == null && step.in(now).isPresent())
                .flatMap(step -> VmRemoval.deleteOps(now, step.vm()).stream())
                .toList();
    }

    /** Deletes the new VMs and the new revision, and finishes the rollout. */
    Change<Void> undo(ClusterState now) {
        List<Op> ops = new ArrayList<>(finish(now).then());
        ops.addAll(deleteAdded(now, added()));
        if (!deployment.isEmpty()) {
            ops.add(
                    entry.previousSize() == null
                            ? Kind.DEPLOYMENTS.delete(deployment)
                            : Kind.DEPLOYMENTS.put(deployment, entry.previousSize()));
        }
        if (entry.revision() != entry.previous()) {
            ops.add(Kind.REVISIONS.delete(Revision.name(deployment, entry.revision())));
        }
        return new Change<>(List.of(), ops, null);
    }

    /**
     * Like {@link #undo}, but records the attempt in the history. The new revision holds the previous file, because the
     * latest revision is always the desired state.
     */
    Change<Void> rollBack(ClusterState now, String why) {
        Revision good = Revision.all(now, deployment).get(entry.previous());
        if (good == null) {
            return undo(now);
        }
        int number = entry.previous() + 1;
        RevisionLog attempt = now.find(Kind.REVISIONS, Revision.name(deployment, number))
                .map(Revision::history)
                .orElse(RevisionLog.NONE);
        List<Compare> when = new ArrayList<>();
        List<Op> ops = new ArrayList<>(undo(now).then());
        ops.addAll(addRevision(
                now,
                deployment,
                number,
                new Revision(
                        good.file(),
                        good.packed(),
                        good.counts(),
                        Instant.now().truncatedTo(ChronoUnit.SECONDS).toString(),
                        entry.note() + ", rolled back to " + entry.previous() + ": " + why,
                        good.prune(),
                        Set.of(),
                        good.overrides(),
                        good.images(),
                        attempt.ended(Outcome.ROLLED_BACK, why))));
        for (Step step : large ? List.<Step>of() : steps) {
            Change<Void> renumbered = renumber(now, step);
            when.addAll(renumbered.when());
            ops.addAll(renumbered.then());
        }
        return new Change<>(when, ops, null);
    }

    /** Returns the steps that need {@link #renumber} before {@link #rollBack}, which has no capacity for them. */
    List<Step> renumberedFirst() {
        return large && entry.previous() > 0 ? steps : List.of();
    }

    /** Gives a VM that runs the previous revision the number of the rollback's copy of that revision. */
    Change<Void> renumber(ClusterState now, Step step) {
        return change(
                now,
                step,
                step.in(now)
                        .filter(there -> step.before() != null && there.boots(entry.previous()) == entry.previous())
                        .map(there -> List.of(Kind.VMS.put(step.vm(), there.numbered(entry.previous() + 1))))
                        .orElse(List.of()));
    }

    /** Returns the operations that add a revision to a deployment's history and drop the oldest. */
    public static List<Op> addRevision(ClusterState now, String deployment, int number, Revision file) {
        List<Op> ops = new ArrayList<>(List.of(Kind.REVISIONS.put(Revision.name(deployment, number), file)));
        Revision.all(now, deployment)
                .headMap(number - REVISIONS, true)
                .keySet()
                .forEach(old -> ops.add(Kind.REVISIONS.delete(Revision.name(deployment, old))));
        return ops;
    }
}
