package dev.stardust.ops.cli;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.chunk.offline.LocalStore;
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

/** What can be done with images that are there, by their names. */
final class ImageNameCommands {
    private ImageNameCommands() {}

    @Command(
            name = "tag",
            mixinStandardHelpOptions = true,
            description =
                    "Gives an image one more name. What is made by either name is the same; removing one leaves the"
                            + " other.")
    static final class Tag implements Callable<Integer> {
        @Mixin
        private NodeOptions node;

        @Mixin
        private StoreOption store;

        @Option(
                names = {"-f", "--force"},
                description = "take the name from another image")
        private boolean force;

        @Parameters(index = "0", paramLabel = "IMAGE", description = "the image")
        private String image;

        @Parameters(index = "1", paramLabel = "NAME", description = "its new name")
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
            description =
                    "Shows what an image was made of: the file or reference that it came from and, of a container's,"
                            + " the steps in which it was built, the newest first.")
    static final class History extends AskCommand<JsonNode> {
        @Parameters(paramLabel = "IMAGE", description = "the image")
        private String image;

        @Mixin
        private ImagePlace place;

        @Override
        JsonNode askHere() throws IOException {
            return place.isStore() ? place.inspectInStore(image) : null;
        }

        @Override
        JsonNode ask(ApiClient client) {
            return client.tree(Images.INSPECT, null, "", image);
        }

        @Override
        void show(PrintWriter out, JsonNode told) {
            TextTable table = new TextTable("CREATED", "CREATED BY", "COMMENT");
            table.row(
                    told.path("made").asText("-"),
                    told.hasNonNull("source")
                            ? "import " + Printable.of(told.path("source").asText())
                            : "unknown: an older version imported it",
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
            description = "Removes the images that no VM, base or volume uses, after it has named them and asked. As"
                    + " elsewhere it takes -a to remove images that have a name, and here each has one: without -a it only"
                    + " tells which those are.")
    static final class Prune implements Callable<Integer> {
        @Mixin
        private ImagePlace place;

        @Mixin
        private NodeOptions node;

        @Option(
                names = {"-a", "--all"},
                description = "remove them")
        private boolean all;

        @Option(
                names = {"-f", "--force", "-y", "--yes"},
                description = "do not ask")
        private boolean force;

        @Option(names = "--dry-run", description = "only tell which")
        private boolean dryRun;

        @Spec
        private CommandSpec spec;

        @Override
        public Integer call() throws IOException {
            PrintWriter out = spec.commandLine().getOut();
            JsonNode unused = place.unused(node::client);
            if (unused.isEmpty()) {
                out.println("No image is unused.");
                out.flush();
                return 0;
            }
            TextTable table = new TextTable("UNUSED", "SIZE");
            for (JsonNode image : unused) {
                table.row(
                        image.path("name").asText(),
                        Units.bytes(image.path("sizeBytes").asLong()));
            }
            table.print(out);
            out.flush();
            if (!all || dryRun) {
                CliContext.current()
                        .err()
                        .println(dryRun ? "Nothing was removed." : "Nothing was removed: -a removes them.");
                return 0;
            }
            if (!force && !Consent.isGiven("Remove them?")) {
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
