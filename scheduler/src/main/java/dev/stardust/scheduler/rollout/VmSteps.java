package dev.stardust.scheduler.rollout;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.scheduler.deploy.DiskResize;
import dev.stardust.scheduler.request.DeployOptions;
import dev.stardust.scheduler.request.VmChange;
import dev.stardust.scheduler.rollout.DeploymentPlan.Step;
import dev.stardust.vm.spec.PersistentMemory;
import dev.stardust.vm.spec.RunPolicy;
import dev.stardust.vm.spec.Shape;
import dev.stardust.vm.spec.VolumeMount;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.ContainerRules;
import dev.stardust.vm.state.DefaultReplication;
import dev.stardust.vm.state.HostEntry;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.Placement;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.Revision;
import dev.stardust.vm.state.SpecChange;
import dev.stardust.vm.state.VmEntry;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import java.util.function.Predicate;
import java.util.stream.Collectors;

/**
 * Compares each VM of a deployment file with the existing VM of that name, and decides whether to create, restart or
 * keep it. Has no side effects.
 */
final class VmSteps {

    private final ClusterState clusterState;
    private final String deployment;
    private final DeployOptions options;

    /** Accepts the VMs that a scale request leaves as they are. */
    private final Predicate<VmEntry> keptByScale;

    VmSteps(ClusterState clusterState, String deployment, DeployOptions options) {
        this.clusterState = clusterState;
        this.deployment = deployment;
        this.options = options;
        Map.Entry<Integer, Revision> last = options.scaled().isEmpty()
                ? null
                : Revision.all(clusterState, deployment).lastEntry();
        if (options.purpose() == DeployOptions.Purpose.ONLY) {
            keptByScale = vm -> !options.reaches(vm);
        } else if (last == null) {
            keptByScale = vm -> !options.scaled().isEmpty();
        } else {
            // A VM that was scaled away and is now needed again may have missed revisions.
            Predicate<String> wasWanted = last.getValue().vmNames();
            keptByScale = vm -> wasWanted.test(vm.spec().name()) || vm.boots(last.getKey()) == last.getKey();
        }
    }

    /** Whether a scale request leaves that existing VM's spec as it is. */
    boolean isKeptByScale(VmEntry vm) {
        return keptByScale.test(vm);
    }

    /** Returns the step for a VM of the file. A new VM has no placement yet. */
    Step of(VmEntry wanted) {
        String name = wanted.spec().name();
        VmEntry before = clusterState.vms().get(name);
        // The VM may have been removed since the request was checked. Only a restore from a backup creates one.
        boolean mustExist = options.back() && options.freshDisks().contains(name);
        Placement place = mustExist
                ? clusterState.placed(name)
                : clusterState.placements().get(name);
        HostEntry.levelsFor(wanted.spec()).forEach(clusterState::requireLevel);
        if (before == null) {
            requireNewVolumes(wanted);
            return new Step(
                    VmChange.of(name, "", VmChange.Kind.NEW),
                    DefaultReplication.withNewDisks(clusterState, wanted),
                    null,
                    null);
        }
        boolean ours =
                options.back() || (!deployment.isEmpty() && before.deployment().equals(deployment));
        if (!ours && !deployment.isEmpty() && !before.deployment().isEmpty()) {
            throw new ClusterException(
                    ErrorCode.CONFLICT,
                    "VM " + name + " already exists in deployment " + before.deployment()
                            + ": rename the VM, or set 'prefix: true' in the file to run a copy beside it");
        }
        if (!ours || place == null) {
            throw new ClusterException(
                    ErrorCode.CONFLICT,
                    "VM " + name + " already exists"
                            + (before.deployment().isEmpty() ? "" : " in deployment " + before.deployment())
                            + ": choose another name, or remove it with 'stardust rm " + name
                            + "' (add --force if it is running)");
        }
        if (isKeptByScale(before)) {
            return hasLostServer(before)
                    ? changed(before, before, place, List.of(DeploymentPlan.RESTART), false, false)
                    : new Step(
                            VmChange.of(
                                    name,
                                    place.host(),
                                    options.reaches(wanted) ? VmChange.Kind.SAME : VmChange.Kind.GONE),
                            before,
                            before,
                            place);
        }
        ContainerRules.requireSameRuntime(before.spec(), wanted.spec());
        requireLocalHostDirectories(wanted, before, place);
        requireValidMemoryChange(before.spec(), wanted.spec());
        return existing(before, DefaultReplication.keptFrom(before, wanted), place);
    }

