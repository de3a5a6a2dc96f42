package dev.stardust.ops.cli.bundle;

import dev.stardust.ops.cli.context.CliContext;
import java.io.IOException;
import java.nio.file.Path;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

@Command(
        name = "pack",
        mixinStandardHelpOptions = true,
        description = {
            "Save a VM or snapshot as a single portable file (a bundle).",
            "'stardust run FILE' starts the bundle on any cluster. A running VM is packed in its"
                    + " current state and keeps running."
        },
        footer = "stardust pack web -o web.smolmachine")
public final class PackCommand extends PackAction {
    @Parameters(paramLabel = "VM|SNAPSHOT", description = "Name of a VM or a snapshot.")
    private String of;

    @Option(
            names = {"-o", "--output"},
            paramLabel = "FILE",
            description = "Write the bundle to this file (default: the name of the VM or snapshot followed by "
                    + BundleRun.SUFFIX + ").")
    private Path output;

    @Override
    public Integer call() throws IOException {
        return pack(of, output == null ? CliContext.current().path(of + BundleRun.SUFFIX) : output);
    }
}
