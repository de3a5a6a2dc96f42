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
        description = {
            "Preview a deployment and save the plan.",
            "The plan is kept for one hour. Apply it with 'stardust deploy --plan ID'."
        },
        footer = "stardust plan shop.yaml")
final class PlanCommand extends ResultCommand<Plan> {
    @Mixin
    private FileOptions options;

    @Mixin
    private OverrideOptions overrides;

    @Parameters(
            paramLabel = "FILE",
            converter = TextFiles.AsTyped.class,
            description = "Deployment file, or - for standard input.")
    private Path file;

    @Override
    Plan fetch(ApiClient client) {
        return ApiClient.read(
                DeployCommand.upload(
                        client,
                        file,
                        TextFiles.read(file),
                        Deployments.KEEP_PLAN,
                        overrides.addedTo(options.query(), client)),
                Plan.class);
    }

    @Override
    void show(PrintWriter out, Plan plan) {
        DeployCommand.changes(plan).print(out);
        out.println("to apply this plan: stardust deploy --plan " + plan.id());
    }
}
