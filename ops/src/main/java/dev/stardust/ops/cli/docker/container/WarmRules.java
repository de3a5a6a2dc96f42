package dev.stardust.ops.cli.docker.container;

import dev.stardust.ops.cli.docker.http.Json;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** Decides whether a container's first start is the same as that of any other container with its settings. */
final class WarmRules {
    static final String LABEL = "dev.stardust.warm";

    /** These fields of a VM are set for each copy, and do not affect how its service starts. */
    static final List<String> OWN_FIELDS =
            List.of("name", "labels", "networks", "aliases", "egress", "restart", "ttlS");

    private static final Pattern WORD = Pattern.compile("[A-Za-z0-9_.-]{1,253}");

    private WarmRules() {}

    /** Returns why a container cannot resume from a snapshot. */
    static Optional<String> whyCold(Container container) {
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
        return Optional.empty();
    }

    /** A spare must expire, and cannot have the names that each container has in a user-defined network. */
    static boolean takesSpare(Container container) {
        return container.ofTest() && container.networks.equals(Map.of(DockerNetworks.BRIDGE, List.of()));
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

    /**
     * Returns the names in a container's networks that its command, its variables or its files contain. A service that starts without its peers might give up on them, and one
     * may need its own name.
     */
    static Set<String> namedBy(Container container, List<Container> all, StagedFiles files) throws IOException {
        Set<String> names = all.stream()
                .flatMap(other -> namesOf(other, container).stream())
                .collect(Collectors.toSet());
        Set<String> found = new TreeSet<>();
        StagedFiles.ContentReader search = (entry, content) -> {
            new java.util.Scanner(content, StandardCharsets.ISO_8859_1)
                    .findAll(WORD)
                    .map(word -> word.group().toLowerCase(Locale.ROOT))
                    .filter(names::contains)
                    .forEach(found::add);
        };
        if (!names.isEmpty()) {
            String settings = container.command() + " "
                    + ContainerRequest.variables(container.config.path("Env")).values();
            search.read(null, new ByteArrayInputStream(settings.getBytes(StandardCharsets.UTF_8)));
            files.forEach(container, search);
        }
        return found;
    }

    /** Returns the names by which a client reaches a container. */
    static Set<String> namesOf(Container container, Container client) {
        return container.networks.entrySet().stream()
                .filter(network -> !network.getKey().equals(DockerNetworks.BRIDGE)
                        && client.networks.containsKey(network.getKey()))
                .flatMap(network -> Stream.concat(Stream.of(container.name), network.getValue().stream()))
                .map(name -> name.toLowerCase(Locale.ROOT))
                .collect(Collectors.toSet());
    }
}
