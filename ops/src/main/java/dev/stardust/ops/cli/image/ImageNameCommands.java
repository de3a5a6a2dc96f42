package dev.stardust.ops.cli.image;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.chunk.offline.LocalStore;
import dev.stardust.cluster.text.Sizes;
import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.cli.context.CliContext;
import dev.stardust.ops.cli.support.Confirmation;
import dev.stardust.ops.cli.support.NodeOptions;
import dev.stardust.ops.cli.support.Printable;
import dev.stardust.ops.cli.support.ResultCommand;
import dev.stardust.ops.cli.support.StoreOption;
import dev.stardust.ops.cli.support.TextTable;
import dev.stardust.ops.resource.Images;
import dev.stardust.ops.resource.Named;
import java.io.IOException;
import java.io.PrintWriter;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Callable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;
import picocli.CommandLine.Spec;

/** The {@code image tag}, {@code image history} and {@code image prune} commands. */
final class ImageNameCommands {
    private ImageNameCommands() {}

    @Command(
            name = "tag",
            mixinStandardHelpOptions = true,
            description = {
                "Give an image an additional name.",
                "Both names refer to the same data. Removing one name keeps the other."
            },
            footer = "stardust image tag debian-12 stable")
    static final class Tag implements Callable<Integer> {
        @Mixin
        private NodeOptions node;

        @Mixin
        private StoreOption store;

        @Option(
                names = {"-f", "--force"},
                description = "Reassign NAME if another image already has it.")
        private boolean force;

        @Parameters(index = "0", paramLabel = "IMAGE", description = "Existing image.")
        private String image;

        @Parameters(index = "1", paramLabel = "NAME", description = "Additional name for the image.")
        private String name;

        @Override
        public Integer call() throws IOException {
            if (store.isGiven()) {
                try (LocalStore local = store.open()) {
                    local.tag(image, name, force);
                }
            } else {
                node.client().askWith(force ? "force=true" : "", Images.TAG, new Named(name), image);
            }
            return 0;
        }
    }

    @Command(
            name = "history",
            mixinStandardHelpOptions = true,
            description = {
                "Show where an image came from and how it was built.",
                "Lists the source file or reference and, for a container image, its build steps, newest" + " first."
            },
            footer = "stardust image history debian-12")
    static final class History extends ResultCommand<JsonNode> {
        @Parameters(paramLabel = "IMAGE", description = "Name of the image.")
        private String image;

        @Mixin
        private ImageLocation place;

        @Override
        protected JsonNode fetchLocally() throws IOException {
            return place.isStore() ? place.inspectInStore(image) : null;
        }

        @Override
        protected JsonNode fetch(ApiClient client) {
            return client.tree(Images.INSPECT, null, "", image);
        }

        @Override
        protected void show(PrintWriter out, JsonNode told) {
            TextTable table = new TextTable("CREATED", "CREATED BY", "COMMENT");
            table.row(
                    told.path("made").asText("-"),
                    told.hasNonNull("source")
                            ? "import " + Printable.of(told.path("source").asText())
                            : "unknown: imported by an older version",
                    "");
            List<JsonNode> steps = new ArrayList<>();
            told.path("steps").forEach(step -> steps.add(0, step));
            for (JsonNode step : steps) {
                table.row(text(step, "made"), text(step, "by"), text(step, "comment"));
            }
            table.print(out);
        }

        private static String text(JsonNode step, String field) {
            return Printable.of(step.path(field).asText(""));
        }
    }

    @Command(
            name = "prune",
            mixinStandardHelpOptions = true,
            description = {
                "List or remove images that no VM, base or volume uses.",
                "Without -a, the unused images are only listed: as in Docker, removing named images"
                        + " requires -a, and every Stardust image has a name."
            },
            footer = "stardust image prune -a")
    static final class Prune implements Callable<Integer> {
        @Mixin
        private ImageLocation place;

        @Mixin
        private NodeOptions node;

        @Option(
                names = {"-a", "--all"},
                description = "Remove the unused images instead of only listing them.")
        private boolean all;

        @Option(
                names = {"-f", "--force", "-y", "--yes"},
                description = "Do not ask for confirmation.")
        private boolean force;

        @Option(names = "--dry-run", description = "List the unused images and remove nothing, even with -a.")
        private boolean dryRun;

        @Spec
        private CommandSpec spec;

        @Override
        public Integer call() throws IOException {
            PrintWriter out = spec.commandLine().getOut();
            JsonNode unused = place.unused(node::client);
            if (unused.isEmpty()) {
                out.println("There are no unused images.");
                out.flush();
                return 0;
            }
            TextTable table = new TextTable("UNUSED", "SIZE");
            for (JsonNode image : unused) {
                table.row(
                        image.path("name").asText(),
                        Sizes.format(image.path("sizeBytes").asLong()));
            }
            table.print(out);
            out.flush();
            if (!all || dryRun) {
                CliContext.current()
                        .err()
                        .println(
                                dryRun
                                        ? "Nothing was removed."
                                        : "Nothing was removed: pass -a to remove these images.");
                return 0;
            }
            if (!force && !Confirmation.isGiven("Remove them?")) {
                CliContext.current().err().println("Nothing was removed.");
                return 0;
            }
            List<String> names = unused.valueStream()
                    .map(image -> image.path("name").asText())
                    .toList();
            return place.remove(spec, node::client, names);
        }
    }
}
