package dev.stardust.ops.cli.image;

import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.cli.context.CliContext;
import dev.stardust.ops.cli.context.Terminal;
import dev.stardust.ops.cli.support.NodeOptions;
import dev.stardust.ops.cli.support.OutputFile;
import java.io.IOException;
import java.nio.file.Path;
import java.util.concurrent.Callable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

@Command(
        name = "save",
        mixinStandardHelpOptions = true,
        description = {
            "Save an image to a tar archive.",
            "'stardust image load', Docker and Podman can load the archive."
        },
        footer = "stardust image save -o app.tar app")
final class ImageSaveCommand implements Callable<Integer> {
    @Mixin
    private NodeOptions node;

    @Option(
            names = {"-o", "--output"},
            paramLabel = "FILE",
            description = "Write the archive to this file (default: standard output).")
    private Path file;

    @Parameters(paramLabel = "IMAGE", description = "Name of the image in the cluster.")
    private String image;

    @Override
    public Integer call() throws IOException {
        if (file == null && Terminal.isTerminal(1)) {
            throw new CliException(
                    CliException.USAGE, "refusing to write an image to a terminal: use -o FILE or redirect the output");
        }
        ApiClient client = node.client();
        if (file == null) {
            ImageDownload.to(CliContext.current().rawOut(), client, image);
        } else {
            OutputFile.write(file, out -> ImageDownload.to(out, client, image));
        }
        return 0;
    }
}
