package dev.stardust.scheduler.rollout;

import dev.stardust.chunk.manifest.Sha256;
import dev.stardust.cluster.kv.Change;
import dev.stardust.cluster.kv.Compare;
import dev.stardust.cluster.kv.Op;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.scheduler.deploy.ApplicationPlan;
import dev.stardust.scheduler.deploy.PortChoice;
import dev.stardust.scheduler.deploy.Successors;
import dev.stardust.scheduler.deploy.VolumePlan;
import dev.stardust.scheduler.move.ExtraReplicas;
import dev.stardust.scheduler.placement.LossPlan;
import dev.stardust.scheduler.request.CompressedVmList;
import dev.stardust.scheduler.request.DeployOptions;
import dev.stardust.scheduler.request.VmChange;
import dev.stardust.vm.spec.Startup;
import dev.stardust.vm.spec.Update;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.ContainerRules;
import dev.stardust.vm.state.DeploymentEntry;
import dev.stardust.vm.state.DeploymentStatus;
import dev.stardust.vm.state.ExpiryEntry;
import dev.stardust.vm.state.Json;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.NetworkClaims;
import dev.stardust.vm.state.Placement;
import dev.stardust.vm.state.Quota;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.Revision;
import dev.stardust.vm.state.RolloutEntry;
import dev.stardust.vm.state.RouteClaims;
import dev.stardust.vm.state.SaveRestrictions;
import dev.stardust.vm.state.ScheduleEntry;
import dev.stardust.vm.state.VmEntry;
import dev.stardust.vm.state.VmRevision;
import dev.stardust.vm.state.VolumeEntry;
import dev.stardust.vm.state.VolumeOwner;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * The plan of a deploy: which VMs are created, restarted or stopped, and on which hosts. The same cluster state gives
 * the same plan, apart from the ids of new VMs.
 *
 * <p>The leader computes the plan that is executed, in {@link Deploy#plan}, because only there does it see the
 * reservations of all earlier requests. A plan that is computed anywhere else is a dry run.
 */
public final class DeploymentPlan {
    /** The epoch of a VM's first placement. */
    static final long FIRST_EPOCH = 1;

    private static final int ID_DIGITS = 12;

    /** A value of the cluster state has at most 64 KiB. The rest is for the note of a rollback. */
    private static final int MAX_REVISION_BYTES = 62 << 10;

    /**
     * The difference reported when failover is turned on or off for a VM. That change needs a different kind of worker.
     */
    static final String RESTART = "restart";

    /**
     * The planned change to one VM.
     *
     * @param entry the VM's new entry in the cluster state
     * @param before its current entry; null for a new VM
     * @param place its current or planned placement
     */
    public record Step(VmChange change, VmEntry entry, VmEntry before, Placement place) {
        public String vm() {
            return change.vm();
        }

        /** The spec without the id of a new VM, which differs each time that the VM is planned. */
        private ResolvedSpec repeatableSpec() {
            return before == null ? entry.spec().withId(null) : entry.spec();
        }

        boolean has(Startup.Role role) {
            return entry.ruled().has(role);
        }

        boolean rewrites() {
            return before != null && !Kind.VMS.write(before).equals(Kind.VMS.write(entry));
        }

        /** Returns the VM's entry in {@code now}; empty if the VM was removed, even if another has its name. */
        Optional<VmEntry> in(ClusterState now) {
            return now.find(Kind.VMS, vm())
                    .filter(there -> there.spec().isSameVm(entry.spec())
                            && there.deployment().equals(entry.deployment()));
        }

        /**
         * Returns the operations that replace {@code old}, which is null for a new VM. A failover guard is valid only
         * for the worker that it was written for, so it is deleted when failover is turned on or off.
         */
        static List<Op> writing(VmEntry old, VmEntry next) {
            String vm = next.spec().name();
            return old != null && old.failsOver() != next.failsOver()
                    ? List.of(Kind.VMS.put(vm, next), Kind.GUARDS.delete(vm))
                    : List.of(Kind.VMS.put(vm, next));
        }
    }

    private final ClusterState clusterState;
    private final String deployment;
    private final DeployOptions options;
    private final VolumePlan volumes;
    private final DeploymentDiff diff;
    private final List<Step> steps = new ArrayList<>();

    /** The deployment's last revision before this plan, or 0. */
    private final int previous;

    /** The revision that this plan deploys. */
    private int revision;

    private Change<Void> networkClaims;

    private DeploymentPlan(ClusterState clusterState, String deployment, DeploymentDiff diff, DeployOptions options) {
        this.clusterState = clusterState;
        this.deployment = deployment;
        this.options = options;
        this.diff = diff;
        this.volumes = diff.volumes();
        NavigableMap<Integer, Revision> history = Revision.all(clusterState, deployment);
        this.previous = history.isEmpty() ? 0 : history.lastKey();
    }

    /**
     * Plans all VMs of a deployment or none.
     *
     * @param deployment the deployment's name; empty for a standalone VM
     * @throws ClusterException CONFLICT if a name is taken, a VM is migrating or a volume has a different size;
     *     REFUSED if no host can take a VM; USAGE if the options name a VM that is not in the file
     */
    public static DeploymentPlan of(
            ClusterState clusterState, String deployment, List<VmEntry> wanted, DeployOptions options) {
        DeploymentDiff diff = DeploymentDiff.of(
                clusterState, deployment, PortChoice.applied(clusterState, wanted, options.offeredPorts()), options);
        DeploymentPlan plan = new DeploymentPlan(clusterState, deployment, diff, options);
        List<Step> unplaced = diff.steps();
        ContainerRules.requireAdmissible(
                clusterState, unplaced.stream().map(step -> step.entry().spec()).toList());
        plan.steps.addAll(new DeploymentPlacer(clusterState, plan.volumes).place(unplaced));
        plan.addGone();
        plan.revision = plan.addsRevision() ? plan.previous + 1 : plan.previous;
        plan.steps.replaceAll(step -> new Step(step.change(), plan.numbered(step), step.before(), step.place()));
        plan.requireQuota();
        plan.requireStorableRevision();
        LossPlan.requireReserve(
                clusterState,
                deployment.isEmpty() && !wanted.isEmpty()
                        ? "run VM " + wanted.get(0).spec().name()
                        : "deploy " + deployment,
                plan::outcome);
        List<VmEntry> entries = unplaced.stream().map(Step::entry).toList();
        plan.networkClaims = NetworkClaims.of(clusterState, entries);
        // The ingress may have been disabled since. That must not keep a deployment from being scaled, started or
        // restored.
        if (options.choosesFile() && !options.back()) {
            RouteClaims.requireIngress(clusterState, entries);
        }
        RouteClaims.require(clusterState, deployment, entries, options.back());
        wanted.stream().filter(vm -> vm.ruled().idleTimeoutS() != null).forEach(DeploymentPlan::requireCanSleep);
        if (options.plan() != null && !options.plan().equals(plan.id())) {
            throw new ClusterException(
                    ErrorCode.CONFLICT,
                    "plan " + options.plan()
                            + " is out of date: the cluster or the file has changed. Create a new plan with 'stardust plan'");
        }
        return plan;
    }

    /** Returns the VMs' entries and placements once the deploy has finished. */
    private List<Op> outcome() {
        return steps.stream()
                .flatMap(step -> step.before() == null
                        ? Stream.of(Kind.VMS.put(step.vm(), step.entry()), Kind.PLACEMENTS.put(step.vm(), step.place()))
                        : Stream.of(Kind.VMS.put(step.vm(), step.entry())))
                .toList();
    }

    private void requireStorableRevision() {
        if (revision != previous
                && Kind.REVISIONS.write(options.revision()).getBytes(StandardCharsets.UTF_8).length
                        > MAX_REVISION_BYTES) {
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    "cannot deploy " + deployment
                            + ": the file and the options are too large for the deployment's history."
                            + " Name fewer VMs with --fresh-disk in each deploy, or split the file");
        }
    }

    /** Enforces the quota. A deployment that is already over its quota may keep its size or shrink. */
    private void requireQuota() {
        clusterState.find(Kind.QUOTAS, deployment).ifPresent(quota -> {
            List<VmEntry> had =
                    steps.stream().map(Step::before).filter(Objects::nonNull).toList();
            long mib = memoryMib(steps.stream().map(Step::entry).toList());
            if ((quota.vms() > 0 && steps.size() > Math.max(quota.vms(), had.size()))
                    || (quota.memoryMib() > 0 && mib > Math.max(quota.memoryMib(), memoryMib(had)))) {
                throw new ClusterException(
                        ErrorCode.REFUSED,
                        "deployment " + deployment + " would exceed its quota: it would have " + steps.size()
                                + " VMs with " + mib
                                + " MiB of memory, including stopped VMs. See 'stardust deployment quota " + deployment
                                + "'");
            }
        });
    }

    private static long memoryMib(List<VmEntry> vms) {
        return vms.stream().mapToLong(vm -> Quota.countedMib(vm.spec())).sum();
    }

    /** Returns the plan's id. Plans of the same file that make the same changes to the same VMs have the same id. */
    public String id() {
        String told = steps.stream()
                .map(step -> Json.write(List.of(
                        step.change(), step.repeatableSpec(), step.entry().ruled())))
                .collect(Collectors.joining());
        Revision file = options.revision();
        String asked = file == null ? "" : Json.write(Arrays.asList(file.packed(), file.prune(), file.freshDisks()));
        String overrides = file == null ? "" : file.overridesOrNone().options();
        return Sha256.of(deployment + told + asked + overrides).substring(0, ID_DIGITS);
    }

    private void addGone() {
        Set<String> there = steps.stream().map(Step::vm).collect(Collectors.toSet());
        List<VmEntry> deployed = options.partial() || options.scales()
                ? List.of()
                : volumes.vms().stream().filter(options::reaches).toList();
        Set<String> pruned = ApplicationPlan.prunedGroups(deployed);
        Successors successors = new Successors(deployed);
        for (String name :
                deployment.isEmpty() ? Set.<String>of() : clusterState.index().vmsOf(deployment)) {
            Placement place = clusterState.placements().get(name);
            VmEntry entry = clusterState.vms().get(name);
            // The extra replica of a move may be the only one that serves, and the leader removes it.
            if (place != null && !there.contains(name) && !ExtraReplicas.isOfMove(entry)) {
                // A halted update leaves its extra replicas behind.
                boolean stops = (options.prune() && options.reaches(entry))
                        || entry.ruled().has(Startup.Role.SURGE)
                        || entry.belongsTo(pruned)
                        || successors.replace(entry);
                steps.add(new Step(
                        VmChange.of(name, place.host(), stops ? VmChange.Kind.STOP : VmChange.Kind.GONE),
                        entry,
                        entry,
                        place));
            }
        }
    }

    /** Returns the change to each VM, as shown to users. */
    public List<VmChange> changes() {
        return steps.stream().map(Step::change).toList();
    }

    public List<Step> steps() {
        return steps;
    }

    /**
     * Whether the plan adds a revision: the file or an image has changed, the last update halted, or a rolling update resets disks.
     */
    private boolean addsRevision() {
        Revision file = options.revision();
        if (file == null || options.partial()) {
            return false;
        }
        Revision last = Revision.all(clusterState, deployment).get(previous);
        return last == null
                || !last.describesSameVms(file)
                || clusterState
                        .find(Kind.ROLLOUTS, deployment)
                        .filter(rollout -> !rollout.active())
                        .isPresent()
                || ((UpdateRules.of(options.update()).rollsAny(steps)
                                || (last.images() == null && file.images() != null))
                        && steps.stream().anyMatch(step -> step.change().freshDisk()));
    }

    /** Returns the step's entry with the revision that the VM boots afterwards. */
    private VmEntry numbered(Step step) {
        VmEntry entry = step.entry();
        VmEntry before = step.before();
        if (options.back() && before != null && !entry.deployment().isEmpty()) {
            VmRevision now = Objects.requireNonNullElse(entry.revision(), VmRevision.of(0));
            return entry.running(
                    (entry.first() == null ? now.growing(null) : now).changing(0, List.of("restore"), true));
        }
        if (options.revision() == null) {
            return entry;
        }
        VmChange change = step.change();
        if (change.kind() == VmChange.Kind.RESTART) {
            VmRevision next = VmRevision.of(revision)
                    .changing(before.runs(previous), change.differences(), change.freshDisk())
                    .saving(change.savesDisk() != null);
            return entry.running(change.live() ? next.holding(before.heldMib()) : next);
        }
        if (before != null && diff.isKeptByScale(before)) {
            return before.boots(previous) == previous ? before.numbered(revision) : before;
        }
        boolean wanted = change.kind() == VmChange.Kind.NEW || change.kind() == VmChange.Kind.SAME;
        return wanted ? entry.running(VmRevision.of(revision)) : entry.numbered(before.boots(previous));
    }

    /** Returns the work that follows this plan's transaction, which clients follow by {@code id}. */
    Rollout rollout(String id) {
        boolean stored = options.revision() != null;
        RolloutEntry entry = new RolloutEntry(
                id,
                RolloutEntry.State.UPDATING,
                options.update(),
                stored ? CompressedVmList.of(changes()) : null,
                previous,
                revision,
                clusterState.find(Kind.DEPLOYMENTS, deployment).orElse(null),
                options.revision() == null ? "" : options.revision().note(),
                null);
        boolean isRollback = options.purpose() == DeployOptions.Purpose.ROLLBACK;
        boolean ordered = !options.back()
                && (volumes.vms().stream().anyMatch(vm -> vm.ruled().startup() != null)
                        || new UpdateRules(null, isRollback).rollsAny(steps));
        return new Rollout(
                deployment,
                ordered
                        ? entry.inOrder(isRollback ? RolloutEntry.Order.WITHOUT_JOBS : RolloutEntry.Order.WITH_JOBS)
                        : entry,
                steps,
                stored,
                options.purpose() == DeployOptions.Purpose.HELD,
                clusterState);
    }

    /**
     * Returns the transaction that commits this plan. It applies only if no name was taken and no VM has moved in the
     * meantime.
     */
    Change<DeploymentPlan> change(Rollout rollout) {
        List<Compare> when = new ArrayList<>(networkClaims.when());
        List<Op> then = new ArrayList<>(rollout.begin(clusterState));
        then.addAll(networkClaims.then());
        for (Step step : steps) {
            if (step.before() == null) {
                when.add(new Compare.Absent(Kind.VMS.key(step.vm())));
                then.add(Kind.PLACEMENTS.put(step.vm(), step.place()));
                then.addAll(Step.writing(null, step.entry()));
                if (options.ttlS() != null) {
                    then.add(ExpiryEntry.put(step.entry(), options.ttlS()));
                }
            } else if (step.rewrites() && !rollout.isDeferred(step)) {
                when.add(clusterState.unchanged(Kind.PLACEMENTS, step.vm()));
                when.add(clusterState.unchanged(Kind.VMS, step.vm()));
                then.addAll(Step.writing(step.before(), step.entry()));
            } else if (!rollout.isLarge()
                    && rollout.isDeferred(step)
                    && step.before().revision() == null) {
                // Without a number, a VM that an older version deployed would count as updated already.
                when.add(clusterState.unchanged(Kind.VMS, step.vm()));
                then.add(Kind.VMS.put(step.vm(), step.before().numbered(previous)));
            }
        }
        volumeChanges().forEach(volume -> {
            when.addAll(volume.when());
            then.addAll(volume.then());
        });
        then.addAll(deploymentOps());
        return RouteClaims.claiming(clusterState, volumes.vms(), List.of(), new Change<>(when, then, this));
    }

    /**
     * Returns the part of {@link #change} that claims addresses, networks and volumes, for a state that differs from the planned
     * one in its volumes.
     *
     * @param file the revision that the deployment gets
     */
    public Change<Void> claims(ClusterState actual, Revision file) {
        List<Compare> when = new ArrayList<>(networkClaims.when());
        List<Op> then = new ArrayList<>(networkClaims.then());
        usedVolumes(file).forEach((name, volume) -> {
            when.add(actual.unchanged(Kind.VOLUMES, name));
            then.add(Kind.VOLUMES.put(name, volume));
        });
        return new Change<>(when, then, null);
    }

    /** Returns the transactions that store a {@link LargeRollout}. Only the last one has an effect on VMs. */
    List<Change<Void>> batches(Rollout rollout) {
        Stream<Op> ops = Stream.of(
                        DeploymentStatus.stepKeys(clusterState, deployment).stream()
                                .map(Kind.ROLLOUT_STEPS::delete),
                        rollout.allRecords())
                .flatMap(some -> some);
        // The last claim moves the pointer that the condition tests.
        Stream<Change<Void>> claims =
                networkClaims.then().stream().map(op -> new Change<>(networkClaims.when(), List.of(op), null));
        List<Change<Void>> batches = LargeRollout.batches(
                Stream.of(ops.map(op -> new Change<Void>(List.of(), List.of(op), null)), claims, volumeChanges())
                        .flatMap(some -> some));
        List<Op> last = new ArrayList<>(rollout.begin(clusterState));
        last.addAll(deploymentOps());
        List<Op> earlier =
                batches.stream().flatMap(batch -> batch.then().stream()).toList();
        batches.add(RouteClaims.claiming(clusterState, volumes.vms(), earlier, new Change<>(List.of(), last, null)));
        return batches;
    }

    /** A new volume is kept even if the VMs are rolled back. */
    private Stream<Change<Void>> volumeChanges() {
        return usedVolumes(options.revision()).entrySet().stream()
                .map(volume -> new Change<>(
                        List.of(clusterState.unchanged(Kind.VOLUMES, volume.getKey())),
                        List.of(Kind.VOLUMES.put(volume.getKey(), volume.getValue())),
                        null));
    }

    /**
     * A deployment does not own its external volumes, because 'deployment rm --volumes' deletes the volumes that it owns.
     *
     * @param file null for the current revision, as for a VM that is restored from a backup
     */
    private Map<String, VolumeEntry> usedVolumes(Revision file) {
        Map<String, VolumeEntry> used = volumes.used(i -> steps.get(i).place().host());
        if (!used.isEmpty()) {
            String owner = volumes.vms().get(0).deployment();
            Optional.ofNullable(file)
                    .or(() -> Optional.ofNullable(
                                    Revision.all(clusterState, owner).lastEntry())
                            .map(Map.Entry::getValue))
                    .map(revision -> revision.borrowedVolumes(name -> clusterState
                            .find(Kind.VOLUMES, name)
                            .filter(before -> before.owner() == null)
                            .isPresent()))
                    .ifPresent(isBorrowed -> used.replaceAll(
                            (name, volume) -> isBorrowed.test(name) ? VolumeOwner.borrowedBy(owner, volume) : volume));
        }
        return used;
    }

    private List<Op> deploymentOps() {
        List<Op> ops = new ArrayList<>();
        if (!deployment.isEmpty() && !options.partial()) {
            // A restore of one VM comes without the deployment's file.
            Integer limit = options.revision() == null
                    ? DeploymentEntry.of(clusterState, deployment)
                            .map(DeploymentEntry::maxUnavailable)
                            .orElse(null)
                    : Optional.ofNullable(options.update())
                            .map(Update::maxUnavailable)
                            .orElse(null);
            ops.add(new DeploymentEntry(volumes.vms().size(), limit).put(deployment));
            if (options.revision() != null
                    && clusterState
                            .find(Kind.SCHEDULES, deployment)
                            .filter(ScheduleEntry::suspended)
                            .isPresent()) {
                ops.add(Kind.SCHEDULES.delete(deployment));
            }
        }
        clusterState
                .find(Kind.CLONES, deployment)
                .ifPresent(
                        cloned -> ops.add(Kind.CLONES.put(deployment, cloned.creating(clusterState, volumes.vms()))));
        if (revision != previous) {
            ops.addAll(Rollout.addRevision(clusterState, deployment, revision, options.revision()));
        } else if (options.revision() != null
                && options.revision().images() != null
                && options.purpose() == null
                && options.scaled().isEmpty()) {
            String name = Revision.name(deployment, revision); // An older version may have stored it.
            clusterState
                    .find(Kind.REVISIONS, name)
                    .filter(last -> last.images() == null)
                    .ifPresent(last -> ops.add(Kind.REVISIONS.put(
                            name, last.withImages(options.revision().images()))));
        }
        return ops;
    }

    private static void requireCanSleep(VmEntry vm) {
        SaveRestrictions.whySleepless(vm.spec()).ifPresent(why -> {
            throw new ClusterException(
                    ErrorCode.USAGE, "VM " + vm.spec().name() + " cannot have an idle timeout: " + why);
        });
    }
}
