package dev.stardust.ops.workload.deployment;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.ops.api.Caller;
import dev.stardust.ops.api.input.SpecParser;
import dev.stardust.ops.resource.Vms;
import dev.stardust.vm.spec.BindMount;
import dev.stardust.vm.spec.DeployOverrides;
import dev.stardust.vm.spec.DeploymentSpec;
import dev.stardust.vm.spec.VmSpec;
import dev.stardust.vm.spec.VolumeMount;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.Revision;
import dev.stardust.vm.state.VmEntry;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * A standalone VM with the settings of a deployment's entry, as for {@code docker compose run}.
 *
 * @param file the current revision's file
 * @param service the entry's first VM in that file
 * @param own the request's name, command, variables, user, working directory and terminal
 */
record OneOffVm(
        ClusterState clusterState,
        String deployment,
        Revision revision,
        DeploymentSpec file,
        VmSpec service,
        VmSpec own,
        boolean skipsBusy) {
    private static final int MAX_NAMED = 30;
    private static final Set<String> FIELDS =
            Set.of("name", "command", "args", "env", "user", "workdir", "tty", "stdin");

    /** Reads a request to run a VM. Its {@code service} has the fields {@code deployment}, {@code entry} and {@code skipBusyVolumes}. */
    static OneOffVm of(ClusterState clusterState, ObjectNode request, Caller caller) {
        JsonNode source = request.remove("service");
        String deployment = source.path("deployment").asText();
        caller.requireCovered("deployment name", deployment);
        clusterState.require(Kind.DEPLOYMENTS, "deployment", deployment);
        Map.Entry<Integer, Revision> last =
                Revision.all(clusterState, deployment).lastEntry();
        if (last == null) {
            throw new ClusterException(
                    ErrorCode.REFUSED, "deployment " + deployment + " has no stored file: deploy it once more");
        }
        request.fieldNames().forEachRemaining(field -> {
            if (!FIELDS.contains(field)) {
                throw new ClusterException(
                        ErrorCode.USAGE, "a one-off VM takes '" + field + "' from its service: remove the field");
            }
        });
        Revision revision = last.getValue();
        DeploymentSpec file = SpecParser.parse(revision.file(), revision.text(), Map.of(), revision.overridesOrNone());
        return new OneOffVm(
                clusterState,
                deployment,
                revision,
                file,
                find(file, source.path("entry").asText()),
                SpecParser.parseOne(request, DeployOverrides.NONE).vms().get(0),
                source.path("skipBusyVolumes").asBoolean());
    }

    /** A Compose service whose name is no valid entry has that name as an alias. */
    private static VmSpec find(DeploymentSpec file, String entry) {
        List<VmSpec> all =
                file.vms().stream().filter(vm -> !vm.extras().fileServer()).toList();
        return Stream.concat(
                        all.stream().filter(vm -> vm.replicaGroup().equals(file.prefix() + entry)),
                        all.stream().filter(vm -> vm.networks().stream()
                                .anyMatch(network -> network.cluster() != null
                                        && network.cluster().names().contains(entry.toLowerCase(Locale.ROOT)))))
                .findFirst()
                .orElseThrow(() -> new ClusterException(
                        ErrorCode.NOT_FOUND,
                        "deployment " + file.name() + " has no service " + entry.replaceAll("\\p{Cc}", "?")
                                + ": choose one of "
                                + all.stream()
                                        .map(vm -> vm.replicaGroup()
                                                .substring(file.prefix().length()))
                                        .distinct()
                                        .limit(MAX_NAMED)
                                        .collect(Collectors.joining(", "))));
    }

    /** @param all the state of the cluster's VMs */
    VmSpec spec(Vms.Vm[] all) {
        if (service.base() != null || service.disks().isEmpty()) {
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    "VM " + service.name()
                            + " does not boot from an image, so it has no one-off VMs: use 'stardust clone'");
        }
        Set<String> active = Stream.of(all)
                .filter(vm -> !Set.of("stopped", "ended", "failed").contains(vm.state()))
                .map(Vms.Vm::name)
                .collect(Collectors.toSet());
        service.extras().shares().stream()
                .filter(share -> !active.contains(share.server()))
                .findFirst()
                .ifPresent(share -> {
                    throw new ClusterException(
                            ErrorCode.CONFLICT,
                            "cannot mount volume " + share.volume()
                                    + ": its file server is not running. Run 'stardust start " + share.server()
                                    + "' first");
                });
        List<VolumeMount> deployed = clusterState
                .find(Kind.VMS, service.name())
                .map(vm -> vm.spec().extras().volumes())
                .orElse(List.of());
        List<VolumeMount> planned = plannedVolumes();
        List<VolumeMount> volumes = service.extras().volumes().stream()
                // As in Docker, a one-off VM does not get the service's anonymous volumes.
                .filter(mount -> !mount.name().startsWith(VolumeMount.nameFor(service.replicaGroup(), mount.path())))
                .map(mount -> deployed.stream()
                        .filter(had -> had.path().equals(mount.path()))
                        .findFirst()
                        .map(had -> mount.named(had.name()).sized(0))
                        .orElseGet(() -> planned.get(service.extras().volumes().indexOf(mount))))
                .filter(mount -> !skipsBusy || isFree(mount, active))
                .toList();
        volumes.stream().filter(mount -> !isFree(mount, active)).findFirst().ifPresent(mount -> {
            String user = clusterState.usersOf(mount.name()).stream()
                    .filter(active::contains)
                    .findFirst()
                    .orElseThrow();
            throw new ClusterException(
                    ErrorCode.CONFLICT,
                    "cannot mount volume " + mount.name() + " in a second VM while " + user
                            + " uses it. Run the command there with 'stardust exec " + user
                            + " COMMAND', stop that VM, or add --skip-busy-volumes. To use the volume from several VMs, give it 'shared: true'");
        });
        List<BindMount> folders = service.extras().folders().stream()
                .filter(mount -> !skipsBusy || isFree(mount, active))
                .toList();
        return service.oneOff(own.name(), own.workload(), volumes, folders);
    }

    /** Returns the service's mounts with the volumes that a deploy would choose. No image is needed for that choice. */
    private List<VolumeMount> plannedVolumes() {
        List<VmEntry> vms = file.vms().stream()
                .map(vm -> VmEntry.of(
                        vm,
                        ResolvedSpec.builder()
                                .name(vm.name())
                                .boot(vm.boot())
                                .extras(vm.extras())
                                .build(),
                        deployment,
                        ""))
                .toList();
        OwnVolumes volumes = new OwnVolumes(clusterState, file, vms);
        List<VmEntry> wanted = List.of(vms.get(file.vms().indexOf(service)));
        return volumes.applied(FirstReplicaVolumes.applied(clusterState, deployment, wanted, volumes))
                .get(0)
                .spec()
                .extras()
                .volumes();
    }

    /** Bound directories are on the service's host, whichever node has received the request. */
    String hostOr(String requested) {
        return !requested.isEmpty() || service.extras().folders().isEmpty()
                ? requested
                : clusterState
                        .find(Kind.PLACEMENTS, service.name())
                        .map(place -> clusterState.hostName(place.host()))
                        .orElse(requested);
    }

    /** The host refuses a second writer. Containers share the host's locks, so they can write together. */
    private boolean isFree(BindMount mount, Set<String> active) {
        return clusterState.index().vmsOf(deployment).stream()
                .filter(active::contains)
                .map(user -> clusterState.vms().get(user).spec())
                .filter(user -> !(user.hypervisor().sharesHostLocks()
                        && service.hypervisor().sharesHostLocks()))
                .flatMap(user -> user.extras().folders().stream())
                .noneMatch(mount::excludes);
    }

    private boolean isFree(VolumeMount mount, Set<String> active) {
        return clusterState.usersOf(mount.name()).stream()
                .filter(active::contains)
                .flatMap(user -> clusterState.vms().get(user).spec().extras().volumes().stream())
                .noneMatch(mount::excludes);
    }
}
