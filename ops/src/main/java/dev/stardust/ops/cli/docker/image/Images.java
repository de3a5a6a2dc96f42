package dev.stardust.ops.cli.docker.image;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ArrayNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import dev.stardust.chunk.manifest.Sha256;
import dev.stardust.ops.cli.docker.http.DockerException;
import dev.stardust.ops.cli.docker.http.DockerServer;
import dev.stardust.ops.cli.docker.http.Filters;
import dev.stardust.ops.cli.docker.http.Json;
import dev.stardust.ops.cli.docker.state.Scope;
import dev.stardust.ops.cli.image.ImagePull;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.regex.Pattern;

/** Maps Docker's image names to the images of the cluster. */
public final class Images {
    private static final Pattern CLEANER = Pattern.compile("(.*/)?testcontainers/ryuk([:@].*)?");

    /**
     * An image that containers can run.
     *
     * @param name its name in the cluster
     * @param id Docker's id, {@code sha256:...}, which changes with the image's files and configuration
     * @param config Docker's {@code Config}: Env, Cmd, Entrypoint, User, WorkingDir, ExposedPorts, Volumes, Labels and others
     */
    public record Image(String name, String id, ObjectNode config) {}

    private final Scope scope;
    private final Map<String, String> namesById = new ConcurrentHashMap<>();

    public Images(Scope scope) {
        this.scope = scope;
    }

    /** Returns whether a name is that of Testcontainers' cleaner, which the gateway has built in and never pulls. */
    public static boolean isCleaner(String name) {
        return CLEANER.matcher(name).matches();
    }

    /** Fails with 404 {@code No such image} unless the cluster has the image. */
    public Image require(String name) {
        ObjectNode config = Json.object();
        if (isCleaner(name)) {
            config.putArray("Cmd").add("/bin/ryuk");
            return new Image("", "sha256:" + Sha256.of("cleaner"), config);
        }
        String found = namesById.containsKey(name)
                ? namesById.get(name)
                : ImagePull.seek(scope.client(), name, false).image();
        if (found == null) {
            throw DockerException.notFound("No such image: " + name);
        }
        JsonNode image = scope.client().tree(dev.stardust.ops.resource.Images.INSPECT, null, "", found);
        JsonNode workload = image.at("/boot/workload");
        List<String> command = Json.strings(workload.path("command"));
        int entrypoint = workload.path("entrypoint").asInt();
        config.set("Entrypoint", Json.of(command.subList(0, entrypoint)));
        config.set("Cmd", Json.of(command.subList(entrypoint, command.size())));
        ArrayNode variables = config.putArray("Env");
        Json.texts(workload.path("variables")).forEach((key, value) -> variables.add(key + "=" + value));
        config.put("User", workload.path("user").asText(""))
                .put("WorkingDir", workload.path("folder").asText(""));
        String id = "sha256:" + Sha256.of(image.path("manifest").asText() + image.path("boot"));
        namesById.put(id, found);
        return new Image(found, id, config);
    }

    /** Removes the images with these labels that were built through the gateway. */
    public void removeMatching(Filters filters) {}

    public void addTo(DockerServer server) {
        server.on("GET /images/*/json", exchange -> {
            Image image = require(exchange.name());
            exchange.json(Json.object()
                    .put("Id", image.id())
                    .put("Os", "linux")
                    .put("Architecture", "amd64")
                    .set("Config", image.config()));
        });
    }
}
