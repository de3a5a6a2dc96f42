package dev.stardust.ops.cluster.backup;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.ops.api.input.Names;
import dev.stardust.ops.workload.deployment.CloneOverrides;
import dev.stardust.ops.workload.deployment.OwnVolumes;
import dev.stardust.vm.spec.DeployOverrides;
import dev.stardust.vm.spec.SharedMount;
import dev.stardust.vm.spec.VmSpec;
import dev.stardust.vm.spec.VolumeMount;
import dev.stardust.vm.spec.network.ClusterInterface;
import dev.stardust.vm.state.CloneEntry;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.Revision;
import dev.stardust.vm.state.SnapshotEntry;
import dev.stardust.vm.state.VmEntry;
import dev.stardust.vm.state.VolumeOwner;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.HashSet;
import java.util.Iterator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.function.Function;
import java.util.function.UnaryOperator;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * Turns the backup of one deployment into a confined copy. Its VMs, volumes and networks get the names that a deploy of its
 * file gives them, so the copy shares only the secrets. Has no side effects.
 */
final class RenamedDeployment {
    private static final Pattern NAME = Pattern.compile("[a-z0-9-]{1,40}");
    private static final int SNAPSHOT_STEM_CHARS = 28;

    private final String oldName;
    private final String name;
    private final String oldPrefix;
    private final StoredFile file;

    /** The entry of the copy's file for each VM of the original's file. */
    private final Map<String, VmSpec> inFile = new HashMap<>();

    private final Map<String, String> volumeNames = new HashMap<>();
    private final Set<String> networks = new HashSet<>();

    private RenamedDeployment(String oldName, String name, StoredFile original, DeployOverrides overrides) {
        this.oldName = oldName;
        this.name = name;
        oldPrefix = original.spec() == null ? oldName + "-" : original.spec().prefix();
        file = original.overriding(overrides, "restore of " + oldName + " from a backup");
        pair(original.vms(), file.vms());
    }

    /** @param confinement returns the options of the copy, for the original's file */
    static BackupState of(
            BackupState original,
            String oldName,
            String name,
            StoredFile file,
            Function<StoredFile, DeployOverrides> confinement) {
        if (!NAME.matcher(name).matches()) {
            throw new ClusterException(
                    ErrorCode.USAGE,
                    "invalid deployment name " + Names.printable(name)
                            + ": use 1 to 40 characters from a-z, 0-9 and -");
        }
        return new RenamedDeployment(oldName, name, file, confinement.apply(file)).rename(original);
    }

    /** File servers are sorted by name, so they are found through their clients. */
    private void pair(List<VmSpec> original, List<VmSpec> copied) {
        Map<String, VmSpec> byName = copied.stream().collect(Collectors.toMap(VmSpec::name, vm -> vm));
        Iterator<VmSpec> copies =
                copied.stream().filter(vm -> !vm.extras().fileServer()).iterator();
        original.stream().filter(vm -> !vm.extras().fileServer()).forEach(vm -> {
            VmSpec copy = copies.next();
            inFile.put(vm.name(), copy);
            for (int i = 0; i < vm.extras().volumes().size(); i++) {
                volumeNames.put(
                        vm.extras().volumes().get(i).name(),
                        copy.extras().volumes().get(i).name());
            }
            for (int i = 0; i < vm.extras().shares().size(); i++) {
                SharedMount share = copy.extras().shares().get(i);
                volumeNames.put(vm.extras().shares().get(i).volume(), share.volume());
                inFile.put(vm.extras().shares().get(i).server(), byName.get(share.server()));
            }
        });
    }

    private BackupState rename(BackupState original) {
        Map<String, VmEntry> all = original.allVms();
        Map<String, SnapshotEntry> snapshots = BackupSelection.snapshotsOf(original);
        Stream.concat(
                        all.values().stream().map(VmEntry::spec),
                        snapshots.values().stream().map(SnapshotEntry::spec))
                .forEach(this::nameImageVolumes);
        Map<String, BackupState.Volume> volumes = new TreeMap<>();
        newNames(original.volumes().keySet(), this::volumeName, VolumeMount::wrongName)
                .forEach((volume, old) ->
                        volumes.put(volume, original.volumes().get(old).ownedBy(new VolumeOwner(name, null))));
        Map<String, VmEntry> vms = new TreeMap<>();
        Map<String, VmEntry> stopped = new TreeMap<>();
        newNames(
                        all.keySet(),
                        this::vmName,
                        vm -> NAME.matcher(vm).matches() ? "" : "a VM's name has at most 40 characters")
                .forEach((vm, old) -> {
                    // A scheduled job that the backup has caught running would do the original's work again.
                    boolean starts = original.vms().containsKey(old)
                            && all.get(old).ruled().schedule() == null;
                    (starts ? vms : stopped).put(vm, copy(all.get(old)));
                });
        Map<String, String> entries = new TreeMap<>();
        original.keys(Kind.SECRETS, Kind.SECRET_VERSIONS)
                .forEach(key -> entries.put(key, original.entries().get(key)));
        snapshots.values().forEach(snapshot -> addSnapshot(snapshot, entries));
        entries.put(Kind.DEPLOYMENTS.key(name), original.entries().get(Kind.DEPLOYMENTS.key(oldName)));
        // The earlier revisions describe the original's VMs, so a rollback must not apply them to the copy.
        entries.put(Kind.REVISIONS.key(Revision.name(name, 1)), Kind.REVISIONS.write(file.revision()));
        entries.put(
                Kind.CLONES.key(name),
                Kind.CLONES.write(new CloneEntry(oldName, null, null, null, Set.of(), networks)));
        List<String> warnings = new ArrayList<>(original.warnings());
        warnings.add(CloneOverrides.confinementOf(name));
        if (!original.keys(Kind.MEMORIES).isEmpty()) {
            warnings.add("the persistent memory of a copy starts empty");
        }
        return new BackupState(entries, volumes, vms, stopped, original.keyId(), warnings);
    }

