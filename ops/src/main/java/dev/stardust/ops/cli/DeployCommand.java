package dev.stardust.ops.cli;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.ops.resource.Deployments;
import dev.stardust.ops.resource.Deployments.Change;
import dev.stardust.ops.resource.Deployments.Plan;
import dev.stardust.ops.resource.Operation;
import java.io.PrintWriter;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;
import picocli.CommandLine.Spec;

@Command(
        name = "deploy",
        mixinStandardHelpOptions = true,
        description = {
            "Deploys the VMs of a file over the cluster with one message.",
            "Deployed again, VMs that are as the file says stay untouched, others are restarted and keep their disks,"
                    + " volumes and addresses. That is said before it is done."
        })
final class DeployCommand implements Callable<Integer> {
    @Mixin
    private NodeOptions node;

    @Mixin
    private OutputOptions output;

    @Mixin
    private FileOptions options;

    @Option(
            names = "--plan",
            paramLabel = "ID",
            description = "in place of a file: do just what 'stardust plan' has shown, or nothing")
    private String planned;

    @Option(names = "--dry-run", description = "only show what would be done to each VM")
    private boolean dryRun;

    @Option(
            names = {"-d", "--detach"},
            description = "return once the cluster has accepted it, while the VMs are being started")
    private boolean detach;

    @Parameters(paramLabel = "FILE", arity = "0..1", description = "the file; - for standard input")
    private Path file;

    @Spec
    private CommandSpec spec;

    @Override
    public Integer call() {
        if (planned == null
                ? file == null
                : file != null || dryRun || !options.query().isEmpty()) {
            throw new CliException(CliException.USAGE, "deploy takes a FILE with its options, or --plan ID alone");
        }
        ApiClient client = node.client();
        if (planned != null) {
            return follow(client, client.tree(Deployments.APPLY, null, "", planned));
        }
        String text = SavedText.read(file);
        Plan plan = ApiClient.read(upload(client, file, text, Deployments.PLAN, options.query()), Plan.class);
        PrintWriter out = spec.commandLine().getOut();
        if (dryRun) {
            output.print(out, plan, o -> changes(plan).print(o));
            return 0;
        }
        PrintWriter err = spec.commandLine().getErr();
        plan.changes().forEach(change -> announce(err, change));
        err.flush();
        return follow(client, upload(client, file, text, Deployments.DEPLOY, options.query()));
    }

    /** A detached one waits until the job tells what is done to each VM, or has failed. */
    private int follow(ApiClient client, JsonNode job) {
        PrintWriter out = spec.commandLine().getOut();
        Plan result = ApiClient.read(
                Interruption.noting(
                        "the deployment goes on: 'stardust ps' shows how far it is",
                        () -> Jobs.await(
                                client,
                                job,
                                "deploy",
                                new JobNews(spec.commandLine().getErr()),
                                state -> detach && state.path("result").has("changes"))),
                Plan.class);
        output.print(out, result, o -> (detach ? changes(result) : PsCommand.table(result.vms())).print(o));
        return 0;
    }

    static TextTable changes(Plan plan) {
        TextTable table = new TextTable("NAME", "CHANGE", "HOST", "WHAT");
        plan.changes().forEach(change -> table.row(change.vm(), change.change(), change.host(), what(change)));
        return table;
    }

    private static String what(Change change) {
        List<String> differences = new ArrayList<>(change.differences());
        if (change.freshDisk()) {
            differences.add("fresh disk");
        }
        if (change.olderImage()) {
            differences.add("older image");
        }
        return change.change().equals("gone") ? "stays as it is" : String.join(", ", differences);
    }

    /** What happens to VMs that are there, and is more than nothing. */
    private static void announce(PrintWriter err, Change change) {
        String vm = change.vm();
        if (change.olderImage()) {
            err.println(vm + " keeps the disk of an image that is another by now: '--fresh-disk " + vm
                    + "' takes the new one, and what the VM wrote is lost");
        }
        switch (change.change()) {
            case "restart" ->
                err.println(vm + " is restarted (" + what(change) + ")"
                        + (change.freshDisk() ? "; what it wrote is lost" : " and keeps its disk"));
            case "gone" ->
                err.println(vm + " is not in the file any more and stays as it is: --prune stops it, 'stardust rm " + vm
                        + "' removes it");
            case "stop" ->
                err.println(vm + " is not in the file any more and is stopped: 'stardust rm " + vm + "' removes it");
            default -> {}
        }
    }

    /** What is answered to the text of a file: see {@link ApiClient#tree}. */
    static JsonNode upload(ApiClient client, Path file, String text, Operation<String, ?> operation, String query) {
        return client.postText(
                operation.path() + (query.isEmpty() ? "" : "?" + query),
                text,
                Map.of("Content-Type", "application/yaml", "X-File-Name", ApiClient.escape(file.toString())));
    }
}
