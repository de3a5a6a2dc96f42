package dev.stardust.ops.cli.image;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.chunk.offline.LocalStore;
import dev.stardust.chunk.offline.StoreUsage;
import dev.stardust.chunk.store.SweepReport;
import dev.stardust.cluster.text.Sizes;
import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.cli.context.ByteProgress;
import dev.stardust.ops.cli.support.OutputOptions;
import dev.stardust.ops.cli.support.StoreOption;
import dev.stardust.ops.cli.support.TextTable;
import java.io.IOException;
import java.io.PrintWriter;
import java.nio.file.Path;
import java.util.Locale;
import java.util.concurrent.Callable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;
import picocli.CommandLine.Spec;

/** The {@code stardust image} subcommands that work only on a local chunk store. */
final class ImageStoreCommands {
    private ImageStoreCommands() {}

    @Command(
            name = "export",
            mixinStandardHelpOptions = true,
            description = "Export an image from a local chunk store to a sparse raw file.",
            footer = "stardust image export --store ./store debian debian.raw")
    static final class Export implements Callable<Integer> {
        @Mixin
        private StoreOption store;

        @Parameters(index = "0", paramLabel = "NAME", description = "Name of the image.")
        private String name;

        @Parameters(index = "1", paramLabel = "FILE", description = "File to create.")
        private Path file;

        @Override
        public Integer call() throws IOException {
            try (LocalStore local = store.open();
                    ByteProgress bar = ByteProgress.of(name)) {
                local.export(name, file.toAbsolutePath(), bar::to);
            }
            return 0;
        }
    }

    @Command(
            name = "gc",
            mixinStandardHelpOptions = true,
            description = "Free the space of unused chunks in a local chunk store.",
            footer = "stardust image gc --store ./store")
    static final class Collect implements Callable<Integer> {
        @Mixin
        private StoreOption store;

        @Mixin
        private OutputOptions output;

        @Option(names = "--dry-run", description = "Show how much space would be freed, and change nothing.")
        private boolean dryRun;

        @Spec
        private CommandSpec spec;

        @Override
        public Integer call() throws IOException {
            try (LocalStore local = store.open()) {
                SweepReport report = local.collect(dryRun);
                output.print(
                        spec.commandLine().getOut(),
                        ApiClient.JSON.valueToTree(report),
                        out -> out.printf(
                                "%s in use, %s unused, of which %s %s; %s moved%n",
                                Sizes.format(report.liveBytes()),
                                Sizes.format(report.deadBytes()),
                                Sizes.format(report.freedBytes()),
                                dryRun ? "would be freed" : "freed",
                                Sizes.format(report.movedBytes())));
            }
            return 0;
        }
    }

    @Command(
            name = "stats",
            mixinStandardHelpOptions = true,
            description = {
                "Show the space that images use in a local chunk store.",
                "Also shows how much data the images share, and how much space removing each would free."
            },
            footer = "stardust image stats --store ./store")
    static final class Stats implements Callable<Integer> {
        @Mixin
        private StoreOption store;

        @Mixin
        private OutputOptions output;

        @Spec
        private CommandSpec spec;

        @Override
        public Integer call() throws IOException {
            try (LocalStore local = store.open()) {
                StoreUsage usage = local.usage();
                JsonNode json = ApiClient.JSON.valueToTree(usage);
                output.print(spec.commandLine().getOut(), json, out -> show(out, usage));
            }
            return 0;
        }

        private static void show(PrintWriter out, StoreUsage usage) {
            TextTable table = new TextTable("IMAGE", "SIZE", "DATA", "UNIQUE", "STORED", "RM FREES");
            for (StoreUsage.OfImage i : usage.images()) {
                table.row(
                        i.name(),
                        Sizes.format(i.logicalBytes()),
                        Sizes.format(i.dataBytes()),
                        Sizes.format(i.uniqueBytes()),
                        Sizes.format(i.storedBytes()),
                        Sizes.format(i.ownBytes()));
            }
            table.print(out);
            out.printf(
                    "%nAll: %s logical, %s data, %s unique, %s stored: deduplicated %s, compressed %s.%n",
                    Sizes.format(usage.logicalBytes()),
                    Sizes.format(usage.dataBytes()),
                    Sizes.format(usage.uniqueBytes()),
                    Sizes.format(usage.storedBytes()),
                    times(usage.dataBytes(), usage.uniqueBytes()),
                    times(usage.uniqueBytes(), usage.storedBytes()));
            long unneeded = usage.store().storedBytes() - usage.storedBytes();
            out.printf(
                    "The store holds %d chunks, %s. Of that, %s is not image data (manifests, and chunks that"
                            + " 'image gc' frees).%n",
                    usage.store().chunks(),
                    Sizes.format(usage.store().storedBytes()),
                    Sizes.format(Math.max(0, unneeded)));
        }

        private static String times(long of, long by) {
            return by == 0 ? "-" : String.format(Locale.ROOT, "%.2f times", (double) of / by);
        }
    }
}
