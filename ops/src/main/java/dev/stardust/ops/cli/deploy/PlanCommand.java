package dev.stardust.ops.cli.deploy;

import dev.stardust.ops.cli.ApiClient;
import dev.stardust.ops.cli.support.ResultCommand;
import dev.stardust.ops.compose.Preparation;
import dev.stardust.ops.resource.Deployments;
import dev.stardust.ops.resource.Deployments.Plan;
import java.io.PrintWriter;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;

/** Internal: not part of the supported API. */
@Command(
        name = "plan",
        mixinStandardHelpOptions = true,
        description = {
            "Preview a deployment and save the plan.",
            "The plan is kept for one hour. Apply it with 'stardust deploy --plan ID'. The missing images of a Compose file are pulled or built."
        },
        footer = "stardust plan shop.yaml")
public final class PlanCommand extends ResultCommand<Plan> {
    @Mixin
    private FileOptions options;

    @Mixin
    private OverrideOptions overrides;

    @Mixin
    private DeployFiles files;

    private DeployFiles.Source source;

    @Override
    protected Plan fetch(ApiClient client) {
        source = files.read(overrides.name());
        String query = overrides.addedTo(options.query(), client, source);
        if (source.compose() != null) {
            new ComposeSetup(client, source.compose()).run(Preparation.Mode.PLAN);
        }
        return ApiClient.read(DeployCommand.upload(client, source, Deployments.KEEP_PLAN, query), Plan.class);
    }

    @Override
    protected void show(PrintWriter out, Plan plan) {
        DeployCommand.changes(plan).print(out);
        DeployCommand.printLimits(out, source);
        out.println("to apply this plan: stardust deploy --plan " + plan.id());
    }
}
