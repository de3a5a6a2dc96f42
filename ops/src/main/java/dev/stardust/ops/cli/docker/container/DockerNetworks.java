package dev.stardust.ops.cli.docker.container;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import dev.stardust.chunk.manifest.Sha256;
import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.cli.docker.http.DockerException;
import dev.stardust.ops.cli.docker.http.DockerServer;
import dev.stardust.ops.cli.docker.http.Exchange;
import dev.stardust.ops.cli.docker.http.Filters;
import dev.stardust.ops.cli.docker.http.Json;
import dev.stardust.ops.cli.docker.state.Events;
import dev.stardust.ops.cli.docker.state.Records;
import dev.stardust.ops.cli.docker.state.Scope;
import dev.stardust.ops.resource.Networks;
import java.io.IOException;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;

/** Docker's networks. Each is a cluster network, which the cluster creates for its first member. */
final class DockerNetworks {
    static final String BRIDGE = "bridge";
    static final String NONE = "none";

    /** The network of the VMs that are prepared for warm starts. Clients cannot name it. */
    static final String OF_DONORS = "/donors";

    record Network(String id, String name, String created, Map<String, String> labels, boolean internal) {}

    private final Scope scope;
    private final Containers containers;
    private final Events events;
    private final Records<Network> records;

    DockerNetworks(Scope scope, Containers containers, Events events) throws IOException {
        this.scope = scope;
        this.containers = containers;
        this.events = events;
        records = scope.records("networks", Network.class);
    }

    void addTo(DockerServer server) {
        server.on("GET /networks", exchange -> {
                    Filters filters = exchange.filters("name", "id", "label", "driver", "type", "dangling");
                    exchange.json(all().filter(network -> matches(network, filters))
                            .map(this::json)
                            .toList());
                })
                .on("GET /networks/*", exchange -> exchange.json(json(require(exchange.name()))))
                .on("POST /networks/create", this::create)
                .on(
                        "POST /networks/prune",
                        exchange ->
                                exchange.json(Map.of("NetworksDeleted", prune(exchange.filters("label", "label!")))))
                .on("POST /networks/*/connect", exchange -> change(exchange, true))
                .on("POST /networks/*/disconnect", exchange -> change(exchange, false))
                .on("DELETE /networks/*", exchange -> remove(require(exchange.name())));
    }

    private Network builtIn(String name) {
        return new Network(
                Sha256.of(scope.id() + name), name, Instant.EPOCH.toString(), Map.of(), name.equals(OF_DONORS));
    }

    private Stream<Network> all() {
        return Stream.concat(Stream.of(BRIDGE, NONE).map(this::builtIn), records.values().stream())
                .sorted(Comparator.comparing(Network::name));
    }

    Network require(String key) {
        if (key.equals(OF_DONORS)) {
            return builtIn(key);
        }
        return all().filter(network -> network.name().equals(key)).findAny().orElseGet(() -> {
            List<Network> found =
                    all().filter(network -> network.id().startsWith(key)).toList();
            if (found.size() != 1) {
                throw DockerException.notFound("network " + key + " not found");
            }
            return found.get(0);
        });
    }

    String inCluster(Network network) {
        return scope.name(network.id().substring(0, Container.SHORT_ID));
    }

    /** Gives a new container the networks of its request. */
    void join(Container container, JsonNode endpoints) {
        String mode = container.hostConfig.path("NetworkMode").asText("");
        if (container.config.path("NetworkDisabled").asBoolean()) {
            connect(container, NONE, Json.object());
        } else if (!mode.matches("|default") || endpoints.isEmpty()) {
            connect(container, mode, Json.object());
        }
        endpoints.properties().forEach(endpoint -> connect(container, endpoint.getKey(), endpoint.getValue()));
    }

    private void connect(Container container, String key, JsonNode endpoint) {
        if (key.matches("host|container:.*|/.*")) {
            throw DockerException.unsupported(
                    "the network mode '" + key + "'",
                    "each container has its own network stack. Publish its ports, or share a network");
        }
        if (Json.items(endpoint.path("IPAMConfig")).anyMatch(value -> !Json.isUnset(value))
                || !Json.isUnset(endpoint.path("Links"))) {
            throw DockerException.unsupported("fixed addresses and links", "use a network alias");
        }
        String name = require(key.matches("|default") ? BRIDGE : key).name();
        Map<String, List<String>> networks = new LinkedHashMap<>(container.networks);
        networks.put(name, Json.strings(endpoint.path("Aliases")));
        if (networks.size() > 1 && networks.containsKey(NONE)) {
            throw DockerException.invalid("a container on the network 'none' cannot join another network");
        }
        container.networks = networks;
    }

