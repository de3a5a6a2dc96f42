package dev.stardust.ops.cli.docker.image;

import com.fasterxml.jackson.databind.node.ObjectNode;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.ops.cli.docker.http.DockerException;
import dev.stardust.ops.cli.docker.http.Exchange;
import dev.stardust.ops.cli.docker.http.Json;
import dev.stardust.ops.cli.docker.state.Scope;
import dev.stardust.ops.cli.image.ImageLoadCommand;
import dev.stardust.ops.cli.image.ImagePull;
import dev.stardust.ops.resource.Api;
import dev.stardust.ops.tools.build.Dockerfile;
import dev.stardust.ops.tools.build.ImageBuild;
import dev.stardust.ops.tools.build.ImageBuilder;
import dev.stardust.ops.tools.build.ImageRegistries;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Base64;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;

/** Serves the classic {@code POST /build}: builds on the gateway's machine, and imports the result into the cluster. */
record Builds(Scope scope, ImageCatalog catalog, ImageFiles files) {
    void build(Exchange exchange) throws IOException {
        BuildRequest request = BuildRequest.of(exchange);
        ImageBuilder installed = files.builder()
                .orElseThrow(
                        () -> new DockerException(
                                500,
                                "cannot build the image: neither buildah nor podman is installed on the gateway's machine. Install the package buildah"));
        try (ImageFiles.Work work = files.newDirectory()) {
            BuildContext context =
                    BuildContext.unpack(exchange.input(), work.path().resolve("context"));
            String text = context.dockerfile(request.dockerfile());
            ImageBuilder builder = installed.withLogins(logins(exchange, work.path()));
            List<String> options = new ArrayList<>(request.options());
            options.addAll(List.of("--force-rm", "--ignorefile=" + context.ignoreFile()));
            Map<String, String> used = Dockerfile.parse(text, request.arguments(), request.target())
                    .images();
            Map<String, String> sources = new HashMap<>();
            for (String name : new HashSet<>(used.values())) {
                sources.put(name, source(name, request.pull(), work.path()));
            }
            options.addAll(baseOptions(used, sources, request.pull()));
            ImageBuild build = new ImageBuild(
                    context.root().toString(),
                    null,
                    text,
                    request.arguments(),
                    request.labels(),
                    request.target(),
                    options);
            Messages.respond(
                    exchange,
                    messages ->
                            report(request, run(builder, build, sources, request, work.path(), messages), messages));
        }
    }

    private DockerImage run(
            ImageBuilder builder,
            ImageBuild build,
            Map<String, String> sources,
            BuildRequest request,
            Path work,
            Messages messages)
            throws IOException {
        String name = catalog.newName();
        BuildOutput log = new BuildOutput(messages, request.quiet(), name, sources);
        boolean imported = false;
        try {
            Path archive = build.run(builder, name, work, log, messages::isAbandoned);
            if (messages.isAbandoned()) {
                throw new IOException("the build was cancelled");
            }
            // Another import would change the image's id, and Compose would replace its containers.
            String source = ImageLoadCommand.manifestField(archive, "the built image", "Config")
                    .orElse(name);
            Optional<DockerImage> unchanged = catalog.reuse(source, request.tags());
            if (unchanged.isPresent()) {
                return unchanged.get();
            }
            files.upload(archive, name);
            imported = true;
            return catalog.adopt(name, request.tags(), ImageRecord.Origin.BUILT, source);
        } catch (ClusterException e) {
            log.failed();
            throw new DockerException(500, e.getMessage().replace(" " + name, ""));
        } finally {
            if (!imported) {
                builder.remove(name);
            }
        }
    }

    private static void report(BuildRequest request, DockerImage image, Messages messages) {
        messages.send(Map.of("aux", Map.of("ID", image.id())));
        if (request.quiet()) {
            messages.print(image.id() + "\n");
            return;
        }
        messages.print("Successfully built " + image.shortId() + "\n");
        request.tags().forEach(tag -> messages.print("Successfully tagged " + ImageNames.familiar(tag) + "\n"));
    }

    /** Returns the options that give each base image a source, so that the builder never picks one of its own by name. */
    private static List<String> baseOptions(Map<String, String> used, Map<String, String> sources, boolean pull) {
        List<String> options = new ArrayList<>();
        used.forEach(
                (text, name) -> options.add("--build-context=" + text + "=container-image://" + sources.get(name)));
        List<String> remote = sources.values().stream()
                .filter(source -> !source.startsWith("docker-archive:"))
                .toList();
        if (!remote.isEmpty() && remote.stream().allMatch(ImageRegistries::isOnLoopback)) {
            options.add("--tls-verify=false");
        }
        if (pull) {
            options.add("--pull-always");
        }
        return options;
    }

    private String source(String name, boolean pull, Path work) throws IOException {
        DockerImage image = pull ? null : catalog.find(name).orElse(null);
        if (image == null) {
            return ImagePull.seek(scope.client(), name, true).reference();
        }
        Optional<Path> archive = files.archive(catalog.list(), image, work);
        if (archive.isPresent()) {
            // With its names, the image would take them from the user's own images in the builder's storage.
            return "docker-archive:" + ImageArchives.extract(archive.get(), 0, work);
        }
        return image.digests().stream().findFirst().orElseThrow(() -> ImageFiles.forbidden("build from", name));
    }

    /** Writes the client's logins to a file that is deleted with the build's directory. */
    private static Path logins(Exchange exchange, Path work) throws IOException {
        ObjectNode auths = Json.object();
        RegistryLogin.decode(exchange, "X-Registry-Config")
                .properties()
                .forEach(server -> RegistryLogin.of(server.getValue()).ifPresent(login -> {
                    String both = login.user() + ":" + Objects.requireNonNullElse(login.password(), "");
                    auths.putObject(RegistryLogin.host(server.getKey()))
                            .put("auth", Base64.getEncoder().encodeToString(both.getBytes(StandardCharsets.UTF_8)))
                            .put("identitytoken", login.identityToken());
                }));
        return Files.write(
                Files.createTempFile(work, "auth-", ".json"), Api.JSON.writeValueAsBytes(Map.of("auths", auths)));
    }
}
