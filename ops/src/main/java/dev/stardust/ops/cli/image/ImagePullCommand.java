package dev.stardust.ops.cli.image;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.chunk.registry.published.ImageAddress;
import dev.stardust.cluster.text.Sizes;
import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.cli.access.TokenCommand;
import dev.stardust.ops.cli.context.CliContext;
import dev.stardust.ops.cli.support.NodeOptions;
import dev.stardust.ops.cli.support.OutputOptions;
import dev.stardust.ops.resource.Images.Sought;
import java.util.Map;
import java.util.concurrent.Callable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;
import picocli.CommandLine.Spec;

@Command(
        name = "pull",
        mixinStandardHelpOptions = true,
        description = {
            "Pull an image from a registry, directory, bucket or web server.",
            "For a registry, uses the credentials stored by 'docker login' or 'podman login'. Data" + " that is already"
                    + " present is not downloaded again. Pulling again replaces the image if it has changed."
        },
        footer = {
            "stardust image pull debian:12",
            "stardust image pull --name app registry.example.com/team/app:1.4",
            "stardust image pull https://example.com/images/app"
        })
final class ImagePullCommand implements Callable<Integer> {
    @Mixin
    private NodeOptions node;

    @Mixin
    private OutputOptions output;

    @Option(
            names = "--name",
            paramLabel = "IMAGE",
            description = "Name the image in the cluster (default: derived from the reference, so debian:12 becomes"
                    + " debian-12).")
    private String name;

    @Option(names = "--plain-http", description = "Connect to the registry over HTTP instead of HTTPS.")
    private boolean plainHttp;

    @Option(
            names = "--trusted-only",
            description = "Reject the image unless it is signed by a key in the node's trusted-signers file. Not"
                    + " for registries.")
    private boolean trustedOnly;

    @Mixin
    private BootOptions boot;

    @Parameters(
            paramLabel = "NAME[:TAG|@DIGEST]",
            description = "Image reference, as for 'docker pull'. Without a registry host, the node's --registry is"
                    + " used, else docker.io. For an image from 'stardust image push', give"
                    + " REPOSITORY/NAME[@HASH], where REPOSITORY is a URL or a directory (./DIR or /DIR).")
    private String word;

    @Spec
    private CommandSpec spec;

    @Override
    public Integer call() {
        if (ImageAddress.isLocation(word)) {
            return pullPublished();
        }
        if (trustedOnly) {
            throw new CliException(
                    CliException.USAGE,
                    "--trusted-only does not apply to registries: pull from a URL, or from a directory"
                            + " such as ./images/app");
        }
        CliContext.current().requirePlainJvm(); // A credential helper may use the terminal.
        ApiClient client = node.client();
        Sought sought = ImagePull.seek(client, word, true);
        String image = name != null
                ? name
                : TokenCommand.withPrefix(client, sought.image() != null ? sought.image() : sought.name());
        JsonNode pulled = ImagePull.byNode(client, sought, image, plainHttp, boot.isGiven() ? boot.json() : Map.of());
        output.print(spec.commandLine().getOut(), pulled, out -> ImageImport.show(out, image, pulled));
        return 0;
    }

    private int pullPublished() {
        if (plainHttp || boot.isGiven()) {
            throw new CliException(
                    CliException.USAGE,
                    "--plain-http and the boot options apply only to registries: omit them, because a"
                            + " published image has its own boot settings");
        }
        JsonNode pulled = PublishedImages.pull(node.client(), word, name, trustedOnly, false);
        String image = pulled.path("name").asText();
        output.print(spec.commandLine().getOut(), pulled, out -> {
            ImageImport.show(out, image, pulled);
            out.printf(
                    "%s: %s received%n",
                    image, Sizes.format(pulled.path("receivedBytes").asLong()));
        });
        return 0;
    }
}
