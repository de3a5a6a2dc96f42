package dev.stardust.vm.state;

import com.fasterxml.jackson.annotation.JsonInclude;
import dev.stardust.chunk.manifest.Sha256;
import dev.stardust.vm.spec.MachineOptions;
import dev.stardust.vm.spec.PersistentMemory;
import dev.stardust.vm.spec.RunPolicy;
import dev.stardust.vm.spec.SnapshotPolicy;
import dev.stardust.vm.spec.VmSpec;
import dev.stardust.vm.spec.VolumeMount;
import dev.stardust.vm.upgrade.OldValues;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import java.util.function.ToIntFunction;
import java.util.function.UnaryOperator;

/**
 * The desired state of a VM, under the cluster state key {@code vms/NAME}.
 *
 * @param spec the resolved configuration
 * @param deployment the owning deployment; empty for a standalone VM
 * @param host the name of the host that the VM is pinned to; empty for any host
 * @param asked digest of the VM's spec before name resolution; null if an older version wrote the entry. While the
 *     digest is unchanged, a deploy leaves the VM alone, even if its image has been replaced
 * @param command the same kind of digest for the workload settings only
 * @param labels user labels, or null
 * @param passing true if the VM is removed when it exits ({@code --rm}), or null
 * @param at the snapshot that the VM last started from or was last saved to, or null
 * @param first the spec that a reset returns to, if the VM was restored from a snapshot; else null. Deploys keep it
 *     current
 * @param snapshots the snapshot schedule, or null
 * @param rules the restart policy and placement constraints, or null
 * @param revision the revision of its deployment that it runs; null if it has no deployment or an older version
 *     wrote the entry
 * @param drift the fields that {@code update} or {@code device} changed since the VM was created or deployed, or null
 * @param replicaGroup the name of the VM's entry in the deployment file, with the deployment's prefix; null for a
 *     standalone VM, or if Stardust 0.3 or earlier wrote the entry
 * @param exposedPorts the {@link ExposedPorts} of the image that the VM or its original was created from, or null
 * @param oneOffOf the deployment for which {@code deployment run} has created this standalone VM, or null
 */
