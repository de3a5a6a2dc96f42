package dev.stardust.ops.cli.docker.container;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ArrayNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import dev.stardust.ops.cli.docker.http.DockerException;
import dev.stardust.ops.cli.docker.http.Json;
import dev.stardust.ops.cli.docker.image.Images;
import dev.stardust.ops.cli.docker.state.Scope;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.stream.Stream;

/** Reads the body of {@code POST /containers/create}, and completes it from the image as Docker does. */
final class ContainerRequest {
    private ContainerRequest() {}

    /** Returns a container without its name and networks. Anonymous volumes have new random names. */
    static Container parse(ObjectNode request, Images.Image image, Scope scope) {
        Container container = new Container();
        container.id = Scope.newId();
        container.vm = scope.name("", container.id.substring(0, Container.SHORT_ID));
        container.imageId = image.id();
        container.created = Instant.now().toString();
        container.hostConfig = request.get("HostConfig") instanceof ObjectNode given ? given : Json.object();
        container.config =
                request.deepCopy().remove(List.of("HostConfig", "NetworkingConfig", "name", "platform", "authConfig"));
        inherit(container.config, image.config());
        Json.keys(container.hostConfig.path("PortBindings")).stream()
                .filter(port -> !container.config.path("ExposedPorts").has(port))
                .forEach(port -> object(container.config, "ExposedPorts").putObject(port));
        if (container.command().isEmpty()) {
            throw DockerException.invalid("no command specified");
        }
        container.mounts = container.runsCleaner() ? List.of() : mounts(container, Json.keys(request.path("Volumes")));
        return container;
    }

    private static void inherit(ObjectNode config, ObjectNode image) {
        if (Json.isUnset(config.path("Entrypoint"))) {
            if (Json.isUnset(config.path("Cmd"))) {
                config.set("Cmd", image.get("Cmd"));
            }
            if (!config.hasNonNull("Entrypoint")) {
                config.set("Entrypoint", image.get("Entrypoint"));
            }
        }
        if (Json.strings(config.path("Entrypoint")).equals(List.of(""))) {
            config.putNull("Entrypoint");
        }
        Stream.of("User", "WorkingDir", "StopSignal")
                .filter(key -> Json.isUnset(config.path(key)))
                .forEach(key -> config.put(key, image.path(key).asText("")));
        for (String key : List.of("Labels", "ExposedPorts", "Volumes", "Healthcheck")) {
            ObjectNode own = object(config, key);
            image.path(key).properties().stream()
                    .filter(field -> key.equals("Healthcheck")
                            ? Json.isUnset(own.path(field.getKey()))
                            : !own.has(field.getKey()))
                    // An image that a test has built must not make a user's container expire.
                    .filter(field -> !field.getKey().startsWith(Container.TEST_LABEL))
                    .forEach(field -> own.set(field.getKey(), field.getValue()));
            if (own.isEmpty() && !key.equals("Labels")) {
                config.remove(key);
            }
        }
        Map<String, String> variables = variables(image.path("Env"));
        variables.putAll(variables(config.path("Env")));
        ArrayNode all = config.putArray("Env");
        variables.forEach((name, value) -> all.add(name + "=" + value));
    }

    private static ObjectNode object(ObjectNode parent, String key) {
        return parent.get(key) instanceof ObjectNode present ? present : parent.putObject(key);
    }

    /** Parses {@code NAME=value} lines. A client sends a bare name for a variable that it does not have. */
    static Map<String, String> variables(JsonNode lines) {
        Map<String, String> variables = new LinkedHashMap<>();
        Json.strings(lines).stream()
                .map(line -> line.split("=", 2))
                .filter(parts -> parts.length == 2)
                .forEach(parts -> variables.put(parts[0], parts[1]));
        return variables;
    }

