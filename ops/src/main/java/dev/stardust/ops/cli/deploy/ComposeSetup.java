package dev.stardust.ops.cli.deploy;

import dev.stardust.chunk.manifest.Sha256;
import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.cli.access.TokenCommand;
import dev.stardust.ops.cli.context.CliContext;
import dev.stardust.ops.cli.image.ImageLoadCommand;
import dev.stardust.ops.cli.image.ImagePull;
import dev.stardust.ops.cli.support.DeployedCopies;
import dev.stardust.ops.cli.support.Printable;
import dev.stardust.ops.cli.vm.HostDirectoryPlacement;
import dev.stardust.ops.compose.Preparation;
import dev.stardust.ops.compose.ServiceImage;
import dev.stardust.ops.compose.StoredValue;
import dev.stardust.ops.compose.Translation;
import dev.stardust.ops.resource.Deployments;
import dev.stardust.ops.resource.Images;
import dev.stardust.ops.resource.Images.Sought;
import dev.stardust.ops.resource.Secrets;
import dev.stardust.ops.resource.Volumes;
import dev.stardust.ops.upgrade.OldApi;
import dev.stardust.vm.state.ImageOrigin;
import java.io.IOException;
import java.io.PrintStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;

/** Runs the {@link Preparation} of a Compose project over HTTP, with the user's registry logins, builder and directories. */
final class ComposeSetup implements Preparation.Cluster, Preparation.Workstation {
    private final ApiClient client;
    private final Translation compose;
    private final PrintStream err = CliContext.current().err();

    ComposeSetup(ApiClient client, Translation compose) {
        this.client = client;
        this.compose = compose;
    }

    /** Limits {@code --build} and {@code pull_policy} to these services, unless there are none. */
    ComposeSetup refreshingOnly(List<String> services) {
        compose.images().stream()
                .filter(image -> !services.isEmpty()
                        && services.stream()
                                .noneMatch(name -> compose.entryOf(name).equals(compose.entryOf(image.service()))))
                .forEach(ServiceImage::keep);
        return this;
    }

    /** Returns whether the cluster has all images, which only a check may lack. */
    boolean run(Preparation.Mode mode) {
        // A node of 0.4 would discard the root of an existing service without a snapshot.
        OldApi.requireNewerThan04(client, "Compose files");
        try {
            Preparation.Result result = new Preparation(compose, mode, this, this).run();
            result.notes().forEach(err::println);
            return result.complete();
        } catch (IOException e) {
            throw new CliException(
                    CliException.REFUSED,
                    "cannot read or create a file of the project: " + e + ". Check its path and permissions");
        }
    }

    @Override
    public Volumes.Volume[] volumes() {
        return client.ask(Volumes.LIST, null);
    }

    @Override
    public Sought seek(String name, boolean remote) {
        return ImagePull.seek(client, name, remote);
    }

    @Override
    public boolean isClone(String deployment) {
        return Stream.of(client.ask(Deployments.LIST, null))
                .anyMatch(one -> one.name().equals(deployment) && (one.cloneOf() != null || one.copyOf() != null));
    }

    @Override
    public Deployments.Details deployment(String name) {
        return client.ask(Deployments.GET, null, name);
    }

    @Override
    public String withPrefix(String name) {
        return TokenCommand.withPrefix(client, name);
    }

    @Override
    public void pull(Sought image, String name, boolean plainHttp) {
        ImagePull.byNode(client, image, name, plainHttp, Map.of());
    }

    @Override
    public Secrets.Stored stage(StoredValue value, boolean store) throws IOException {
        return DeployedCopies.ofUser().stage(client, compose, value, store);
    }

    @Override
    public void report(String step) {
        err.println(Printable.of(step));
    }

    @Override
    public void shareDirectories(boolean create) throws IOException {
        for (Path path : compose.hostPaths()) {
            if (create && !Files.exists(path)) {
                Files.createDirectories(path);
            }
            if (Files.exists(path)) {
                HostDirectoryPlacement.localHost(
                        client,
                        path,
                        "have the cluster store it: add '--binds volumes' if a service writes to it, or else put it in the project and mount it with ':ro'");
            }
        }
    }

    /** An import can give the same files another disk, so a build that has changed nothing must not be imported again. */
    @Override
    public void build(ServiceImage image, boolean exists) throws IOException {
        Path work = Files.createTempDirectory("stardust-build-");
        try {
            // The cluster records the archive's name, which therefore holds the image's id.
            String before = exists
                    ? String.valueOf(
                            client.ask(Images.INSPECT, null, image.name()).source())
                    : "";
            Path archive =
                    image.build().run(image.name(), work, CliContext.current().environment(), err);
            String id = ImageLoadCommand.manifestField(archive, "the built image", "Config")
                    .orElseGet(work::toString);
            String digest = Sha256.of(id);
            String source = ImageOrigin.BUILT_SOURCE.formatted(digest, digest.substring(digest.length() / 2));
            if (!source.equals(before)) {
                ImageLoadCommand.replace(client, Files.move(archive, work.resolve(source)), image.name());
            }
        } finally {
            try (Stream<Path> files = Files.list(work)) {
                files.forEach(file -> file.toFile().delete());
            }
            Files.delete(work);
        }
    }
}
