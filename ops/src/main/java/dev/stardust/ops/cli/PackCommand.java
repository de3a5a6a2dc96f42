package dev.stardust.ops.cli;

import java.io.IOException;
import java.nio.file.Path;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

@Command(
        name = "pack",
        mixinStandardHelpOptions = true,
        description = {
            "Puts a VM into one file, which 'stardust run FILE' starts on any cluster.",
            "A running VM goes on, and is packed as it is now; a snapshot as it was."
        })
final class PackCommand extends Packing {
    @Parameters(paramLabel = "VM|SNAPSHOT")
    private String of;

    @Option(
            names = {"-o", "--output"},
            paramLabel = "FILE",
            description = "the file (default: the name with " + BundleRun.SUFFIX + ")")
    private Path output;

    @Override
    public Integer call() throws IOException {
        return pack(of, output == null ? CliContext.current().path(of + BundleRun.SUFFIX) : output);
    }
}