    /**
     * Anonymous volumes cost time and rule out a warm start. They stay on the root disk if they would be removed with the
     * container anyway: those of a test, and those of the image with {@code --rm}.
     */
    private static List<Container.Mount> mounts(Container container, List<String> requested) {
        Map<String, Container.Mount> mounts = new TreeMap<>();
        List<Container.Mount> given = new ArrayList<>();
        Json.strings(container.hostConfig.path("Binds")).forEach(bind -> given.add(bind(bind)));
        Json.items(container.hostConfig.path("Mounts"))
                .filter(mount -> !isTmpfs(mount))
                .forEach(mount -> given.add(mount(mount)));
        for (Container.Mount mount : given) {
            if (mounts.put(mount.target(), mount) != null) {
                throw DockerException.invalid("Duplicate mount point: " + mount.target());
            }
        }
        boolean all = container.hostConfig.path("ReadonlyRootfs").asBoolean()
                || (!container.ofTest() && !container.removesItself());
        Set<String> inMemory = tmpfs(container).keySet();
        (all ? Json.keys(container.config.path("Volumes")) : container.ofTest() ? List.<String>of() : requested)
                .stream()
                        .map(ContainerRequest::target)
                        .filter(path -> !inMemory.contains(path))
                        .forEach(path -> mounts.putIfAbsent(
                                path, new Container.Mount("volume", Scope.newId(), path, false, true)));
        return List.copyOf(mounts.values());
    }

    private static boolean isTmpfs(JsonNode mount) {
        return mount.path("Type").asText().equals("tmpfs");
    }

    /** Returns the options of each tmpfs by its path. */
    static Map<String, String> tmpfs(Container container) {
        Map<String, String> all = new TreeMap<>();
        Json.texts(container.hostConfig.path("Tmpfs")).forEach((path, options) -> all.put(target(path), options));
        Json.items(container.hostConfig.path("Mounts"))
                .filter(ContainerRequest::isTmpfs)
                .forEach(mount -> {
                    long bytes = mount.at("/TmpfsOptions/SizeBytes").asLong();
                    int mode = mount.at("/TmpfsOptions/Mode").asInt();
                    all.put(
                            target(mount.path("Target").asText()),
                            "mode=" + Integer.toOctalString(mode == 0 ? 01777 : mode)
                                    + (bytes == 0 ? "" : ",size=" + bytes)
                                    + (mount.path("ReadOnly").asBoolean() ? ",ro" : ""));
                });
        return all;
    }

    private static String target(String path) {
        if (!path.startsWith("/")) {
            throw DockerException.invalid("invalid mount path '" + path + "': it must be absolute");
        }
        return path.replaceFirst("(?<=.)/+$", "");
    }

    private static Container.Mount bind(String text) {
        String[] parts = text.split(":", -1);
        if (parts.length == 1) {
            return new Container.Mount("volume", Scope.newId(), target(text), false, true);
        }
        List<String> options = parts.length == 3 ? List.of(parts[2].split(",")) : List.of();
        if (parts.length > 3
                || !options.stream()
                        .allMatch(
                                option -> option.matches("|r[ow]|[zZ]|nocopy|r?private|cached|delegated|consistent"))) {
            throw DockerException.unsupported(
                    "the mount '" + text + "'", "write SOURCE:TARGET, with the options ro, rw or nocopy");
        }
        return new Container.Mount(
                parts[0].startsWith("/") ? "bind" : "volume",
                parts[0],
                target(parts[1]),
                options.contains("ro"),
                !options.contains("nocopy"));
    }

    private static Container.Mount mount(JsonNode mount) {
        String type = mount.path("Type").asText();
        String source = mount.path("Source").asText("");
        if (!type.matches("bind|volume")) {
            throw DockerException.unsupported("mounts of the type '" + type + "'", "use volume, bind or tmpfs");
        }
        if (!Json.isUnset(mount.at("/VolumeOptions/Subpath"))
                || !Json.isUnset(mount.at("/VolumeOptions/DriverConfig/Options"))
                || !mount.at("/VolumeOptions/DriverConfig/Name").asText("").matches("|local")
                || !mount.at("/BindOptions/Propagation").asText("").matches("|r?private")) {
            throw DockerException.unsupported(
                    "a mount's subpath, driver or propagation", "mount a plain volume or directory");
        }
        if (type.equals("bind")
                && (!source.startsWith("/")
                        || (Files.notExists(Path.of(source))
                                && !mount.at("/BindOptions/CreateMountpoint").asBoolean()))) {
            throw DockerException.invalid(
                    "invalid mount config for type \"bind\": bind source path does not exist: " + source);
        }
        return new Container.Mount(
                type,
                source.isEmpty() ? Scope.newId() : source,
                target(mount.path("Target").asText()),
                mount.path("ReadOnly").asBoolean(),
                !mount.at("/VolumeOptions/NoCopy").asBoolean());
    }
}
