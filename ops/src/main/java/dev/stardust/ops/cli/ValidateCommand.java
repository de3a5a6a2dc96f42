package dev.stardust.ops.cli;

import dev.stardust.ops.resource.Deployments;
import java.nio.file.Path;
import java.util.concurrent.Callable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Parameters;
import picocli.CommandLine.Spec;

@Command(
        name = "validate",
        mixinStandardHelpOptions = true,
        description = {
            "Check a deployment file without changing anything.",
            "The file is checked against the cluster, for example that its images exist."
        },
        footer = "stardust validate shop.yaml")
final class ValidateCommand implements Callable<Integer> {
    @Mixin
    private NodeOptions node;

    @Mixin
    private OverrideOptions overrides;

    @Parameters(
            paramLabel = "FILE",
            converter = TextFiles.AsTyped.class,
            description = "Deployment file, or - for standard input.")
    private Path file;

    @Spec
    private CommandSpec spec;

    @Override
    public Integer call() {
        ApiClient client = node.client();
        DeployCommand.upload(client, file, TextFiles.read(file), Deployments.VALIDATE, overrides.addedTo("", client));
        spec.commandLine().getOut().println(file + ": ok");
        spec.commandLine().getOut().flush();
        return 0;
    }
}
