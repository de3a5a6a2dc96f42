package dev.stardust.ops.cli.image;

import dev.stardust.chunk.registry.published.ImageAddress;
import dev.stardust.cluster.text.Sizes;
import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.cli.context.CliContext;
import dev.stardust.ops.cli.context.Jobs;
import dev.stardust.ops.cli.support.NodeOptions;
import dev.stardust.ops.cli.support.OutputOptions;
import dev.stardust.ops.resource.Images;
import dev.stardust.ops.resource.Images.Pushed;
import dev.stardust.ops.resource.Images.Sought;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.Callable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;
import picocli.CommandLine.Spec;

@Command(
        name = "push",
        mixinStandardHelpOptions = true,
        description = {
            "Push an image to a registry, directory, bucket or web server.",
            "A registry receives an OCI image, which Docker and Podman can pull too. The other"
                    + " targets receive static files, including the kernel and the boot settings. Data that"
                    + " the target already has is not uploaded again."
        },
        footer = {
            "stardust image push app registry.example.com/team/app:1.5",
            "stardust image push --sign alice.key app /var/www/images"
        })
final class ImagePushCommand implements Callable<Integer> {
    @Mixin
    private NodeOptions node;

    @Mixin
    private OutputOptions output;

    @Option(names = "--plain-http", description = "Connect to the registry over HTTP instead of HTTPS.")
    private boolean plainHttp;

    @Option(
            names = "--name",
            paramLabel = "NAME",
            description = "Publish the image under this name. Not for registries (default: IMAGE).")
    private String name;

    @Option(
            names = "--sign",
            paramLabel = "KEY",
            description = "Sign the image with this key file from 'stardust bundle keygen'. Not for registries.")
    private Path key;

    @Parameters(index = "0", paramLabel = "IMAGE", description = "Name of the image in the cluster.")
    private String image;

    @Parameters(
            index = "1",
            arity = "0..1",
            paramLabel = "TARGET",
            description = "Destination: HOST[:PORT]/NAME[:TAG] in a registry, a directory (./DIR or /DIR),"
                    + " s3://BUCKET/PREFIX, or the URL of a directory on a web server that allows PUT"
                    + " (default: the reference that the image was pulled from).")
    private String target;

    @Spec
    private CommandSpec spec;

    @Override
    public Integer call() {
        ApiClient client = node.client();
        Pushed pushed = target != null && ImageAddress.isLocation(target) ? publish(client) : toRegistry(client);
        output.print(
                spec.commandLine().getOut(),
                pushed,
                out -> out.printf(
                        "%s: pushed to %s, %s sent, %s%n",
                        image, pushed.reference(), Sizes.format(pushed.sentBytes()), pushed.digest()));
        return 0;
    }

    private Pushed publish(ApiClient client) {
        if (plainHttp) {
            throw new CliException(CliException.USAGE, "--plain-http applies only to registries: use an http:// URL");
        }
        return PublishedImages.push(client, image, target, name == null ? image : name, key);
    }

    private Pushed toRegistry(ApiClient client) {
        if (name != null || key != null) {
            throw new CliException(
                    CliException.USAGE,
                    "--name and --sign do not apply to registries: push to a URL, or to a directory such as ./images");
        }
        if (target != null && Files.isDirectory(CliContext.current().path(target))) {
            CliContext.current()
                    .err()
                    .println("note: " + target + " is taken as a registry reference. For the directory, write ./"
                            + target);
        }
        Sought to = ImagePull.seek(client, target == null ? image : target, target != null);
        // Mirrors do not accept pushes. The last source is the registry itself.
        List<String> home = to.sources().isEmpty()
                ? List.of()
                : List.of(to.sources().get(to.sources().size() - 1));
        Images.Push push = new Images.Push(
                target, plainHttp, new StoredLogins(CliContext.current().environment()).of(home));
        return Jobs.run(client, Images.PUSH, push, image, state -> {}, image);
    }
}
