package dev.stardust.ops.cli.demo;

import java.nio.file.Path;
import java.util.concurrent.Callable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.ParameterException;
import picocli.CommandLine.Spec;

@Command(
        name = "demo",
        mixinStandardHelpOptions = true,
        description = {
            "Run a self-checking demo on a local three-node cluster.",
            "The demo starts Linux VMs, migrates one while it serves requests, and clones them all. It then starts small"
                    + " test guests, migrates one, kills processes and verifies the results."
        },
        footer = {"stardust demo", "stardust demo --keep --moves 5"})
public final class DemoCommand implements Callable<Integer> {
    @Spec
    private CommandSpec spec;

    @Option(names = "--keep", description = "Leave the cluster running after the demo.")
    private boolean keep;

    @Option(
            names = "--port-base",
            paramLabel = "PORT",
            defaultValue = "7700",
            description = "Set the first port that the nodes use (default: 7700).")
    private int portBase;

    @Option(
            names = "--folder",
            paramLabel = "DIR",
            description = "Keep the demo's files in this directory (default: a new temporary directory).")
    private Path directory;

    @Option(
            names = "--moves",
            paramLabel = "N",
            defaultValue = "20",
            description = "Migrate the Linux VM this many times while it serves requests (default: 20).")
    private int moves;

    @Override
    public Integer call() throws Exception {
        if (moves < 1) {
            throw new ParameterException(spec.commandLine(), "--moves must be at least 1, not " + moves);
        }
        return new Demo(portBase, directory, keep, moves).run();
    }
}
