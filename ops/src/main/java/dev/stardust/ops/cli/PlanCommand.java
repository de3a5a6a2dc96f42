package dev.stardust.ops.cli;

import dev.stardust.ops.resource.Deployments;
import dev.stardust.ops.resource.Deployments.Plan;
import java.io.PrintWriter;
import java.nio.file.Path;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Parameters;

@Command(
        name = "plan",
        mixinStandardHelpOptions = true,
        description = "Shows what deploying a file would do, and keeps that for an hour for 'deploy --plan'.")
final class PlanCommand extends AskCommand<Plan> {
    @Mixin
    private FileOptions options;

    @Parameters(paramLabel = "FILE", description = "the file; - for standard input")
    private Path file;

    @Override
    Plan ask(ApiClient client) {
        return ApiClient.read(
                DeployCommand.upload(client, file, SavedText.read(file), Deployments.KEEP_PLAN, options.query()),
                Plan.class);
    }

    @Override
    void show(PrintWriter out, Plan plan) {
        DeployCommand.changes(plan).print(out);
        out.println("to do just this: stardust deploy --plan " + plan.id());
    }
}
