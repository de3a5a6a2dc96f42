package dev.stardust.ops.cli.image;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.cli.context.Jobs;
import dev.stardust.ops.cli.support.ResultCommand;
import dev.stardust.ops.resource.Images;
import java.io.PrintWriter;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

@Command(
        name = "commit",
        mixinStandardHelpOptions = true,
        description = {
            "Create an image from a VM's changes.",
            "The changed files become one more layer. The image keeps the VM's command and environment variables, but not its secrets, volumes or identity. A running VM keeps running."
        },
        footer = "stardust commit web web-v2")
public final class CommitCommand extends ResultCommand<JsonNode> {
    @Option(
            names = {"-m", "--message"},
            paramLabel = "TEXT",
            description = "Record this comment in the image's history.")
    private String message;

    @Option(names = "--flat", description = "Merge all layers into one ext4 file system.")
    private boolean flat;

    @Parameters(index = "0", paramLabel = "VM", description = "Name of the VM.")
    private String vm;

    @Parameters(index = "1", paramLabel = "IMAGE", description = "Name of the new image.")
    private String image;

    @Override
    protected JsonNode fetch(ApiClient client) {
        return Jobs.await(
                client,
                client.tree(Images.COMMIT, new Images.Commit(image, message, flat), "", vm),
                image,
                state -> {});
    }

    @Override
    protected void show(PrintWriter out, JsonNode committed) {
        ImageImport.show(out, image, committed);
    }
}
