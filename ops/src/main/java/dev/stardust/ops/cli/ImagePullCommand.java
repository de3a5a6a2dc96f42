package dev.stardust.ops.cli;

import com.fasterxml.jackson.databind.JsonNode;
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
            "Pull a container image from a registry.",
            "Uses the credentials stored by 'docker login' or 'podman login'. Data that is already"
                    + " present is not downloaded again. Pulling again replaces the image if it has changed in the"
                    + " registry."
        },
        footer = {"stardust image pull debian:12", "stardust image pull --name app registry.example.com/team/app:1.4"})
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

    @Mixin
    private BootOptions boot;

    @Parameters(
            paramLabel = "NAME[:TAG|@DIGEST]",
            description = "Image reference, as for 'docker pull'. Without a registry host, the node's --registry is"
                    + " used, else docker.io.")
    private String word;

    @Spec
    private CommandSpec spec;

    @Override
    public Integer call() {
        ApiClient client = node.client();
        Sought sought = ImagePull.seek(client, word, true);
        String image = name != null ? name : sought.image() != null ? sought.image() : sought.name();
        JsonNode pulled = ImagePull.byNode(client, sought, image, plainHttp, boot.isGiven() ? boot.json() : Map.of());
        output.print(spec.commandLine().getOut(), pulled, out -> ImageImport.show(out, image, pulled));
        return 0;
    }
}
