package dev.stardust.ops.compose;

import dev.stardust.ops.resource.Deployments;
import dev.stardust.ops.resource.Nodes;
import dev.stardust.ops.resource.Volumes.Volume;
import dev.stardust.vm.spec.FileServers;
import dev.stardust.vm.spec.VolumeMount;
import dev.stardust.vm.state.HostEntry;
import java.net.URI;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.function.Function;
import java.util.function.Supplier;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/** The facts about a cluster that decide how a project is translated. Each is requested on first use. */
public final class DeployedState {
    private static final Pattern LATER_REPLICA = Pattern.compile(".+(-(?:[2-9]|[1-9][0-9]+))");

    private final Supplier<Volume[]> volumeSource;
    private final Supplier<Nodes.Host[]> hostSource;
    private final Function<String, Optional<Deployments.Details>> deployments;
    private List<Volume> volumes;
    private Boolean upgraded;
    private final Map<String, Optional<Deployments.Details>> details = new HashMap<>();

    /** @param deployments returns the deployment of a name, if it exists */
    public DeployedState(
            Supplier<Volume[]> volumes,
            Supplier<Nodes.Host[]> hosts,
            Function<String, Optional<Deployments.Details>> deployments) {
        this.deployments = deployments;
        volumeSource = volumes;
        hostSource = hosts;
    }

    /** Returns the state of a new cluster, for a translation that has no node. */
    public static DeployedState empty() {
        return new DeployedState(() -> new Volume[0], () -> new Nodes.Host[0], name -> Optional.empty());
    }

    /** Returns the choice of {@code --binds} that a deployment remembers. */
    public Binds bindsOf(String deployment) {
        return fileOf(deployment).map(Binds::rememberedIn).orElse(Binds.ON_HOST);
    }

    /** Whether a deployment remembers {@code --runtime container}. */
    boolean runsContainers(String deployment) {
        return fileOf(deployment).filter(ChosenRuntime::isContainer).isPresent();
    }

    private Optional<String> fileOf(String deployment) {
        return details.computeIfAbsent(deployment, deployments)
                .flatMap(found -> found.history().stream().reduce((earlier, later) -> later))
                .map(Deployments.Version::text);
    }

    /** Returns the variables with the first URL of each service of a clone. They omit the key, which the guest never needs. */
    Map<String, String> variablesOf(String deployment) {
        Map<String, String> variables = new HashMap<>();
        details.computeIfAbsent(deployment, deployments)
                .filter(found -> found.summary() != null && found.summary().cloneOf() != null)
                .map(Deployments.Details::routes)
                .orElse(List.of())
                .forEach(route -> {
                    String service = route.service().toUpperCase(Locale.ROOT).replace('-', '_');
                    variables.putIfAbsent("STARDUST_URL_" + service, route.url().replaceFirst("/$", ""));
                    variables.putIfAbsent(
                            "STARDUST_HOST_" + service, URI.create(route.url()).getHost());
                });
        return variables;
    }

    /** A leader of 0.4 neither stops a service for a job that needs its volume, nor knows the update settings of a service. */
    boolean isUpgraded() {
        if (upgraded == null) {
            upgraded = Stream.of(hostSource.get())
                    .filter(host -> host.state().equals("alive"))
                    .allMatch(host -> host.level() != null && host.level() >= HostEntry.SAFE_DEFAULTS_LEVEL);
        }
        return upgraded;
    }

    /**
     * Whether the replicas of a service have separate volumes, as they had by default in 0.4. Sharing the first would hide the data
     * of the others.
     *
     * @param others the names of the project's other volumes
     */
    boolean isSplit(String deployment, String name, Set<String> others) {
        if (volumes().stream().anyMatch(volume -> volume.vms().contains(FileServers.nameFor(name)))) {
            return false;
        }
        return volumes().stream()
                .filter(volume -> !others.contains(volume.name()))
                .filter(volume ->
                        volume.deployment() == null || volume.deployment().equals(deployment))
                .anyMatch(volume -> volume.vms().isEmpty()
                        ? isOfReplica(volume, name, "-2")
                        : volume.vms().stream()
                                .map(LATER_REPLICA::matcher)
                                .anyMatch(vm -> vm.matches()
                                        && vm.group().startsWith(deployment + "-")
                                        && isOfReplica(volume, name, vm.group(1))));
    }

    /** Whether a bound directory's data is in {@code NAME-1}, the volume that version 0.4 gave a single replica. */
    boolean isInFirstReplica(String name) {
        Optional<Volume> plain =
                volumes().stream().filter(volume -> volume.name().equals(name)).findFirst();
        return volumes().stream()
                .filter(volume -> volume.name().equals(name + "-1"))
                .anyMatch(first -> plain.isEmpty()
                        || (plain.get().vms().isEmpty() && !first.vms().isEmpty()));
    }

    private List<Volume> volumes() {
        if (volumes == null) {
            volumes = List.of(volumeSource.get());
        }
        return volumes;
    }

    private static boolean isOfReplica(Volume volume, String name, String suffix) {
        return volume.name().equals(VolumeMount.shortened(name + suffix));
    }
}
