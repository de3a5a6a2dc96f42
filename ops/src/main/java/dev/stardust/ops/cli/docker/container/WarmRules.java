package dev.stardust.ops.cli.docker.container;

import dev.stardust.ops.cli.docker.http.Json;
import java.util.HashSet;
import java.util.List;
import java.util.Locale;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Stream;

/** Decides whether a container's first start is the same as that of any other container with its settings. */
final class WarmRules {
    static final String LABEL = "dev.stardust.warm";

    /** These fields of a VM are set for each copy, and do not affect how its service starts. */
    static final List<String> OWN_FIELDS =
            List.of("name", "labels", "networks", "aliases", "egress", "restart", "ttlS");

    private WarmRules() {}

    /** Returns why a container cannot resume from a snapshot. */
    static Optional<String> whyCold(Container container, List<Container> all) {
        if ("false".equals(container.labels().get(LABEL))) {
            return Optional.of("it has the label " + LABEL + "=false");
        } else if (!container.mounts.isEmpty()) {
            return Optional.of("it mounts a volume or a directory");
        } else if (container.config.path("OpenStdin").asBoolean()
                || container.hasTerminal()
                || !container.attachments.isEmpty()) {
            return Optional.of("it has standard input, a terminal or an attached client");
        } else if (awaitedPorts(container).isEmpty() && !container.hasHealthCheck()) {
            return Optional.of("it has no port and no health check that would show when it is ready");
        } else if (container.networks.isEmpty() || container.networks.containsKey(DockerNetworks.NONE)) {
            return Optional.of("it has no network");
        } else if (!Json.isUnset(container.hostConfig.path("ExtraHosts"))) {
            return Optional.of("it has extra hosts, which it may need in order to start");
        }
        return peerIn(container, all)
                .map(name -> "its settings name " + name + ", which it may need in order to start");
    }

    /** Returns the published ports, which a client will wait for, or else the exposed ones. */
    static List<Integer> awaitedPorts(Container container) {
        List<Integer> published = PortRelay.wantedBy(container).stream()
                .map(Container.Port::guestPort)
                .sorted()
                .distinct()
                .toList();
        return published.isEmpty() ? PortRelay.exposedBy(container) : published;
    }

    /** A service that starts without its peers might give up on them, or cache their absence. */
    private static Optional<String> peerIn(Container container, List<Container> all) {
        String settings = (container.command() + " "
                        + ContainerRequest.variables(container.config.path("Env"))
                                .values())
                .toLowerCase(Locale.ROOT);
        Set<String> words = new HashSet<>(List.of(settings.split("[^a-z0-9_.-]+")));
        return all.stream()
                .filter(other -> !other.id.equals(container.id))
                .flatMap(other -> other.networks.entrySet().stream()
                        .filter(network -> !network.getKey().equals(DockerNetworks.BRIDGE)
                                && container.networks.containsKey(network.getKey()))
                        .flatMap(network -> Stream.concat(Stream.of(other.name), network.getValue().stream())))
                .filter(name -> words.contains(name.toLowerCase(Locale.ROOT)))
                .findFirst();
    }
}
