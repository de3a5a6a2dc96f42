package dev.stardust.ops.cli;

import dev.stardust.ops.resource.Images;
import dev.stardust.ops.resource.Images.Pushed;
import dev.stardust.ops.resource.Images.Sought;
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
            "Push an image to a registry as an OCI image.",
            "Docker, Podman and 'stardust image pull' can pull the result. Data that the registry"
                    + " already has is not uploaded again."
        },
        footer = "stardust image push app registry.example.com/team/app:1.5")
final class ImagePushCommand implements Callable<Integer> {
    @Mixin
    private NodeOptions node;

    @Mixin
    private OutputOptions output;

    @Option(names = "--plain-http", description = "Connect to the registry over HTTP instead of HTTPS.")
    private boolean plainHttp;

    @Parameters(index = "0", paramLabel = "IMAGE", description = "Name of the image in the cluster.")
    private String image;

    @Parameters(
            index = "1",
            arity = "0..1",
            paramLabel = "TARGET",
            description =
                    "Destination as HOST[:PORT]/NAME[:TAG] (default: the reference that the image was pulled from).")
    private String target;

    @Spec
    private CommandSpec spec;

    @Override
    public Integer call() {
        ApiClient client = node.client();
        Sought to = ImagePull.seek(client, target == null ? image : target, target != null);
        // Mirrors do not accept pushes. The last source is the registry itself.
        List<String> home = to.sources().isEmpty()
                ? List.of()
                : List.of(to.sources().get(to.sources().size() - 1));
        Images.Push push = new Images.Push(
                target, plainHttp, new StoredLogins(CliContext.current().environment()).of(home));
        Pushed pushed = Jobs.run(client, Images.PUSH, push, image, state -> {}, image);
        output.print(
                spec.commandLine().getOut(),
                pushed,
                out -> out.printf(
                        "%s: pushed to %s, %s sent, %s%n",
                        image, pushed.reference(), Units.bytes(pushed.sentBytes()), pushed.digest()));
        return 0;
    }
}
