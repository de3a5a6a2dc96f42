package dev.stardust.ops.cli.docker.container;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ArrayNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import com.fasterxml.jackson.databind.node.TextNode;
import dev.stardust.chunk.manifest.Sha256;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.cli.docker.http.DockerException;
import dev.stardust.ops.cli.docker.http.Json;
import dev.stardust.ops.cli.docker.state.Scope;
import dev.stardust.ops.cli.support.SecretUpload;
import dev.stardust.ops.cli.vm.HostDirectoryPlacement;
import dev.stardust.ops.compose.ComposeOptions;
import dev.stardust.ops.compose.StoredValue;
import dev.stardust.ops.compose.Translation;
import dev.stardust.ops.tools.copy.DirectoryValue;
import dev.stardust.vm.spec.network.ClusterInterface;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Set;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/** Translates a container into the body of {@code POST /vms}. */
final class VmRequests {
    private static final String FILE = "container.json";

    /** The translation drops an alias that equals the name of the service, so no user should choose this one. */
    private static final String SERVICE = "x0-docker-guest";

    private static final Pattern POSITION =
            Pattern.compile("container\\.json[:0-9]*: (services\\." + SERVICE + "[.:] ?)?");

    /** Only the entries of a deployment have these. */
    private static final List<String> OF_DEPLOYMENTS =
            List.of("freshDisk", "recreate", "pruneReplicas", "imageVolumes");

    /** @param host the host that shares its directories, or null */
    private record Translated(Translation translation, String host) {}

    private final Scope scope;
    private final GuestDefaults defaults;
    private final DockerNetworks networks;
    private final DockerVolumes volumes;

    VmRequests(Scope scope, GuestDefaults defaults, DockerNetworks networks, DockerVolumes volumes) {
        this.scope = scope;
        this.defaults = defaults;
        this.networks = networks;
        this.volumes = volumes;
    }

    /** Returns the warnings of the translation. Fails for a setting that cannot work. */
    List<String> check(Container container, HostAbilities hosts, boolean asContainer) throws IOException {
        return translate(container, hosts, asContainer).translation().warnings().stream()
                .map(VmRequests::withoutPositions)
                .toList();
    }

    /** Creates the missing bound directories. */
    private Translated translate(Container container, HostAbilities hosts, boolean asContainer) throws IOException {
        String file = escaped(file(container, hosts)).toString();
        Translation live = translate(file, scope.directory(), asContainer);
        try {
            return new Translated(live, share(live));
        } catch (CliException e) {
            // The translation copies the read-only binds below the project's directory.
            Translation copying = translate(file, scope.directory().getRoot(), asContainer);
            if (!copying.hostPaths().isEmpty()) {
                throw e;
            }
            return new Translated(copying, null);
        }
    }

    /** Returns the request without its image, and stores the copies of the binds that the cluster cannot share. */
    ObjectNode of(Container container, HostAbilities hosts, boolean asContainer) throws IOException {
        Translated translated = translate(container, hosts, asContainer);
        Translation translation = translated.translation();
        for (StoredValue value : translation.values()) {
            String secret =
                    scope.name(scope.id() + "-" + Sha256.of(value.name()).substring(0, Container.SHORT_ID));
            value.storedAs(
                    secret,
                    SecretUpload.stage(scope.client(), secret, value.read(), value.directory(), true)
                            .version());
        }
        ObjectNode vm = (ObjectNode) Json.of(translation.plain()).at("/vms/0");
        vm.remove(OF_DEPLOYMENTS);
        vm.put("name", container.vm).putObject("labels").put("docker", container.id.substring(0, Container.SHORT_ID));
        if (translated.host() != null) {
            vm.put("host", translated.host());
        }
        if (container.hostConfig.path("Memory").asLong() == 0) {
            vm.put("memory", defaults.memory());
        }
        if (container.ofTest()) {
            vm.put("ttlS", defaults.ttlS());
        }
        if (usesNat(container, hosts)) {
            vm.putArray("networks").addObject();
        }
        return vm;
    }

    private static boolean usesNat(Container container, HostAbilities hosts) {
        return !hosts.networks() && container.networks.keySet().equals(Set.of(DockerNetworks.BRIDGE));
    }

    private String share(Translation translation) throws IOException {
        String host = null;
        for (Path path : translation.hostPaths()) {
            if (Files.notExists(path)) {
                Files.createDirectories(path);
            }
            host = HostDirectoryPlacement.localHost(
                    scope.client(),
                    path,
                    "use a volume. A read-only mount of at most " + DirectoryValue.LIMITS + " is copied instead");
        }
        return host;
    }

    private ObjectNode file(Container container, HostAbilities hosts) {
        ObjectNode file = Json.object();
        ObjectNode service = ComposeService.of(container);
        file.putObject("services").set(SERVICE, service);
        if (container.networks.containsKey(DockerNetworks.NONE)
                || container.networks.isEmpty()
                || usesNat(container, hosts)) {
            service.put("network_mode", "none");
        } else {
            container.networks.forEach((name, aliases) -> {
                DockerNetworks.Network network = networks.require(name);
                file.withObjectProperty("networks")
                        .putObject(network.id())
                        .put("name", networks.inCluster(network))
                        .put("internal", network.internal());
                ArrayNode names = service.withObjectProperty("networks")
                        .putObject(network.id())
                        .putArray("aliases");
                aliases.forEach(names::add);
                Stream.of(container.name.toLowerCase(Locale.ROOT), container.id.substring(0, Container.SHORT_ID))
                        .filter(own -> !name.equals(DockerNetworks.BRIDGE)
                                && ClusterInterface.DNS_NAME.matcher(own).matches())
                        .forEach(names::add);
            });
        }
        for (Container.Mount mount : container.mounts) {
            String source = mount.isVolume() ? volumes.inCluster(mount.source()) : mount.source();
            ObjectNode entry = service.withArrayProperty("volumes")
                    .addObject()
                    .put("type", mount.type())
                    .put("source", source)
                    .put("target", mount.target())
                    .put("read_only", mount.readOnly());
            if (mount.isVolume()) {
                entry.putObject("volume").put("nocopy", !mount.copies());
                file.withObjectProperty("volumes").putObject(source).put("external", true);
            } else {
                entry.putObject("bind").put("create_host_path", true);
            }
        }
        return file;
    }

    /** Protects each {@code $} in a value from Compose's interpolation. */
    private static JsonNode escaped(JsonNode value) {
        if (value.isObject()) {
            ObjectNode copy = Json.object();
            value.properties().forEach(field -> copy.set(field.getKey(), escaped(field.getValue())));
            return copy;
        }
        return value.isArray()
                ? Json.array().addAll(Json.items(value).map(VmRequests::escaped).toList())
                : value.isTextual() ? TextNode.valueOf(value.asText().replace("$", "$$")) : value;
    }

    private static Translation translate(String text, Path directory, boolean asContainer) {
        Path file = directory.resolve(FILE);
        try {
            return Translation.of(new ComposeOptions(
                    List.of(file),
                    directory,
                    Map.of(),
                    List.of(directory.resolve("no-variables")),
                    List.of(),
                    "docker",
                    asContainer,
                    path -> path.equals(file) ? text : "",
                    false));
        } catch (ClusterException e) {
            throw DockerException.invalid(withoutPositions(e.getMessage()));
        }
    }

    private static String withoutPositions(String text) {
        return POSITION.matcher(text).replaceAll("");
    }
}
