package dev.stardust.ops.cli.docker.container;

import com.fasterxml.jackson.databind.node.ObjectNode;
import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.cli.docker.http.DockerException;
import dev.stardust.ops.cli.docker.http.DockerServer;
import dev.stardust.ops.cli.docker.http.Exchange;
import dev.stardust.ops.cli.docker.http.Filters;
import dev.stardust.ops.cli.docker.http.Json;
import dev.stardust.ops.cli.docker.state.Events;
import dev.stardust.ops.cli.docker.state.Records;
import dev.stardust.ops.cli.docker.state.Scope;
import dev.stardust.ops.resource.Volumes;
import java.io.IOException;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.TreeMap;

/** Docker's volumes. Each is a volume of the cluster, which its first container creates there. */
final class DockerVolumes {
    private static final String ANONYMOUS = "com.docker.volume.anonymous";
    private static final int READABLE_CHARACTERS = 16;

    /** @param id keeps a later volume of this name from getting the same data */
    record Volume(String name, String id, String created, Map<String, String> labels) {}

    private final Scope scope;
    private final Containers containers;
    private final Events events;
    private final Records<Volume> records;

    DockerVolumes(Scope scope, Containers containers, Events events) throws IOException {
        this.scope = scope;
        this.containers = containers;
        this.events = events;
        records = scope.records("volumes", Volume.class);
    }

    void addTo(DockerServer server) {
        server.on("GET /volumes", exchange -> {
                    Filters filters = exchange.filters("name", "label", "driver", "dangling");
                    exchange.json(Map.of(
                            "Warnings",
                            List.of(),
                            "Volumes",
                            records.values().stream()
                                    .filter(volume -> matches(volume, filters))
                                    .sorted(Comparator.comparing(Volume::name))
                                    .map(this::json)
                                    .toList()));
                })
                .on("GET /volumes/*", exchange -> exchange.json(json(require(exchange.name()))))
                .on("POST /volumes/create", this::create)
                .on("POST /volumes/prune", exchange -> {
                    Filters filters = exchange.filters("label", "label!", "all");
                    boolean named = !filters.get("all").isEmpty() && filters.acceptsFlag("all", true);
                    exchange.json(Map.of("SpaceReclaimed", 0, "VolumesDeleted", prune(filters, named)));
                })
                .on("DELETE /volumes/*", exchange -> {
                    if (!exchange.flag("force") || records.find(exchange.name()).isPresent()) {
                        remove(require(exchange.name()));
                    }
                });
    }

    private Volume require(String name) {
        return records.find(name).orElseThrow(() -> DockerException.notFound("get " + name + ": no such volume"));
    }

    String inCluster(String name) {
        String readable = name.toLowerCase(Locale.ROOT);
        return scope.name(readable.substring(0, Math.min(readable.length(), READABLE_CHARACTERS)) + "-"
                + require(name).id());
    }

    private void create(Exchange exchange) throws IOException {
        ObjectNode request = exchange.body();
        if (!request.path("Driver").asText("").matches("|local") || !Json.isUnset(request.path("DriverOpts"))) {
            throw DockerException.unsupported("volume drivers and their options", "create a plain volume");
        }
        String name = request.path("Name").asText("");
        exchange.json(201, json(provide(name.isEmpty() ? Scope.newId() : name, Json.texts(request.path("Labels")))));
    }

    /** Creates the missing volumes of a new container. The anonymous volumes of a test are the test's too. */
    void provideFor(Container container) {
        container
                .volumes()
                .forEach(name -> provide(
                        name, container.ofTest() && isRandom(name) ? Map.of(Container.TEST_LABEL, "true") : Map.of()));
    }

    private static boolean isRandom(String name) {
        return name.matches("[0-9a-f]{64}");
    }

    private synchronized Volume provide(String name, Map<String, String> labels) {
        if (!name.matches("[a-zA-Z0-9][a-zA-Z0-9_.-]{1,252}")) {
            throw DockerException.invalid(
                    "invalid volume name '" + name
                            + "': use at least two of letters, digits, '_', '.' and '-'. For a directory, use an absolute path");
        }
        return records.find(name).orElseGet(() -> {
            Map<String, String> all = new TreeMap<>(labels);
            if (isRandom(name)) {
                all.put(ANONYMOUS, "");
            }
            Volume volume = new Volume(
                    name,
                    Scope.newId().substring(0, Container.SHORT_ID),
                    Instant.now().toString(),
                    all);
            records.put(name, volume);
            events.publish("volume", "create", name, Map.of("driver", "local"));
            return volume;
        });
    }

    private List<String> users(Volume volume) {
        return containers.all().stream()
                .filter(each -> each.volumes().contains(volume.name()))
                .map(each -> each.id)
                .toList();
    }

    private synchronized void remove(Volume volume) {
        if (!users(volume).isEmpty()) {
            throw DockerException.conflict("remove " + volume.name() + ": volume is in use - " + users(volume));
        }
        scope.remove(Volumes.REMOVE, "", inCluster(volume.name()));
        records.remove(volume.name());
        events.publish("volume", "destroy", volume.name(), Map.of("driver", "local"));
    }

    synchronized void removeAnonymous(Container removed) {
        removed.volumes().stream()
                .distinct()
                .flatMap(name -> records.find(name).stream())
                .filter(volume ->
                        volume.labels().containsKey(ANONYMOUS) && users(volume).isEmpty())
                .forEach(this::remove);
    }

    /** Removes the unused volumes that match, and returns their names. */
    synchronized List<String> prune(Filters filters, boolean named) {
        List<Volume> unused = records.values().stream()
                .filter(volume -> (named || volume.labels().containsKey(ANONYMOUS))
                        && matches(volume, filters)
                        && users(volume).isEmpty())
                .toList();
        List<String> removed = new ArrayList<>();
        for (Volume volume : unused) {
            try {
                remove(volume);
                removed.add(volume.name());
            } catch (CliException e) {
                // A VM may still have the volume, such as one of an earlier gateway that has not expired yet.
                if (e.exitCode() != CliException.CONFLICT) {
                    throw e;
                }
            }
        }
        return removed;
    }

    private boolean matches(Volume volume, Filters filters) {
        return filters.acceptsName(volume.name())
                && filters.acceptsLabels(volume.labels())
                && filters.accepts("driver", "local"::equals)
                && filters.acceptsFlag("dangling", users(volume).isEmpty());
    }

    private ObjectNode json(Volume volume) {
        ObjectNode json = Json.object()
                .put("Name", volume.name())
                .put("Driver", "local")
                .put("Scope", "local")
                .put("Mountpoint", "")
                .put("CreatedAt", volume.created());
        json.putObject("Options");
        json.putObject("Status").put("StardustVolume", inCluster(volume.name()));
        return json.set("Labels", Json.of(volume.labels()));
    }
}
