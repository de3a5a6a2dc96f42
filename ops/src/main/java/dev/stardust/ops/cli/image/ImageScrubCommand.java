package dev.stardust.ops.cli.image;

import dev.stardust.chunk.offline.LocalStore;
import dev.stardust.chunk.offline.ScrubResult;
import dev.stardust.chunk.store.Damage;
import dev.stardust.cluster.text.Sizes;
import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.cli.support.OutputOptions;
import dev.stardust.ops.cli.support.StoreOption;
import java.io.IOException;
import java.io.PrintWriter;
import java.nio.file.Path;
import java.util.concurrent.Callable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.Spec;

@Command(
        name = "scrub",
        mixinStandardHelpOptions = true,
        description = {
            "Check a local chunk store for damaged data.",
            "Reads the whole store from disk and reports the damaged images and volumes. Exits with"
                    + " code 1 if data is lost. An interrupted scrub resumes where it stopped."
        },
        footer = "stardust image scrub --store ./store --mend-from /mnt/backup/store")
final class ImageScrubCommand implements Callable<Integer> {
    private static final int LOST = 1;

    @Mixin
    private StoreOption store;

    @Mixin
    private OutputOptions output;

    @Option(
            names = "--rate-mib",
            paramLabel = "N",
            defaultValue = "0",
            description = "Read at most N MiB per second (default: no limit).")
    private int rateMib;

    @Option(
            names = "--mend-from",
            paramLabel = "DIR",
            description =
                    "Repair damaged chunks from the chunk store in this directory, which must hold the same data.")
    private Path repairFrom;

    @Spec
    private CommandSpec spec;

    @Override
    public Integer call() throws IOException {
        if (rateMib < 0) {
            throw new CliException(CliException.USAGE, "--rate-mib must be 0 or more");
        }
        try (LocalStore local = store.open();
                LocalStore replica = repairFrom == null ? null : StoreOption.openExisting(repairFrom)) {
            ScrubResult result = local.scrub((long) rateMib << 20, replica);
            output.print(spec.commandLine().getOut(), ApiClient.JSON.valueToTree(result), out -> show(out, result));
            return result.lost() ? LOST : 0;
        }
    }

    private static void show(PrintWriter out, String what, ScrubResult.Touched touched) {
        out.printf(
                "%s %s: %d chunks repaired, %d lost",
                what, touched.name(), touched.mended().size(), touched.missing().size());
        out.println(
                touched.missing().isEmpty()
                        ? ""
                        : ": import the same data under another name, or repair it from another store with --mend-from");
    }

    private static void show(PrintWriter out, ScrubResult result) {
        for (Damage d : result.report().damages()) {
            out.printf("damaged: segment %d at %d: %s%n", d.segment(), d.offset(), d.reason());
        }
        result.images().forEach(image -> show(out, "image", image));
        result.volumes().forEach(volume -> show(out, "volume", volume));
        out.printf(
                "%d chunks checked, %s read%s: %d damaged%n",
                result.report().records(),
                Sizes.format(result.report().diskBytes()),
                result.report().pastCache()
                        ? " from the disk"
                        : " (through the page cache, because the file system cannot bypass it)",
                result.report().damages().size());
    }
}