    private void change(Exchange exchange, boolean connects) throws IOException {
        Network network = require(exchange.name());
        ObjectNode request = exchange.body();
        Container container = containers.require(request.path("Container").asText());
        containers.locked(container, () -> {
            if (container.provisioned) {
                throw DockerException.unsupported(
                        "changing the networks of a container after its first start",
                        "create the container again with all its networks");
            }
            if (connects) {
                connect(container, network.name(), request.path("EndpointConfig"));
            } else {
                Map<String, List<String>> networks = new LinkedHashMap<>(container.networks);
                if (networks.remove(network.name()) == null) {
                    throw DockerException.conflict(
                            "container " + container.id + " is not connected to network " + network.name());
                }
                container.networks = networks;
            }
            containers.save(container);
        });
        announce(network, connects ? "connect" : "disconnect");
        exchange.status(200);
    }

    private void create(Exchange exchange) throws IOException {
        ObjectNode request = exchange.body();
        String name = request.path("Name").asText("");
        if (!name.matches("[a-zA-Z0-9][a-zA-Z0-9_.-]{0,252}")) {
            throw DockerException.invalid("invalid network name '" + name + "': use letters, digits, '_', '.' and '-'");
        }
        if (!request.path("Driver").asText("").matches("|bridge")
                || Stream.of("/IPAM/Config", "/Options", "/EnableIPv6", "/Ingress", "/ConfigOnly")
                        .anyMatch(field -> !Json.isUnset(request.at(field)))) {
            throw DockerException.unsupported(
                    "network drivers, their options, subnets and IPv6", "create the network without them");
        }
        Network network = new Network(
                Scope.newId(),
                name,
                Instant.now().toString(),
                Json.texts(request.path("Labels")),
                request.path("Internal").asBoolean());
        add(network);
        exchange.json(201, Map.of("Id", network.id(), "Warning", ""));
    }

    private synchronized void add(Network network) {
        if (network.name().matches("host|default")
                || all().anyMatch(other -> other.name().equals(network.name()))) {
            throw DockerException.conflict("network with name " + network.name() + " already exists");
        }
        records.put(network.id(), network);
        announce(network, "create");
    }

    private List<Container> members(Network network) {
        return containers.all().stream()
                .filter(each -> each.networks.containsKey(network.name()))
                .toList();
    }

    /** Stopped containers count too, because their VMs keep their addresses. */
    private synchronized void remove(Network network) {
        if (records.find(network.id()).isEmpty()) {
            throw new DockerException(403, network.name() + " is a pre-defined network and cannot be removed");
        }
        if (!members(network).isEmpty()) {
            throw new DockerException(
                    403,
                    "error while removing network: network " + network.name()
                            + " has active endpoints: remove the container "
                            + members(network).get(0).name + " first");
        }
        scope.remove(Networks.REMOVE, "", inCluster(network));
        records.remove(network.id());
        announce(network, "destroy");
    }

    /** Removes the unused networks that match, and returns their names. */
    synchronized List<String> prune(Filters filters) {
        List<String> removed = new ArrayList<>();
        for (Network network : records.values()) {
            if (matches(network, filters) && members(network).isEmpty() && removeUnused(network)) {
                records.remove(network.id());
                announce(network, "destroy");
                removed.add(network.name());
            }
        }
        return removed;
    }

    /** Removes the cluster networks behind the built-in ones. The next member creates them again. */
    void releaseBuiltIn() {
        Stream.of(BRIDGE, OF_DONORS).map(this::builtIn).forEach(this::removeUnused);
    }

    /** Returns false if a VM is still a member, such as one of an earlier gateway that has not expired yet. */
    private boolean removeUnused(Network network) {
        try {
            scope.remove(Networks.REMOVE, "", inCluster(network));
            return true;
        } catch (CliException e) {
            if (e.exitCode() != CliException.CONFLICT) {
                throw e;
            }
            return false;
        }
    }

    private boolean matches(Network network, Filters filters) {
        boolean custom = records.find(network.id()).isPresent();
        return filters.acceptsName(network.name())
                && filters.accepts("id", network.id()::startsWith)
                && filters.acceptsLabels(network.labels())
                && filters.accepts("driver", driver(network)::equals)
                && filters.accepts("type", (custom ? "custom" : "builtin")::equals)
                && filters.acceptsFlag("dangling", custom && members(network).isEmpty());
    }

    private static String driver(Network network) {
        return network.name().equals(NONE) ? "null" : BRIDGE;
    }

    private void announce(Network network, String action) {
        events.publish("network", action, network.id(), Map.of("name", network.name(), "type", BRIDGE));
    }

    private ObjectNode json(Network network) {
        ObjectNode json = Json.object()
                .put("Name", network.name())
                .put("Id", network.id())
                .put("Created", network.created())
                .put("Scope", "local")
                .put("Driver", driver(network))
                .put("EnableIPv6", false)
                .put("Internal", network.internal())
                .put("Attachable", true);
        json.putObject("IPAM").put("Driver", "default").putArray("Config");
        json.putObject("Options");
        json.set("Labels", Json.of(network.labels()));
        ObjectNode members = json.putObject("Containers");
        members(network).stream().filter(Container::active).forEach(member -> members.putObject(member.id)
                .put("Name", member.name));
        return json;
    }
}
