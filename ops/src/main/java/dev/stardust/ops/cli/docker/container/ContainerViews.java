package dev.stardust.ops.cli.docker.container;

import com.fasterxml.jackson.databind.node.ArrayNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import dev.stardust.ops.cli.context.Units;
import dev.stardust.ops.cli.docker.http.Filters;
import dev.stardust.ops.cli.docker.http.Json;
import dev.stardust.ops.resource.Vms;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Objects;
import java.util.regex.Pattern;

/** Describes containers as Docker's inspect and list do. */
record ContainerViews(Containers containers, DockerNetworks networks) {
    static final List<String> FILTERS =
            List.of("id", "name", "label", "status", "exited", "health", "ancestor", "network", "volume");

    ObjectNode details(Container container) {
        List<String> command = container.command();
        Vms.Vm report = container.report;
        ObjectNode json = Json.object()
                .put("Id", container.id)
                .put("Name", "/" + container.name)
                .put("Created", container.created)
                .put("Image", container.imageId)
                .put("Path", command.get(0))
                .put("Driver", "stardust")
                .put("Platform", "linux")
                .put("RestartCount", report == null || report.restarts() == null ? 0 : report.restarts());
        json.set("Args", Json.of(command.subList(1, command.size())));
        ObjectNode state = json.putObject("State")
                .put("Status", container.status.name())
                .put("Running", container.active())
                .put("Paused", container.status == Container.Status.paused)
                .put("Restarting", container.status == Container.Status.restarting)
                .put("OOMKilled", false)
                .put("Dead", false)
                .put("Pid", container.active() ? 1 : 0)
                .put("ExitCode", container.exitCode)
                .put("Error", container.error)
                .put("StartedAt", container.startedAt)
                .put("FinishedAt", container.finishedAt);
        if (!health(container).equals("none")) {
            state.putObject("Health").put("Status", health(container)).putArray("Log");
        }
        ObjectNode config = container.config.deepCopy();
        json.set("Config", Json.isUnset(config.path("Hostname")) ? config.put("Hostname", container.vm) : config);
        json.set("HostConfig", container.hostConfig);
        json.set("Mounts", mounts(container));
        ObjectNode settings = networkSettings(container)
                .put("IPAddress", container.networks.containsKey(DockerNetworks.BRIDGE) ? address(container) : "");
        ObjectNode ports = settings.putObject("Ports");
        if (container.active()) {
            Json.keys(container.config.path("ExposedPorts")).stream()
                    .filter(port -> port.contains("/"))
                    .forEach(ports::putNull);
            container.ports.forEach(port -> ports.withArrayProperty(port.guestPort() + "/tcp")
                    .addObject()
                    .put("HostIp", port.address())
                    .put("HostPort", Integer.toString(port.hostPort())));
        }
        return json.set("NetworkSettings", settings);
    }

    ObjectNode summary(Container container) {
        ObjectNode json = Json.object()
                .put("Id", container.id)
                .put("Image", container.image())
                .put("ImageID", container.imageId)
                .put("Command", String.join(" ", container.command()))
                .put("Created", Instant.parse(container.created).getEpochSecond())
                .put("State", container.status.name())
                .put("Status", status(container));
        json.putArray("Names").add("/" + container.name);
        ArrayNode ports = json.putArray("Ports");
        container.ports.forEach(port -> ports.addObject()
                .put("IP", port.address())
                .put("PrivatePort", port.guestPort())
                .put("PublicPort", port.hostPort())
                .put("Type", "tcp"));
        json.putObject("HostConfig")
                .put("NetworkMode", container.hostConfig.path("NetworkMode").asText("default"));
        json.set("Labels", Json.of(container.labels()));
        json.set("Mounts", mounts(container));
        return json.set("NetworkSettings", networkSettings(container));
    }

    List<Container> matching(Filters filters) {
        return containers.all().stream()
                .filter(each -> filters.accepts("id", each.id::startsWith)
                        && filters.acceptsName(each.name, "/" + each.name)
                        && filters.acceptsLabels(each.labels())
                        && filters.accepts("status", each.status.name()::equals)
                        && filters.accepts(
                                "exited",
                                code -> each.status == Container.Status.exited
                                        && code.equals(Integer.toString(each.exitCode)))
                        && filters.accepts("health", health(each)::equals)
                        && filters.accepts(
                                "ancestor",
                                image -> tagged(image).equals(tagged(each.image()))
                                        || each.imageId.matches("(sha256:)?" + Pattern.quote(image) + ".*"))
                        && filters.accepts("network", key -> each.networks.keySet().stream()
                                .anyMatch(name -> name.equals(key)
                                        || networks.require(name).id().startsWith(key)))
                        && filters.accepts("volume", key -> each.mounts.stream()
                                .anyMatch(mount -> key.equals(mount.source()) || key.equals(mount.target()))))
                .toList();
    }

    private static String tagged(String image) {
        return image.replaceFirst(":latest$", "");
    }

    private static String health(Container container) {
        Vms.Vm report = container.report;
        if (!container.hasHealthCheck() || container.status == Container.Status.created) {
            return "none";
        }
        return !container.active()
                ? "unhealthy"
                : report == null || report.health() == null || report.health().isEmpty() ? "starting" : report.health();
    }

    private static String status(Container container) {
        String health = health(container);
        return switch (container.status) {
            case created -> "Created";
            case running ->
                "Up " + age(container.startedAt)
                        + (health.equals("none") ? "" : " (" + health.replace("starting", "health: starting") + ")");
            case paused -> "Up " + age(container.startedAt) + " (Paused)";
            case restarting -> "Restarting (" + container.exitCode + ")";
            case exited -> "Exited (" + container.exitCode + ") " + age(container.finishedAt) + " ago";
        };
    }

    private static String age(String time) {
        return Units.duration(
                Math.max(1, Duration.between(Instant.parse(time), Instant.now()).toMillis()));
    }

    private static String address(Container container) {
        Vms.Vm report = container.report;
        return report == null || !container.active() ? "" : Objects.requireNonNullElse(report.address(), "");
    }

    private ObjectNode networkSettings(Container container) {
        ObjectNode settings = Json.object();
        ObjectNode all = settings.putObject("Networks");
        container.networks.forEach((name, aliases) -> all.putObject(name)
                .put("NetworkID", networks.require(name).id())
                .put("IPAddress", address(container))
                .set("Aliases", Json.of(aliases)));
        return settings;
    }

    private static ArrayNode mounts(Container container) {
        ArrayNode all = Json.array();
        for (Container.Mount mount : container.mounts) {
            ObjectNode json = all.addObject()
                    .put("Type", mount.type())
                    .put("Source", mount.source())
                    .put("Destination", mount.target())
                    .put("RW", !mount.readOnly());
            if (mount.isVolume()) {
                json.put("Name", mount.source()).put("Driver", "local");
            }
        }
        return all;
    }
}
