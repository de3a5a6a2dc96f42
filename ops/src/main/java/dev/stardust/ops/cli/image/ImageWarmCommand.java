package dev.stardust.ops.cli.image;

import com.fasterxml.jackson.databind.node.ObjectNode;
import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.registry.published.ImageAddress;
import dev.stardust.chunk.registry.published.Repository;
import dev.stardust.chunk.registry.published.Site;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.text.Sizes;
import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.cli.context.ByteProgress;
import dev.stardust.ops.cli.context.CliContext;
import dev.stardust.ops.cli.context.DataDirectory;
import dev.stardust.ops.cli.support.OutputOptions;
import java.io.IOException;
import java.util.concurrent.Callable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;
import picocli.CommandLine.Spec;

@Command(
        name = "warm",
        mixinStandardHelpOptions = true,
        description = {
            "Fill an edge cache with a published image.",
            "Downloads and verifies the image's files from this machine, the boot set first, and"
                    + " stores nothing. No node is needed."
        },
        footer = "stardust image warm https://cdn.example.com/images/app")
final class ImageWarmCommand implements Callable<Integer> {
    @Mixin
    private OutputOptions output;

    @Option(names = "--boot-only", description = "Download only the kernel and the data that a boot reads.")
    private boolean bootOnly;

    @Parameters(paramLabel = "URL", description = "Address of the image behind the cache, as REPOSITORY/NAME[@HASH].")
    private String url;

    @Spec
    private CommandSpec spec;

    @Override
    public Integer call() {
        if (!ImageAddress.isWeb(url)) {
            throw new CliException(
                    CliException.USAGE,
                    "image warm needs an http:// or https:// URL, such as https://cdn.example.com/images/app");
        }
        ImageAddress address = PublishedImages.parse(url);
        ObjectNode result = ApiClient.JSON.createObjectNode();
        try (ByteProgress bar = ByteProgress.of(address.name())) {
            Repository repository = new Repository(
                    Site.open(address.location(), CliContext.current().environment(), DataDirectory.defaultPath()));
            ChunkId manifest = repository.resolve(address).manifest();
            result.put("digest", manifest.hex())
                    .put("blobs", repository.warm(repository.manifest(manifest), bootOnly, bar::to))
                    .put("receivedBytes", repository.receivedBytes());
        } catch (IOException | ClusterException e) {
            throw PublishedImages.failure(e);
        }
        output.print(
                spec.commandLine().getOut(),
                result,
                out -> out.printf(
                        "%s: %d blobs verified, %s received%n",
                        address.name(),
                        result.path("blobs").asInt(),
                        Sizes.format(result.path("receivedBytes").asLong())));
        return 0;
    }
}
