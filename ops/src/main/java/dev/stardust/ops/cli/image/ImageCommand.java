package dev.stardust.ops.cli.image;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.chunk.offline.LocalStore;
import dev.stardust.cluster.text.Sizes;
import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.cli.context.CliContext;
import dev.stardust.ops.cli.support.NameLoop;
import dev.stardust.ops.cli.support.NodeOptions;
import dev.stardust.ops.cli.support.ResultCommand;
import dev.stardust.ops.cli.support.StoreOption;
import dev.stardust.ops.cli.support.TextTable;
import dev.stardust.ops.resource.Images;
import java.io.IOException;
import java.io.PrintWriter;
import java.util.List;
import java.util.concurrent.Callable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Parameters;
import picocli.CommandLine.Spec;

@Command(
        name = "image",
        mixinStandardHelpOptions = true,
        description = "Pull, import, build and manage images.",
        footer = {"stardust image pull debian:12", "stardust image ls"},
        subcommands = {
            ImageImportCommand.class,
            ImageLoadCommand.class,
            ImageSaveCommand.class,
            ImageBuildCommand.class,
            ImagePullCommand.class,
            ImagePushCommand.class,
            ImageWarmCommand.class,
            ImageCommand.Ls.class,
            ImageInspectCommand.class,
            ImageStoreCommands.Export.class,
            ImageCommand.Remove.class,
            ImageNameCommands.Tag.class,
            ImageNameCommands.History.class,
            ImageNameCommands.Prune.class,
            ImageStoreCommands.Collect.class,
            ImageStoreCommands.Stats.class,
            ImageScrubCommand.class
        })
public final class ImageCommand {
    @Command(name = "ls", mixinStandardHelpOptions = true, description = "List images.", footer = "stardust image ls")
    static final class Ls extends ResultCommand<JsonNode> {
        @Mixin
        private StoreOption store;

        @Override
        protected JsonNode fetchLocally() throws IOException {
            return store.isGiven() ? listHere() : null;
        }

        private JsonNode listHere() throws IOException {
            try (LocalStore local = store.open()) {
                return ApiClient.JSON.valueToTree(local.images());
            }
        }

        @Override
        protected JsonNode fetch(ApiClient client) {
            return client.tree(Images.LIST, null, "");
        }

        @Override
        protected void show(PrintWriter out, JsonNode images) {
            TextTable table = new TextTable("NAME", "KIND", "SIZE", "BOOT", "MANIFEST", "SHA256");
            for (JsonNode i : images) {
                table.row(
                        i.path("name").asText(),
                        i.path("kind").asText("disk"),
                        Sizes.format(i.path("sizeBytes").asLong()),
                        BootText.of(i.path("boot")),
                        i.path("manifest").asText().substring(0, 12),
                        i.path("sha256").asText());
                if (i.path("loading").asBoolean()) {
                    CliContext.current()
                            .err()
                            .println("note: image " + i.path("name").asText() + " is still loading");
                }
            }
            table.print(out);
        }
    }

    @Command(
            name = "rm",
            mixinStandardHelpOptions = true,
            description = {
                "Remove images.",
                "VMs that were created from them keep their disks. In a local chunk store, run 'stardust"
                        + " image gc' afterwards to free the space."
            },
            footer = "stardust image rm debian-12")
    static final class Remove implements Callable<Integer> {
        @Mixin
        private NodeOptions node;

        @Mixin
        private StoreOption store;

        @Parameters(arity = "1..*", paramLabel = "NAME", description = "Images to remove.")
        private List<String> names;

        @Spec
        private CommandSpec spec;

        @Override
        public Integer call() throws IOException {
            if (store.isGiven()) {
                try (LocalStore local = store.open()) {
                    return NameLoop.print(spec, names, name -> {
                        local.remove(name);
                        return name;
                    });
                }
            }
            ApiClient client = node.client();
            return NameLoop.print(
                    spec, names, name -> client.ask(Images.REMOVE, null, name).name());
        }
    }
}