    private Step existing(VmEntry before, VmEntry wanted, Placement place) {
        boolean older = SpecChange.hasOtherImages(before, wanted.spec()) && !isOnSnapshotOfOlderVersion(before);
        boolean renewed = !options.partial()
                && (older || SpecChange.hasOtherImages(before.asMade().spec(), wanted.spec()))
                && followsImage(before, wanted);
        boolean replaces = renewed || options.resetsDisks(wanted);
        if (older && !replaces) {
            requireOlderImageAccepted(wanted);
        }
        Step kept = replaces ? null : keepingDisks(before, wanted.onKeptDisksOf(before), place, older);
        if (kept == null
                || (wanted.ruled().recreate() != null
                        && !options.partial()
                        && !options.back()
                        && kept.change().restarts())) {
            VmEntry fresh = options.back() ? wanted : keepingVolumes(wanted);
            requireOwnVolumes(fresh, before);
            return changed(before, fresh, place, resetDifferences(before, fresh), true, false);
        }
        return kept.change().kind() == VmChange.Kind.SAME && hasLostServer(before)
                ? changed(before, kept.entry(), place, List.of(DeploymentPlan.RESTART), false, older)
                : kept;
    }

    /** Whether a changed image replaces the VM's disks. */
    private boolean followsImage(VmEntry before, VmEntry wanted) {
        RunPolicy rules = wanted.ruled();
        // The earlier file of a rollback may predate the setting with which the VM got its present image.
        boolean undoes = options.purpose() == DeployOptions.Purpose.ROLLBACK
                && (before.ruled().freshDisk() != null
                        || before.ruled().recreate() != null
                        || Revision.all(clusterState, deployment).values().stream()
                                .anyMatch(revision -> revision.freshDisks()
                                        .contains(before.spec().name())));
        return rules.freshDisk() != null
                || (options.update() != null && options.update().freshDisks())
                || (rules.keepsDisk() == null
                        && (undoes || rules.recreate() != null || !before.spec().hasWritableDisk()));
    }