    /** The volumes that an image declares are not in the file. They are named after their VM. */
    private void nameImageVolumes(ResolvedSpec vm) {
        for (VolumeMount mount : vm.extras().volumes()) {
            String ofImage = VolumeMount.nameFor(vm.name(), mount.path());
            if (mount.name().equals(ofImage) || OwnVolumes.isSubstitute(mount.name(), ofImage)) {
                volumeNames.putIfAbsent(ofImage, VolumeMount.nameFor(vmName(vm.name()), mount.path()));
            }
        }
    }

    private void addSnapshot(SnapshotEntry snapshot, Map<String, String> entries) {
        ResolvedSpec vm = copy(snapshot.spec());
        String stem = vm.name().substring(0, Math.min(vm.name().length(), SNAPSHOT_STEM_CHARS)) + "-backup";
        String key = Kind.SNAPSHOTS.key(stem);
        for (int n = 2; entries.containsKey(key); n++) {
            key = Kind.SNAPSHOTS.key(stem + "-" + n);
        }
        entries.put(key, Kind.SNAPSHOTS.write(snapshot.toBuilder().spec(vm).build()));
    }

    /** Returns the old name for each new one. {@code problemOf} returns an empty text for a valid name. */
    private static Map<String, String> newNames(
            Collection<String> oldNames, UnaryOperator<String> newName, UnaryOperator<String> problemOf) {
        Map<String, String> names = new LinkedHashMap<>();
        for (String old : oldNames) {
            String renamed = newName.apply(old);
            if (!problemOf.apply(renamed).isEmpty()) {
                throw new ClusterException(
                        ErrorCode.USAGE,
                        old + " would become " + renamed + ", but " + problemOf.apply(renamed)
                                + ". Choose a shorter name");
            }
            String other = names.put(renamed, old);
            if (other != null) {
                throw new ClusterException(
                        ErrorCode.CONFLICT,
                        other + " and " + old + " would both become " + renamed
                                + ". Restore the deployment under its own name, or only its volumes");
            }
        }
        return names;
    }

    private String vmName(String old) {
        return inFile.containsKey(old) ? inFile.get(old).name() : renamed(old);
    }

    /** The copy of a substitute gets the plain name, because a long name's substitute contains a hash of that name. */
    private String volumeName(String old) {
        return Optional.ofNullable(volumeNames.get(old))
                .or(() -> volumeNames.entrySet().stream()
                        .filter(names -> OwnVolumes.isSubstitute(old, names.getKey()))
                        .map(Map.Entry::getValue)
                        .findFirst())
                .orElseGet(() -> renamed(old));
    }

    /** Returns the new name of something that the file does not list. */
    private String renamed(String old) {
        return old == null ? null : name + "-" + (old.startsWith(oldPrefix) ? old.substring(oldPrefix.length()) : old);
    }

    private VmEntry copy(VmEntry vm) {
        return vm.toBuilder()
                .deployment(name)
                .spec(copy(vm.spec()))
                .first(vm.first() == null ? null : copy(vm.first()))
                .rules(
                        vm.rules() == null
                                ? null
                                : vm.rules().toBuilder()
                                        .with(renamed(vm.rules().with()))
                                        .http(List.of())
                                        .build())
                .replicaGroup(
                        inFile.containsKey(vm.spec().name())
                                ? inFile.get(vm.spec().name()).replicaGroup()
                                : renamed(vm.replicaGroup()))
                .at(null)
                .revision(null)
                .build();
    }

    private ResolvedSpec copy(ResolvedSpec vm) {
        return vm.toBuilder()
                .name(vmName(vm.name()))
                .id(null)
                .spread(vm.spread() == null ? null : vm.spread().replaceFirst("^[^/]*", name))
                .networks(interfacesOf(vm))
                .extras(vm.extras()
                        .withShares(vm.extras().shares().stream()
                                .map(share -> new SharedMount(
                                        volumeName(share.volume()),
                                        vmName(share.server()),
                                        share.path(),
                                        share.subpath(),
                                        share.readOnly(),
                                        share.populate()))
                                .toList()))
                .build()
                .withRegions(null)
                .withVolumes(vm.extras().volumes().stream()
                        .map(mount ->
                                mount.asWanted().named(volumeName(mount.name())).now(mount.content()))
                        .toList());
    }

    /** Omits the interfaces with NAT or a bridge, through which the copy would reach the original. */
    private List<ResolvedSpec.Nic> interfacesOf(ResolvedSpec vm) {
        return vm.networks().stream()
                .filter(nic -> nic.cluster() != null)
                .map(nic -> {
                    ClusterInterface cluster = Stream.ofNullable(inFile.get(vm.name()))
                            .flatMap(entry -> entry.networks().stream())
                            .map(VmSpec.Network::cluster)
                            .findFirst()
                            .orElseGet(() -> copy(nic.cluster()));
                    networks.addAll(cluster.networks());
                    return new ResolvedSpec.Nic(null, null, nic.mtu(), nic.limitMbits(), List.of(), null, cluster);
                })
                .toList();
    }

    private ClusterInterface copy(ClusterInterface cluster) {
        Set<String> joined = newNames(
                        cluster.networks(),
                        this::renamed,
                        network -> ClusterInterface.NETWORK.matcher(network).matches()
                                ? ""
                                : "expected " + ClusterInterface.NETWORK_RULE)
                .keySet();
        return new ClusterInterface(List.copyOf(joined), cluster.names(), name + "-", List.of(), List.of(), List.of());
    }
}