public record VmEntry(
        ResolvedSpec spec,
        String deployment,
        String host,
        String asked,
        String command,
        Map<String, String> labels,
        Boolean passing,
        String at,
        ResolvedSpec first,
        SnapshotPolicy snapshots,
        RunPolicy rules,
        VmRevision revision,
        List<String> drift,
        @JsonInclude(JsonInclude.Include.NON_NULL) String replicaGroup,
        @JsonInclude(JsonInclude.Include.NON_NULL) List<String> exposedPorts,
        @JsonInclude(JsonInclude.Include.NON_NULL) String oneOffOf) {
    public VmEntry {
        exposedPorts = ExposedPorts.valid(exposedPorts);
        drift = drift == null || drift.isEmpty() ? null : List.copyOf(new TreeSet<>(drift));
    }

    /** Creates an entry from the user's spec and its resolved form. */
    public static VmEntry of(VmSpec said, ResolvedSpec spec, String deployment, String host) {
        Map<String, String> labels = said.labels().isEmpty() ? null : said.labels();
        return builder()
                .spec(spec)
                .deployment(deployment)
                .host(host)
                .asked(digest(said))
                .command(digest(said.workload()))
                .labels(labels)
                .at(said.base())
                .snapshots(said.snapshots())
                .rules(said.rules().equals(RunPolicy.NONE) ? null : said.rules())
                .replicaGroup(deployment.isEmpty() ? null : said.replicaGroup())
                .build();
    }

    private static String digest(Object spec) {
        return Sha256.of(Json.write(spec));
    }

    public VmEntry with(ResolvedSpec other) {
        return toBuilder().spec(other).build();
    }

    /** Returns a copy that is pinned to the host with that name. */
    public VmEntry pinnedTo(String other) {
        return toBuilder().host(other).build();
    }

    /** Returns a copy with other labels. */
    public VmEntry labelled(Map<String, String> others) {
        return toBuilder().labels(others).build();
    }

    /** Returns a copy with another snapshot schedule, or with none if {@code other} is null. */
    public VmEntry scheduled(SnapshotPolicy other) {
        return toBuilder().snapshots(other).build();
    }

    /** Returns a copy that is removed when the VM exits. */
    public VmEntry thatPasses() {
        return toBuilder().passing(true).build();
    }

    /** Returns a copy whose latest snapshot is {@code snapshot}. */
    public VmEntry at(String snapshot) {
        return toBuilder().at(snapshot).build();
    }

    /** Returns this VM restored to a snapshot. If the snapshot has no memory, a VM of a deployment boots its current revision. */
    public VmEntry back(ResolvedSpec other, String snapshot) {
        ContainerRules.requireSameRuntime(spec, other);
        ResolvedSpec saved = SpecChange.namingImages(SpecRestore.into(spec, other), this);
        MachineOptions durable = saved.extras().toBuilder()
                .durability(spec.extras().durability())
                .build();
        VmEntry restored = asMade().at(snapshot).restoredAs(saved.withExtras(durable));
        if (revision != null) {
            restored = restored.running(
                    VmRevision.of(revision.number()).growing(snapshot.equals(spec.base()) ? grownDisks() : null));
        }
        // Volumes that the VM does not have now may be gone, or on another host.
        boolean hasVolumes = volumeNames(spec).containsAll(volumeNames(restored.first));
        return other.base() == null && hasVolumes ? restored.updated() : restored;
    }

    private static List<String> volumeNames(ResolvedSpec vm) {
        return vm.extras().volumes().stream().map(VolumeMount::name).toList();
    }

    /** Returns this entry for a VM that runs {@code restored}. The present spec becomes {@link #first}. */
    public VmEntry restoredAs(ResolvedSpec restored) {
        return toBuilder().spec(restored).first(spec).build();
    }

    /** Returns the fields in which a VM of a deployment may differ from the revision that it boots; empty if it runs that revision. */
    public List<String> outdated() {
        Set<String> fields = new TreeSet<>(restoredDifferences());
        if (awaitsHost()) {
            fields.addAll(revision.pending());
        }
        return List.copyOf(fields);
    }

    private List<String> restoredDifferences() {
        if (first == null || deployment.isEmpty()) {
            return List.of();
        }
        List<String> fields = new ArrayList<>(SpecChange.outdated(spec, first));
        if (grownDisks() != null) {
            fields.add(SpecChange.DISK_SIZE);
        }
        return fields;
    }

    private List<ResolvedSpec.Disk> grownDisks() {
        return revision == null ? null : revision.grownDisks();
    }

    /** Returns the entry after the VM's next boot: a restored VM keeps its data and gets the configuration of its revision. */
    public VmEntry updated() {
        if (restoredDifferences().isEmpty()) {
            return this;
        }
        ResolvedSpec grown = grownDisks() == null ? spec : spec.withSystem(grownDisks(), spec.linux(), spec.workload());
        return with(SpecChange.reconfigured(grown, first)).running(revision == null ? null : revision.growing(null));
    }

    /** Whether the VM's host has yet to confirm the last change of this entry. */
    public boolean awaitsHost() {
        return revision != null && revision.pending() != null;
    }

    /** Whether a deploy or a restore is about to replace the VM's disks. */
    public boolean awaitsDiskReset() {
        return awaitsHost() && revision.resetsDisks() != null;
    }

    /** Whether a deploy is about to replace disks that must become a snapshot first. */
    public boolean awaitsDiskSnapshot() {
        return awaitsHost() && Boolean.TRUE.equals(revision.savesDisks());
    }

    /** Returns this entry once the disks that a deploy replaces have become a snapshot. */
    public VmEntry withSavedDisks() {
        return awaitsDiskSnapshot() ? running(revision.saved()) : this;
    }

    /** Whether a deploy may replace the VM's disks without keeping them. */
    public boolean hasDisposableDisks() {
        // Until its host confirms the replacement, the VM may write to the disks that a snapshot has saved.
        boolean mayHaveKeptDisks = awaitsHost() && revision.savesDisks() != null;
        return !mayHaveKeptDisks && (ruled().recreate() != null || !spec.hasWritableDisk());
    }

    /** Returns this entry for a VM that keeps the disks of {@code before}, which do not become disposable. */
    public VmEntry onKeptDisksOf(VmEntry before) {
        // Together with 'recreate', 'restartFrom: image' means that disposable disks need no copies.
        Boolean fromImage =
                (ruled().recreate() == null || before.ruled().fromImage() != null) ? ruled().fromImage() : null;
        RunPolicy lasting =
                ruled().toBuilder().recreate(null).fromImage(fromImage).build();
        return before.hasDisposableDisks() ? this : under(lasting.equals(RunPolicy.NONE) ? null : lasting);
    }

    /** Returns the most memory that the guest may have now, which includes what a deploy is about to remove. */
    public int heldMib() {
        return Math.max(spec.memoryMib(), revision == null || revision.heldMib() == null ? 0 : revision.heldMib());
    }

    /** Returns the larger of the VM's sizes now and after its next boot, at which a restored VM gets its revision back. */
    public int largestMib(ToIntFunction<ResolvedSpec> size) {
        int nowMib = size.applyAsInt(spec);
        return first == null || deployment.isEmpty() ? nowMib : Math.max(nowMib, size.applyAsInt(first));
    }

    /** Returns the VM's vCPUs, now or after its next boot. */
    public int mostCpus() {
        return largestMib(each -> each.cpus().count());
    }

    /** Returns this entry after the VM's host has taken it. */
    public VmEntry confirmed() {
        return awaitsHost() ? running(revision.confirmed()) : this;
    }

    /** Returns the revision that the VM boots. A VM that an older version deployed counts as being at {@code last}. */
    public int boots(int last) {
        return revision == null || revision.number() == 0 ? last : revision.number();
    }

    /** Returns the revision that the VM runs, or 0 if that is unknown. */
    public int runs(int last) {
        if (outdated().isEmpty()) {
            return boots(last);
        }
        return revision == null || revision.previous() == null ? 0 : revision.previous();
    }

    /** Returns this entry under a revision that changes nothing of the VM. */
    public VmEntry numbered(int number) {
        return running(revision == null ? VmRevision.of(number) : revision.numbered(number));
    }

    /** Returns this earlier entry with the disks that the VM has {@code now}: a rollback cannot shrink a disk or persistent memory. */
    public VmEntry onDisksOf(VmEntry now) {
        ResolvedSpec own = SpecChange.keepingMemorySize(SpecChange.onSameImages(spec, now.spec), now.spec);
        return first == null
                ? with(own)
                : with(SpecChange.keepingMemorySize(SpecChange.onSameImages(first, now.asMade().spec), now.spec))
                        .restoredAs(own);
    }

    /** Returns this entry after its host could not resize a disk. The VM is out of date until the next deploy. */
    public VmEntry notResized(List<ResolvedSpec.Disk> actual) {
        VmEntry kept = with(SpecChange.onSameImages(spec, spec.withSystem(actual, null, null)));
        return revision == null
                ? kept
                : kept.running(revision.growing(null).changing(0, List.of(SpecChange.DISK_SIZE), false));
    }

    /** Returns this entry of a backup with the disks that its host has, which may have grown or been replaced since the backup. */
    public VmEntry adoptingDisksOf(ResolvedSpec onHost) {
        ResolvedSpec actual = onHost.asWanted();
        ResolvedSpec own = SpecChange.keepingDisks(actual, spec.booting(), true);
        if (awaitsHost() || manifests(own).equals(manifests(spec))) {
            return this;
        }
        return asMade().restoredAs(own).running(revision == null ? null : revision.growing(null));
    }

    private static List<String> manifests(ResolvedSpec vm) {
        return vm.disks().stream().map(ResolvedSpec.Disk::manifest).toList();
    }

    /** Returns this entry with another {@link MachineOptions#durability}, which a reset keeps too. */
    VmEntry withDurability(String durability) {
        UnaryOperator<ResolvedSpec> changed = vm ->
                vm.withExtras(vm.extras().toBuilder().durability(durability).build());
        return toBuilder()
                .spec(changed.apply(spec))
                .first(first == null ? null : changed.apply(first))
                .build();
    }

    /** Returns the entry as it was before any restore. */
    public VmEntry asMade() {
        return first == null ? this : toBuilder().spec(first).first(null).build();
    }

    /** Returns this entry with another revision, or with none if {@code other} is null. */
    public VmEntry running(VmRevision other) {
        return toBuilder().revision(other).build();
    }

    /** Returns a copy with another {@link #drift}. */
    public VmEntry withDrift(List<String> fields) {
        return toBuilder().drift(fields).build();
    }

    /**
     * Returns this entry after a live change of {@code before}, with its snapshots if a failover can still use them.
     */
    public VmEntry succeeding(VmEntry before) {
        return at(SpecChange.outdatesSnapshots(before.spec, spec) ? null : before.at);
    }

    /** Whether {@link #drift} lists that field. */
    public boolean hasDrifted(String field) {
        return drift != null && drift.contains(field);
    }

    /** Returns this entry after its host gave the VM the size and devices of {@code actual}. A reset keeps them too. */
    public VmEntry resized(ResolvedSpec actual) {
        ResolvedSpec next =
                SpecChange.withResourcesOf(spec, actual, actual.asWanted().disks());
        List<String> fields = new ArrayList<>(SpecChange.resourceDifferences(spec, next));
        if (fields.isEmpty()) {
            return this;
        }
        VmEntry changed = with(next);
        if (first != null) {
            ResolvedSpec made = SpecChange.withFieldsOf(first, next, fields);
            fields.addAll(SpecChange.resourceDifferences(first, made));
            changed = with(made).restoredAs(next);
        }
        if (grownDisks() != null && !manifests(next).equals(manifests(spec))) {
            changed = changed.running(revision.growing(null));
        }
        fields.addAll(drift == null ? List.of() : drift);
        return changed.withDrift(fields);
    }

    /** Returns the replica group of a deployment's VM, also for an old entry. */
    public String replicaGroupOrGuess() {
        return replicaGroup != null ? replicaGroup : OldValues.replicaGroup(spec.name());
    }

    /** Whether a deployment's VM is in one of these replica groups. */
    public boolean belongsTo(Set<String> replicaGroups) {
        // An old entry may also be a single VM, whose group has its whole name.
        return replicaGroups.contains(replicaGroupOrGuess())
                || (replicaGroup == null && replicaGroups.contains(spec.name()));
    }

    /** Returns the spread group; empty if the VM has none. */
    public String group() {
        return spec.spread() == null ? "" : spec.spread();
    }

    /** Returns a copy with other rules, or with none if {@code others} is null. */
    public VmEntry under(RunPolicy others) {
        return toBuilder().rules(others).build();
    }

    /** Returns the rules, or the defaults if none are set. */
    public RunPolicy ruled() {
        return rules == null ? RunPolicy.NONE : rules;
    }

    /** Whether the VM restarts on another host when its host fails. */
    public boolean failsOver() {
        return boundBy().isEmpty();
    }

    /** Returns why the VM cannot fail over, or empty if it can. */
    public Optional<String> boundBy() {
        RunPolicy asked = ruled();
        if (!asked.runsAgain()) {
            return Optional.of("its restart policy is 'never'");
        }
        if (asked.from() == RunPolicy.Origin.HOST) {
            return Optional.of("it has 'restartFrom: host'");
        }
        if (!spec.extras().folders().isEmpty()) {
            return Optional.of("it mounts a host directory");
        }
        if (host != null && !host.isEmpty()) {
            return Optional.of("it was started with --host");
        }
        if (!asked.acceptsLoss()) {
            if (asked.localDisks() != null
                    && spec.hasWritableDisk()
                    && !spec.extras().replicatesDisks()) {
                return Optional.of("its disks have 'durability: local'");
            }
            PersistentMemory memory = spec.extras().persistentMemory();
            if (memory != null && !memory.replicated()) {
                return Optional.of("its persistent memory is not replicated");
            }
        }
        return spec.extras().volumes().stream()
                .filter(volume ->
                        volume.replicated() == null && (volume.readOnly() || asked.from() != RunPolicy.Origin.SNAPSHOT))
                .findFirst()
                .map(volume -> volume.readOnly()
                        ? "it mounts volume " + volume.name() + " read-only"
                        : "its volume " + volume.name() + " is not replicated");
    }

    /** Returns a builder with the defaults. */
    public static Builder builder() {
        return new Builder();
    }

    /** Returns a builder with the values of this record. */
    public Builder toBuilder() {
        return builder()
                .spec(spec)
                .deployment(deployment)
                .host(host)
                .asked(asked)
                .command(command)
                .labels(labels)
                .passing(passing)
                .at(at)
                .first(first)
                .snapshots(snapshots)
                .rules(rules)
                .revision(revision)
                .drift(drift)
                .replicaGroup(replicaGroup)
                .exposedPorts(exposedPorts)
                .oneOffOf(oneOffOf);
    }

    /** Creates and copies this record. */
    public static final class Builder {
        private ResolvedSpec spec;
        private String deployment = "";
        private String host = "";
        private String asked;
        private String command;
        private Map<String, String> labels;
        private Boolean passing;
        private String at;
        private ResolvedSpec first;
        private SnapshotPolicy snapshots;
        private RunPolicy rules;
        private VmRevision revision;
        private List<String> drift;
        private String replicaGroup;
        private List<String> exposedPorts;
        private String oneOffOf;

        private Builder() {}

        public Builder spec(ResolvedSpec value) {
            spec = value;
            return this;
        }

        public Builder deployment(String value) {
            deployment = value;
            return this;
        }

        public Builder host(String value) {
            host = value;
            return this;
        }

        public Builder asked(String value) {
            asked = value;
            return this;
        }

        public Builder command(String value) {
            command = value;
            return this;
        }

        public Builder labels(Map<String, String> value) {
            labels = value;
            return this;
        }

        public Builder passing(Boolean value) {
            passing = value;
            return this;
        }

        public Builder at(String value) {
            at = value;
            return this;
        }

        public Builder first(ResolvedSpec value) {
            first = value;
            return this;
        }

        public Builder snapshots(SnapshotPolicy value) {
            snapshots = value;
            return this;
        }

        public Builder rules(RunPolicy value) {
            rules = value;
            return this;
        }

        public Builder revision(VmRevision value) {
            revision = value;
            return this;
        }

        public Builder drift(List<String> value) {
            drift = value;
            return this;
        }

        public Builder replicaGroup(String value) {
            replicaGroup = value;
            return this;
        }

        public Builder exposedPorts(List<String> value) {
            exposedPorts = value;
            return this;
        }

        public Builder oneOffOf(String value) {
            oneOffOf = value;
            return this;
        }

        public VmEntry build() {
            return new VmEntry(
                    spec,
                    deployment,
                    host,
                    asked,
                    command,
                    labels,
                    passing,
                    at,
                    first,
                    snapshots,
                    rules,
                    revision,
                    drift,
                    replicaGroup,
                    exposedPorts,
                    oneOffOf);
        }
    }
}