    /** A change of a secret is no deploy of the file, and users do not choose the image of a file server. */
    private void requireOlderImageAccepted(VmEntry wanted) {
        if (wanted.ruled().keepsDisk() == null
                && !options.partial()
                && !wanted.spec().extras().fileServer()) {
            String name = wanted.spec().name();
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    "cannot deploy VM " + name
                            + ": its image has changed, and its disk holds the data that the VM wrote."
                            + (options.purpose() == DeployOptions.Purpose.ROLLBACK
                                    ? " Deploy the file of that revision instead of rolling back."
                                    : "")
                            + " To run the new image, set 'freshDisk: true' or deploy with '--fresh-disk " + name
                            + "'; the old disk is kept as a snapshot. To stay on the old disk, set 'freshDisk: false'");
        }
    }

    /** A file server that is created again gets another address, which a running client cannot follow. */
    private boolean hasLostServer(VmEntry vm) {
        return vm.spec().extras().shares().stream()
                .anyMatch(share -> !clusterState.vms().containsKey(share.server()));
    }

    /** Returns the fields that change together with a disk reset. A restored VM's saved state and its host's choices are not in the file. */
    private List<String> resetDifferences(VmEntry before, VmEntry fresh) {
        if (before.first() == null || options.back()) {
            return SpecChange.differences(before.spec(), fresh.spec());
        }
        Set<String> fields =
                new TreeSet<>(SpecChange.differences(before.asMade().spec(), fresh.spec()));
        fields.addAll(SpecChange.outdated(before.spec(), fresh.spec()));
        return List.copyOf(fields);
    }

    /**
     * Older versions dropped a restored VM's image when they deployed it. Only the snapshot still shows that the disk's
     * origin is not an image.
     */
    private boolean isOnSnapshotOfOlderVersion(VmEntry vm) {
        Set<String> origins = vm.asMade().spec().disks().stream()
                .filter(disk -> !disk.readOnly())
                .map(ResolvedSpec.Disk::origin)
                .collect(Collectors.toSet());
        return clusterState.all(Kind.SNAPSHOTS).values().stream()
                .filter(snapshot -> snapshot.spec().isSameVm(vm.spec()))
                .flatMap(snapshot -> snapshot.spec().disks().stream())
                .anyMatch(disk -> disk.image() == null && origins.contains(disk.manifest()));
    }

    private Step keepingDisks(VmEntry before, VmEntry wanted, Placement place, boolean older) {
        VmEntry target = DefaultReplication.keptFrom(before, target(before, wanted));
        boolean restored = before.first() != null;
        Set<String> differences = new TreeSet<>(
                restored
                        ? SpecChange.outdated(before.spec(), target.spec())
                        : SpecChange.differences(before.spec(), target.spec()));
        if (before.awaitsHost()) {
            differences.addAll(before.revision().pending());
        }
        ResolvedSpec grown = grown(before.spec(), wanted.spec(), restored);
        if (!grown.equals(before.spec())) {
            differences.add(SpecChange.DISK_SIZE);
        }
        target = target.with(grown(target.spec(), wanted.spec(), false));
        boolean staysLarger = before.hasDrifted(SpecChange.DISK_SIZE)
                && !target.spec().disks().isEmpty()
                && !wanted.spec().disks().isEmpty()
                && !target.spec()
                        .disks()
                        .get(0)
                        .manifest()
                        .equals(wanted.spec().disks().get(0).manifest());
        target = target.withDrift(staysLarger ? List.of(SpecChange.DISK_SIZE) : null);
        if (differences.isEmpty() && !before.awaitsHost()) {
            return same(before, (restored ? target.restoredAs(before.spec()) : target).at(before.at()), place, older);
        }
        VmEntry next = restored ? target.restoredAs(SpecChange.reconfigured(grown, target.spec())) : target;
        // The VM keeps its disks, so it does not descend from the snapshot that the file's base now names.
        return changed(before, next.at(null), place, List.copyOf(differences), false, older);
    }

    /** Returns the VM as the file describes it, on the disks that it was created with. */
    private VmEntry target(VmEntry before, VmEntry wanted) {
        VmEntry made = before.asMade();
        boolean sameFile =
                wanted.asked() != null && wanted.asked().equals(before.asked()) && !hasOtherImageSettings(made, wanted);
        VmEntry unchanged = made.toBuilder()
                .labels(wanted.labels())
                .snapshots(wanted.snapshots())
                .rules(wanted.rules())
                .replicaGroup(wanted.replicaGroup())
                .build();
        if (sameFile && before.drift() == null) {
            return unchanged;
        }
        String name = wanted.spec().name();
        if (SpecChange.hidesWrites(before.spec(), wanted.spec())) {
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    "cannot make a disk of VM " + name
                            + " read-only: that would hide the data that the VM wrote to it. Leave the disk writable, or"
                            + " reset it to its image with '--fresh-disk " + name + "'");
        }
        // A root disk that 'update' has grown stays as large as it is.
        for (int i = before.hasDrifted(SpecChange.DISK_SIZE) ? 1 : 0;
                !sameFile && i < before.spec().disks().size();
                i++) {
            resize(before.spec(), wanted.spec(), i)
                    .filter(resize -> resize.to() == null)
                    .ifPresent(resize -> {
                        throw new ClusterException(
                                ErrorCode.REFUSED,
                                "cannot shrink a disk of VM " + name + " from " + resize.fromMib() + " MiB to "
                                        + resize.wantedMib() + " MiB: its data would be lost. Set its size to at least "
                                        + resize.fromMib() + "MiB");
                    });
        }
        boolean sameCommand = wanted.command() != null && wanted.command().equals(before.command());
        ResolvedSpec next = detachingSurplus(
                made,
                SpecChange.keepingDisks(made.spec(), wanted.spec(), sameCommand),
                wanted.spec().disks().size());
        if (sameFile) {
            return unchanged.with(SpecChange.withResourcesOf(made.spec(), next, next.disks()));
        }
        // A clone that was resized no longer fits the memory of the snapshot that the file names.
        boolean leftSnapshot = made.spec().base() == null
                && made.spec().linux() != null
                && !SpecChange.hasOtherImages(made.spec(), next);
        return wanted.with(leftSnapshot ? next.booting() : next);
    }

    /** An image can be replaced by one with the same files, but another command or other variables. A CD holds no data. */
    private boolean hasOtherImageSettings(VmEntry made, VmEntry wanted) {
        return !options.partial()
                && !SpecChange.hasOtherImages(made.spec(), wanted.spec())
                && !(Objects.equals(made.spec().workload(), wanted.spec().workload())
                        && Objects.equals(
                                made.spec().extras().cd(),
                                wanted.spec().extras().cd()));
    }

    /** Detaches the disks that 'device add' attached beyond those of the file. They keep their data. */
    private static ResolvedSpec detachingSurplus(VmEntry made, ResolvedSpec next, int disksInFile) {
        Shape shape = next.extras().shape();
        for (int i = disksInFile; next.linux() != null && i < next.disks().size(); i++) {
            String disk = Shape.disk(i);
            shape = shape.withAttached(
                    disk, made.spec().extras().shape().isAttached(disk) && !made.hasDrifted("disks"));
        }
        return next.withExtras(next.extras().withShape(shape));
    }

    /** Returns {@code has} with each disk enlarged that is larger in the file. */
    private ResolvedSpec grown(ResolvedSpec has, ResolvedSpec wanted, boolean restored) {
        List<ResolvedSpec.Disk> disks = new ArrayList<>(has.disks());
        for (int i = 0; i < disks.size(); i++) {
            String larger = resize(has, wanted, i).map(DiskResize::to).orElse(null);
            if (larger != null) {
                // The origin must stay the same even if it is no image: a host discards a disk whose origin changes.
                ResolvedSpec.Disk disk = disks.get(i);
                disks.set(
                        i,
                        restored && disk.image() == null
                                ? new ResolvedSpec.Disk(
                                        larger, disk.readOnly(), disk.limit(), disk.origin(), null, true)
                                : disk.savedAs(larger));
            }
        }
        return has.withSystem(disks, has.linux(), has.workload());
    }

    private Optional<DiskResize> resize(ResolvedSpec has, ResolvedSpec wanted, int disk) {
        return options.resizes().stream()
                .filter(resize -> disk < wanted.disks().size()
                        && resize.from().equals(has.disks().get(disk).manifest())
                        && resize.wanted().equals(wanted.disks().get(disk).manifest()))
                .findFirst();
    }

    /** Refuses to overwrite an existing volume. Saved memory can resume only with the volume contents saved with it. */
    private void requireNewVolumes(VmEntry wanted) {
        for (VolumeMount volume : wanted.spec().extras().volumes()) {
            if (overwrites(volume)) {
                throw new ClusterException(
                        ErrorCode.CONFLICT,
                        "cannot create VM " + wanted.spec().name() + ": its copy of a volume would be named "
                                + volume.name()
                                + ", but a volume of that name already exists. Choose another name for the VM, or"
                                + " delete that volume's data with 'stardust volume rm " + volume.name() + "'");
            }
        }
    }

    /**
     * A disk reset keeps the volumes and the persistent memory. The snapshot's memory then no longer matches them, so the VM boots instead of
     * resuming.
     */
    private VmEntry keepingVolumes(VmEntry wanted) {
        List<VolumeMount> all = wanted.spec().extras().volumes();
        List<VolumeMount> kept = all.stream()
                .map(volume -> overwrites(volume) ? volume.now(null) : volume)
                .toList();
        return kept.equals(all) && wanted.spec().extras().regions() == null
                ? wanted
                : wanted.with(wanted.spec().booting().withVolumes(kept).withRegions(null));
    }

    /**
     * Refuses to overwrite a volume that the VM does not write to now. Only its writable volumes are saved before a
     * restore, and an imported snapshot may name any volume.
     */
    private void requireOwnVolumes(VmEntry wanted, VmEntry before) {
        for (VolumeMount volume : wanted.spec().extras().volumes()) {
            boolean own = before.spec().extras().volumes().stream()
                    .anyMatch(has -> has.name().equals(volume.name()) && !has.readOnly());
            if (!own && overwrites(volume)) {
                throw new ClusterException(
                        ErrorCode.CONFLICT,
                        "cannot restore VM " + wanted.spec().name() + ": that would overwrite volume " + volume.name()
                                + ", which the VM does not currently write to. Start a copy with 'stardust clone SNAPSHOT'"
                                + " instead, or attach the volume first with 'stardust device add "
                                + wanted.spec().name() + " --volume " + volume.name() + ":" + volume.path() + "'");
            }
        }
    }

    private boolean overwrites(VolumeMount volume) {
        return volume.content() != null
                && !volume.readOnly()
                && clusterState.volumes().containsKey(volume.name());
    }

    /** A deploy keeps the regions, so they must still fit. A restore or a reset replaces them. */
    private void requireValidMemoryChange(ResolvedSpec before, ResolvedSpec wanted) {
        PersistentMemory has = before.extras().persistentMemory();
        PersistentMemory next = wanted.extras().persistentMemory();
        String name = before.name();
        if (next != null && before.id() == null) {
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    "cannot add persistent memory to VM " + name
                            + ": an older Stardust created the VM without the id that its key needs. Use another name, or remove the VM first with 'stardust rm "
                            + name + "'");
        }
        if (has != null && !options.back() && (next == null || next.maxMib() < has.maxMib())) {
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    "cannot " + (next == null ? "remove" : "shrink") + " the persistent memory of VM " + name
                            + ": its regions would be lost. Keep a max of at least " + has.maxMib()
                            + "MiB, or remove the VM first with 'stardust rm " + name + "'");
        }
    }

    /** Refuses host directories on another host, because a deploy does not move an existing VM. */
    private void requireLocalHostDirectories(VmEntry wanted, VmEntry before, Placement place) {
        var folders = wanted.spec().extras().folders();
        String host = clusterState.hostName(place.host());
        if (!folders.isEmpty()
                && !folders.equals(before.spec().extras().folders())
                && !wanted.host().equals(host)) {
            if (options.back()) {
                throw new ClusterException(
                        ErrorCode.CONFLICT,
                        "cannot restore VM " + wanted.spec().name()
                                + ": it had other host directories then. Mount these first with 'stardust device add': "
                                + folders.stream()
                                        .map(mount -> mount.folder() + ":" + mount.path())
                                        .collect(Collectors.joining(", ")));
            }
            throw new ClusterException(
                    ErrorCode.CONFLICT,
                    "VM " + wanted.spec().name() + " is on " + host + ", but its new host directories are on "
                            + wanted.host() + ": "
                            + (before.spec().extras().folders().isEmpty()
                                    ? "run 'stardust migrate " + wanted.spec().name() + " --to " + wanted.host()
                                            + "' first, "
                                    : "")
                            + "deploy through the node on " + host + ", or give the VM another name");
        }
    }

    private Step same(VmEntry before, VmEntry entry, Placement place, boolean older) {
        // A VM that only stops failing over to protect its local disks may stay in its fenced worker.
        boolean staysFenced = before.failsOver()
                && entry.under(entry.ruled().toBuilder().localDisks(null).build())
                        .failsOver();
        if (before.failsOver() != entry.failsOver() && !staysFenced) {
            return changed(before, entry, place, List.of(DeploymentPlan.RESTART), false, older);
        }
        VmChange none = new VmChange(
                entry.spec().name(),
                place.host(),
                VmChange.Kind.SAME,
                List.of(),
                false,
                older,
                false,
                entry.drift(),
                null);
        return new Step(none, entry, before, place);
    }

    /** Whether a VM has nothing to boot in place of the saved memory that it was created from. */
    static boolean onlyResumes(VmEntry vm) {
        return vm.asMade().spec().base() != null
                && vm.spec().linux() == null
                && vm.spec().boot().kernel() == null;
    }

    private Step changed(
            VmEntry before,
            VmEntry entry,
            Placement place,
            List<String> differences,
            boolean freshDisk,
            boolean older) {
        String name = entry.spec().name();
        if (onlyResumes(before) && !freshDisk) {
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    "cannot change " + String.join(", ", differences) + " of VM " + name
                            + ": it was started from the saved memory of a base, which only works with the original"
                            + " settings. Reset the VM with '--fresh-disk " + name + "'");
        }
        if (clusterState.goingTo(name).isPresent()) {
            throw new ClusterException(
                    ErrorCode.CONFLICT, "VM " + name + " is being migrated: try again when the migration has finished");
        }

        List<String> drift = before.drift() == null
                ? List.of()
                : before.drift().stream()
                        .filter(field -> differences.contains(field) || entry.hasDrifted(field))
                        .toList();
        boolean live = options.live().contains(name) && !freshDisk && LiveChanges.FIELDS.containsAll(differences);
        // The caller of a restore has saved the VM's state itself.
        // An unfinished replacement saves the disks again, because the VM may have run on them since.
        boolean saves = !options.back()
                && !before.hasDisposableDisks()
                && (freshDisk || before.awaitsDiskSnapshot() || before.awaitsDiskReset());
        VmEntry restarted = freshDisk
                ? DefaultReplication.withNewDisks(clusterState, entry)
                : DefaultReplication.atStart(clusterState, entry);
        // A failover can apply a live change to an earlier snapshot, so the VM keeps its ancestry.
        return new Step(
                new VmChange(
                        name,
                        place.host(),
                        VmChange.Kind.RESTART,
                        differences,
                        freshDisk,
                        older,
                        live,
                        drift.isEmpty() ? null : drift,
                        saves ? true : null),
                live ? entry.succeeding(before) : restarted,
                before,
                place);
    }
}
