package dev.stardust.ops.cli.docker.image;

import com.fasterxml.jackson.databind.node.ObjectNode;
import dev.stardust.chunk.http.HttpAccess;
import dev.stardust.chunk.manifest.Sha256;
import dev.stardust.ops.cli.context.CliContext;
import dev.stardust.ops.cli.context.DataDirectory;
import dev.stardust.ops.cli.docker.http.DockerServer;
import dev.stardust.ops.cli.docker.http.Filters;
import dev.stardust.ops.cli.docker.http.Json;
import dev.stardust.ops.cli.docker.state.Events;
import dev.stardust.ops.cli.docker.state.Scope;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.regex.Pattern;

/** Maps Docker's images to those of the cluster, and serves their part of the API. Thread-safe. */
public final class Images {
    private static final Pattern CLEANER = Pattern.compile("(.*/)?testcontainers/ryuk([:@].*)?");
    private static final String CLEANER_ID = "sha256:" + Sha256.of("cleaner");
    private static final String SESSION_LABEL = "org.testcontainers.sessionId";

    /**
     * An image that containers can run.
     *
     * @param name its name in the cluster, which can change while the id stays valid
     * @param id Docker's id, {@code sha256:...}, which changes with the image's files and configuration
     * @param config Docker's {@code Config}: Env, Cmd, Entrypoint, User, WorkingDir, ExposedPorts, Volumes, Labels and others
     */
    public record Image(String name, String id, ObjectNode config) {}

    private final Scope scope;
    private final Map<String, String> environment = CliContext.current().environment();
    private final ImageFiles files;
    private final ImageCatalog catalog;

    /** Containers need images to be created. Until they are known, every image counts as used. */
    private volatile Predicate<String> isUsed = id -> true;

    public Images(Scope scope, Events events) throws IOException {
        this.scope = scope;
        files = new ImageFiles(scope, environment);
        catalog = new ImageCatalog(scope, events, id -> isUsed.test(id), files);
    }

    /** Returns whether a name is that of Testcontainers' cleaner, which the gateway has built in and never pulls. */
    public static boolean isCleaner(String name) {
        return CLEANER.matcher(name).matches();
    }

    /** Fails with 404 {@code No such image} unless the cluster has the image. */
    public Image require(String name) {
        DockerImage image = find(name);
        return new Image(image.name(), image.id(), image.config());
    }

    private DockerImage find(String name) {
        if (!isCleaner(name) && !name.equals(CLEANER_ID)) {
            return catalog.require(name);
        }
        ObjectNode config = DockerImage.configOf(Json.of(Map.of("Cmd", List.of("/bin/ryuk"))));
        List<String> references = isCleaner(name) ? List.of(ImageNames.full(name)) : List.of();
        return new DockerImage(CLEANER_ID, "", references, List.of(), Instant.EPOCH, 0, config, true);
    }

    /** Removes the images with these labels that a Testcontainers session has built through the gateway. */
    public void removeMatching(Filters filters) {
        // An image has nothing else by which the cleaner could select it.
        if (!filters.values().keySet().equals(Set.of("label"))) {
            return;
        }
        try {
            catalog.prune(
                    image -> image.labels().containsKey(SESSION_LABEL) && filters.acceptsLabels(image.labels()),
                    record -> record.origin() == ImageRecord.Origin.BUILT);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    /**
     * Adds the routes.
     *
     * @param isUsed whether any container, running or not, has the image with an id
     * @param vmOf returns the name of a container's VM, or fails
     */
    public void addTo(DockerServer server, Predicate<String> isUsed, Function<String, String> vmOf) {
        this.isUsed = isUsed;
        ImageEndpoints images = new ImageEndpoints(scope, catalog, vmOf);
        RegistryEndpoints registries =
                new RegistryEndpoints(scope, catalog, new HttpAccess(environment, DataDirectory.defaultPath()));
        ArchiveEndpoints archives = new ArchiveEndpoints(catalog, files);
        server.on("GET /images/json", images::list)
                .on(
                        "GET /images/*/json",
                        exchange -> exchange.json(find(exchange.name()).details()))
                .on("GET /images/*/history", images::history)
                .on("POST /images/*/tag", images::tag)
                .on("POST /images/prune", images::prune)
                .on("DELETE /images/*", images::remove)
                .on("POST /commit", images::commit)
                .on("POST /images/create", registries::pull)
                .on("POST /images/*/push", registries::push)
                .on("POST /auth", registries::login)
                .on("POST /images/load", archives::load)
                .on("GET /images/get", exchange -> archives.save(exchange, exchange.queries("names")))
                .on("GET /images/*/get", exchange -> archives.save(exchange, List.of(exchange.name())))
                .on("POST /build", new Builds(scope, catalog, files)::build);
    }
}
