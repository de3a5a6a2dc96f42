package dev.stardust.ops.cli.docker.image;

import static dev.stardust.ops.resource.Images.PULL;
import static dev.stardust.ops.resource.Images.PUSH;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.chunk.http.HttpAccess;
import dev.stardust.cluster.text.Sizes;
import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.cli.context.Jobs;
import dev.stardust.ops.cli.docker.http.DockerException;
import dev.stardust.ops.cli.docker.http.Exchange;
import dev.stardust.ops.cli.docker.state.Scope;
import dev.stardust.ops.cli.image.ImagePull;
import dev.stardust.ops.resource.Images.Login;
import dev.stardust.ops.resource.Images.Pull;
import dev.stardust.ops.resource.Images.Push;
import dev.stardust.ops.resource.Images.Sought;
import dev.stardust.ops.tools.build.ImageRegistries;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.Consumer;
import java.util.function.Predicate;

/** Serves pulls, pushes and logins. The node talks to the registry, except for the check of a login. */
record RegistryEndpoints(Scope scope, ImageCatalog catalog, HttpAccess web) {
    /** Clients give up on a response that stays silent, but get a better error before it has started. */
    private static final Duration SILENCE = Duration.ofSeconds(10);

    /** Fails unless the parameter {@code platform} is empty or that of the cluster. */
    static void requirePlatform(Exchange exchange) {
        if (!exchange.query("platform").matches("(?i)|linux|(linux/)?(amd64|x86_64)(/v1)?")) {
            throw DockerException.unsupported("the platform " + exchange.query("platform"), "use linux/amd64");
        }
    }

    void pull(Exchange exchange) throws IOException {
        if (!exchange.query("fromSrc").isEmpty()) {
            throw DockerException.unsupported("'docker import'", "use 'stardust image import' or 'docker load'");
        }
        requirePlatform(exchange);
        String name = ImageNames.join(exchange.query("fromImage"), exchange.query("tag"));
        Messages.respond(exchange, messages -> {
            boolean changed = !Images.isCleaner(name) && pull(exchange, name, messages);
            messages.status("Status: " + (changed ? "Downloaded newer image for " : "Image is up to date for ")
                    + ImageNames.familiar(ImageNames.full(name)));
        });
    }

    /** Returns whether the name now stands for another image. */
    private boolean pull(Exchange exchange, String name, Messages messages) {
        String reference = ImageNames.full(name);
        Sought sought = ImagePull.seek(scope.client(), name, true);
        String stored = catalog.nameForPull(sought);
        catalog.keepIfUsed(stored);
        ImageList before = catalog.list();
        boolean creates = before.idOf(stored).isEmpty()
                || before.records()
                        .anyMatch(record -> record.owned() && record.name().equals(stored));
        var logins = logins(exchange, sought);
        Consumer<JsonNode> progress = progress(messages, "Downloading", reference);
        try {
            ImageRegistries.withPlainLoopback(
                    sought.reference(),
                    plain -> Jobs.await(
                            scope.client(),
                            scope.client().tree(PULL, new Pull(sought.reference(), stored, plain, logins, null), ""),
                            "",
                            progress));
        } catch (CliException e) {
            throw e.exitCode() == CliException.NOT_FOUND
                    ? DockerException.notFound(
                            "manifest for " + ImageNames.familiar(reference) + " not found: " + e.getMessage())
                    : e;
        }
        DockerImage image = catalog.adopt(
                stored, List.of(reference), creates ? ImageRecord.Origin.PULLED : ImageRecord.Origin.BORROWED, null);
        catalog.publish(
                "pull", ImageNames.familiar(reference), ImageNames.withoutVersion(ImageNames.familiar(reference)));
        image.digests().stream()
                .findFirst()
                .ifPresent(digest -> messages.status("Digest: " + digest.replaceFirst(".*@", "")));
        return !before.find(name).map(DockerImage::id).equals(Optional.of(image.id()));
    }

    /** Only the image's own registry gets the login, and no mirror. */
    private static Map<String, Login> logins(Exchange exchange, Sought image) {
        return RegistryLogin.of(RegistryLogin.decode(exchange, "X-Registry-Auth"))
                .map(login -> Map.of(
                        ImageNames.repository(image.reference()),
                        new Login(login.user(), login.password(), login.identityToken())))
                .orElse(Map.of());
    }

    private static Consumer<JsonNode> progress(Messages messages, String action, String reference) {
        long startNs = System.nanoTime();
        return job -> {
            long total = job.path("total").asLong();
            if (job.path("state").asText().equals("running")
                    && (total > 0 || System.nanoTime() - startNs > SILENCE.toNanos())) {
                long done = job.path("done").asLong();
                messages.send(Map.of(
                        "status",
                        action,
                        "id",
                        ImageNames.familiar(reference),
                        "progress",
                        Sizes.format(done) + "/" + Sizes.format(total),
                        "progressDetail",
                        Map.of("current", done, "total", total)));
            }
        };
    }

    /** Without a tag, pushes all tags of the repository. */
    void push(Exchange exchange) throws IOException {
        String name = ImageNames.join(exchange.name(), exchange.query("tag"));
        Predicate<String> wanted = ImageNames.selecting(name);
        List<DockerImage> images = catalog.list().all().stream()
                .filter(image -> image.tags().stream().anyMatch(wanted))
                .toList();
        if (images.isEmpty()) {
            throw DockerException.notFound("An image does not exist locally with the tag: " + name);
        }
        Messages.respond(
                exchange,
                messages -> images.forEach(image -> image.tags().stream()
                        .filter(wanted)
                        .forEach(tag -> push(
                                exchange,
                                image,
                                ImageRegistries.hasRegistry(name) ? tag : ImageNames.familiar(tag),
                                messages))));
    }

    private void push(Exchange exchange, DockerImage image, String name, Messages messages) {
        Sought target = ImagePull.seek(scope.client(), name, true);
        var logins = logins(exchange, target);
        Consumer<JsonNode> progress = progress(messages, "Pushing", name);
        // A token with a prefix can push only an image that has its prefix.
        String own = catalog.tag(image, List.of());
        String digest = ImageRegistries.withPlainLoopback(
                        target.reference(),
                        plain -> Jobs.await(
                                scope.client(),
                                scope.client().tree(PUSH, new Push(target.reference(), plain, logins), "", own),
                                "",
                                progress))
                .path("digest")
                .asText();
        String tag = name.substring(name.lastIndexOf(':') + 1);
        catalog.publish("push", name, ImageNames.withoutVersion(name));
        messages.status(tag + ": digest: " + digest);
        messages.send(Map.of("progressDetail", Map.of(), "aux", Map.of("Tag", tag, "Digest", digest)));
    }

    void login(Exchange exchange) throws IOException {
        JsonNode config = exchange.body();
        String host = RegistryLogin.host(RegistryLogin.field(config, "serveraddress"));
        RegistryLogin login = RegistryLogin.of(config)
                .orElseThrow(() -> DockerException.invalid("the login needs a user name and a password"));
        if (!ImageRegistries.acceptsLogin(host, login.user(), login.password(), login.identityToken(), web)) {
            throw new DockerException(
                    401,
                    "unauthorized: the registry " + host + " rejects the login of " + login.user()
                            + ": check the user name and the password");
        }
        exchange.json(Map.of("Status", "Login Succeeded", "IdentityToken", ""));
    }
}
