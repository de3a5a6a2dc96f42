package dev.stardust.ops.backup;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.ops.input.Names;
import dev.stardust.vm.catalog.Kind;
import dev.stardust.vm.catalog.ResolvedSpec;
import dev.stardust.vm.catalog.VmEntry;
import dev.stardust.vm.network.ClusterInterface;
import dev.stardust.vm.spec.SharedMount;
import dev.stardust.vm.spec.VolumeMount;
import java.util.Collection;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.function.UnaryOperator;
import java.util.regex.Pattern;

/**
 * Turns the backup of one deployment into a copy that can run beside the original. All of its VMs, volumes and networks
 * get the new name as their prefix, so the copy shares only the secrets. Has no side effects.
 */
final class RenamedDeployment {
    private static final Pattern NAME = Pattern.compile("[a-z0-9-]{1,40}");

    private final String oldPrefix;
    private final String name;
    private final Set<String> warnings = new LinkedHashSet<>();

    private RenamedDeployment(String oldName, String name) {
        this.oldPrefix = oldName + "-";
        this.name = name;
    }

    static BackupState of(BackupState original, String oldName, String name) {
        if (!NAME.matcher(name).matches()) {
            throw new ClusterException(
                    ErrorCode.USAGE,
                    "invalid deployment name " + Names.printable(name)
                            + ": use 1 to 40 characters from a-z, 0-9 and -");
        }
        return new RenamedDeployment(oldName, name).rename(original, oldName);
    }

    private BackupState rename(BackupState original, String oldName) {
        // The revisions describe the original's VMs, so a rollback must not apply them to the copy.
        Map<String, String> entries = new TreeMap<>();
        original.keys(Kind.SECRETS, Kind.SECRET_VERSIONS)
                .forEach(key -> entries.put(key, original.entries().get(key)));
        entries.put(Kind.DEPLOYMENTS.key(name), original.entries().get(Kind.DEPLOYMENTS.key(oldName)));
        Optional.ofNullable(original.entries().get(Kind.SCHEDULES.key(oldName)))
                .filter(jobs -> !original.entries().containsKey(Kind.CLONES.key(oldName))) // A clone's jobs are off.
                .ifPresent(value -> entries.put(Kind.SCHEDULES.key(name), value));
        warnings.addAll(original.warnings());
        if (!original.keys(Kind.MEMORIES).isEmpty()) {
            warnings.add("the persistent memory of a copy starts empty");
        }
        Map<String, BackupState.Volume> volumes = new TreeMap<>();
        newNames(original.volumes().keySet(), VolumeMount::wrongName)
                .forEach((volume, old) -> volumes.put(volume, original.volumes().get(old)));
        Map<String, VmEntry> vms = new TreeMap<>();
        Map<String, VmEntry> stopped = new TreeMap<>();
        Map<String, VmEntry> all = original.allVms();
        newNames(all.keySet(), vm -> NAME.matcher(vm).matches() ? "" : "a VM's name has at most 40 characters")
                .forEach((vm, old) -> (original.vms().containsKey(old) ? vms : stopped).put(vm, copy(all.get(old))));
        return new BackupState(entries, volumes, vms, stopped, original.keyId(), List.copyOf(warnings));
    }

    /** Returns the old name for each new one. {@code problemOf} returns an empty text for a valid name. */
    private Map<String, String> newNames(Collection<String> oldNames, UnaryOperator<String> problemOf) {
        Map<String, String> names = new LinkedHashMap<>();
        for (String old : oldNames) {
            String renamed = renamed(old);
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
                                        .build())
                .replicaGroup(renamed(vm.replicaGroup()))
                .at(null)
                .revision(null)
                .build();
    }

    private ResolvedSpec copy(ResolvedSpec vm) {
        return vm.toBuilder()
                .name(renamed(vm.name()))
                .id(null)
                .spread(vm.spread() == null ? null : vm.spread().replaceFirst("^[^/]*", name))
                .networks(vm.networks().stream().map(this::copy).toList())
                .extras(vm.extras()
                        .withShares(vm.extras().shares().stream()
                                .map(share -> new SharedMount(
                                        renamed(share.volume()),
                                        renamed(share.server()),
                                        share.path(),
                                        share.subpath(),
                                        share.readOnly(),
                                        share.populate()))
                                .toList()))
                .build()
                .withRegions(null)
                .withVolumes(vm.extras().volumes().stream()
                        .map(mount -> new VolumeMount(
                                renamed(mount.name()),
                                mount.path(),
                                mount.readOnly(),
                                mount.sizeMib(),
                                mount.content(),
                                null,
                                mount.replicated(),
                                mount.dedup(),
                                mount.populate()))
                        .toList());
    }

    private ResolvedSpec.Nic copy(ResolvedSpec.Nic nic) {
        ClusterInterface cluster = nic.cluster();
        if (!nic.ports().isEmpty() || (cluster != null && !cluster.ports().isEmpty())) {
            warnings.add("the copy publishes no ports. To add them, deploy its file with --name " + name
                    + " and --port. A deployment file needs 'prefix: true' for that");
        }
        return new ResolvedSpec.Nic(
                nic.bridge(),
                null,
                nic.mtu(),
                nic.limitMbits(),
                List.of(),
                null,
                cluster == null ? null : copy(cluster));
    }

    private ClusterInterface copy(ClusterInterface cluster) {
        Set<String> networks = newNames(
                        cluster.networks(),
                        network -> ClusterInterface.NETWORK.matcher(network).matches()
                                ? ""
                                : "expected " + ClusterInterface.NETWORK_RULE)
                .keySet();
        return new ClusterInterface(List.copyOf(networks), cluster.names(), name + "-", List.of(), cluster.egress());
    }
}
