package dev.stardust.ops.cli.image;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.chunk.http.HttpAccess;
import dev.stardust.chunk.registry.published.ImageAddress;
import dev.stardust.chunk.registry.published.ImageChunks;
import dev.stardust.chunk.registry.published.NameFile;
import dev.stardust.chunk.registry.published.Publisher;
import dev.stardust.chunk.registry.published.Repository;
import dev.stardust.chunk.registry.published.Site;
import dev.stardust.chunk.registry.published.WebSite;
import dev.stardust.chunk.registry.published.ZipSite;
import dev.stardust.chunk.s3.BucketUrl;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.cli.context.ByteProgress;
import dev.stardust.ops.cli.context.CliContext;
import dev.stardust.ops.cli.context.DataDirectory;
import dev.stardust.ops.cli.context.Jobs;
import dev.stardust.ops.cli.support.Printable;
import dev.stardust.ops.cli.support.Upload;
import dev.stardust.ops.resource.Bundles;
import dev.stardust.ops.resource.Distribution;
import dev.stardust.ops.resource.Images;
import dev.stardust.vm.boot.PublishedImage;
import dev.stardust.vm.snapshot.bundle.ChunkBatch;
import dev.stardust.vm.snapshot.bundle.SigningKey;
import java.io.IOException;
import java.io.PrintWriter;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.function.Function;
import java.util.function.Supplier;

/** The client side of pushing to and pulling from a directory, a bucket or a web server. */
public final class PublishedImages {
    private PublishedImages() {}

    /** Makes a repository's location independent of the client's working directory and environment. */
    private static String absolute(String location) {
        if (ImageAddress.isWeb(location)) {
            return location;
        }
        CliContext context = CliContext.current();
        try {
            return BucketUrl.isBucket(location)
                    ? BucketUrl.parse(location, context.environment()).toString()
                    : context.path(location).toAbsolutePath().normalize().toString();
        } catch (IllegalArgumentException e) {
            throw new CliException(CliException.USAGE, e.getMessage());
        }
    }

    /** Publishes an image of the cluster. {@code key} is null for an unsigned image. */
    static Images.Pushed push(ApiClient client, String image, String location, String name, Path key) {
        try (ByteProgress bar = ByteProgress.of(image)) {
            ImageAddress address = new ImageAddress(absolute(location), name, null);
            SigningKey signing = key == null ? null : SigningKey.read(key);
            Repository repository = new Repository(writable(address.location()));
            client.tree(Images.INSPECT, null, "", image); // Reports an unknown image.
            JsonNode config = supported(() -> client.ask(Distribution.DESCRIBE, null, image))
                    .config();
            PublishedImage settings = PublishedImage.parse(config, name);
            Publisher.Source source = ids ->
                    ChunkBatch.ask(batch -> client.ask(Bundles.CHUNKS, batch).chunks(), ids);
            ImageChunks chunks = ImageChunks.list(
                    settings.diskId(), settings.bootFileIds(), settings.bootSetId(), id -> source.fetch(List.of(id))
                            .get(0));
            NameFile file = new Publisher(repository, source).upload(name, config, chunks, bar::to);
            repository.publish(signing == null ? file : signing.sign(file));
            return new Images.Pushed(address.toString(), file.manifest().hex(), repository.sentBytes());
        } catch (IOException | ClusterException e) {
            throw failure(e);
        }
    }

    private static Site writable(String location) throws IOException {
        Map<String, String> environment = CliContext.current().environment();
        Path data = DataDirectory.defaultPath();
        return ImageAddress.isWeb(location)
                ? new WebSite(location, new HttpAccess(environment, data), environment.get(WebSite.AUTHORIZATION))
                : Site.open(location, environment, data);
    }

    /** Pulls as much of an image as a VM needs to start, and returns the image's name in the cluster. */
    public static String pullToRun(ApiClient client, String typed, boolean trustedOnly, PrintWriter err) {
        JsonNode pulled = pull(client, typed, null, trustedOnly, true);
        String name = pulled.path("name").asText();
        pulled.path("notes")
                .forEach(note -> err.println("stardust: image " + name + ": " + Printable.of(note.asText())));
        err.flush();
        return name;
    }

    /** Returns the node's response. The parameters are those of {@link Distribution.PublishedPull}. */
    static JsonNode pull(ApiClient client, String typed, String name, boolean trustedOnly, boolean lazy) {
        ImageAddress given = parse(typed);
        ImageAddress address = new ImageAddress(absolute(given.location()), given.name(), given.pinned());
        Function<String, JsonNode> pull = archive -> {
            var request = new Distribution.PublishedPull(address.toString(), name, trustedOnly, lazy, archive);
            return Jobs.await(
                    client, supported(() -> client.tree(Distribution.PULL, request, "")), address.name(), state -> {});
        };
        if (ImageAddress.isWeb(typed) || BucketUrl.isBucket(typed)) {
            return pull.apply(null);
        }
        CliContext.current().requirePlainJvm();
        Path nameFile = Path.of(address.location()).resolve(Repository.namePath(address.name()));
        return Upload.inPlace(client, nameFile).isPresent() ? pull.apply(null) : upload(client, address, pull);
    }

    private static JsonNode upload(ApiClient client, ImageAddress address, Function<String, JsonNode> pull) {
        try {
            Path zip = Files.createTempFile("stardust-image-", ".zip");
            try {
                ZipSite.create(address, zip);
                return Upload.to(client, zip, null, pull);
            } finally {
                Files.delete(zip);
            }
        } catch (IOException | ClusterException e) {
            throw failure(e);
        }
    }

    /** Sends a request for which "not found" can only mean that the node lacks the route. */
    private static <T> T supported(Supplier<T> request) {
        try {
            return request.get();
        } catch (CliException e) {
            throw e.exitCode() == CliException.NOT_FOUND
                    ? new CliException(
                            CliException.REFUSED, "the node's version supports only OCI registries: upgrade the node")
                    : e;
        }
    }

    static ImageAddress parse(String typed) {
        try {
            return ImageAddress.parse(typed);
        } catch (ClusterException e) {
            throw failure(e);
        }
    }

    static CliException failure(Exception cause) {
        int code = cause instanceof ClusterException known
                ? CliException.exitCodeOf(known.code().name())
                : CliException.REFUSED;
        return new CliException(code, cause.getMessage());
    }
}
