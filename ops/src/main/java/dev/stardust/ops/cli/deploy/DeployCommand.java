package dev.stardust.ops.cli.deploy;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.cli.context.Jobs;
import dev.stardust.ops.cli.support.Interruption;
import dev.stardust.ops.cli.support.JobMessagePrinter;
import dev.stardust.ops.cli.support.NodeOptions;
import dev.stardust.ops.cli.support.OutputOptions;
import dev.stardust.ops.cli.support.Printable;
import dev.stardust.ops.cli.support.TextTable;
import dev.stardust.ops.cli.vm.PsCommand;
import dev.stardust.ops.compose.Preparation.Mode;
import dev.stardust.ops.compose.StorageNotes;
import dev.stardust.ops.resource.DeploymentSnapshots;
import dev.stardust.ops.resource.Deployments;
import dev.stardust.ops.resource.Deployments.Change;
import dev.stardust.ops.resource.Deployments.Plan;
import dev.stardust.ops.resource.Operation;
import java.io.IOException;
import java.io.PrintWriter;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.Spec;

@Command(
        name = "deploy",
        mixinStandardHelpOptions = true,
        description = {
            "Create or update the VMs described in a deployment file or a Compose file.",
            "When you deploy a file again, VMs that already match it are left alone. Changes of size and devices are applied live where possible. Other VMs are"
                    + " restarted and keep their disks, volumes and addresses. Restarts are announced before they"
                    + " happen."
        },
        footer = {
            "stardust deploy shop.yaml",
            "stardust deploy --build compose.yaml compose.prod.yaml",
            "stardust deploy --dry-run --prune shop.yaml",
            "stardust deploy --name staging --port 8080=8081 shop.yaml"
        })
public final class DeployCommand implements Callable<Integer> {
    @Mixin
    private NodeOptions node;

    @Mixin
    private OutputOptions output;

    @Mixin
    private FileOptions options;

    @Mixin
    private OverrideOptions overrides;

    @Option(
            names = "--plan",
            paramLabel = "ID",
            description = "Apply a plan saved by 'stardust plan' instead of a file. Nothing is changed if the plan is"
                    + " out of date.")
    private String planned;

    @Option(names = "--dry-run", description = "Show what would happen to each VM, and change nothing.")
    private boolean dryRun;

    @Option(
            names = {"-d", "--detach"},
            description = "Return once the cluster has accepted the deployment, without waiting for the VMs to start.")
    private boolean detach;

    @Mixin
    private DeployFiles files;

    @Option(names = "--build", description = "Build the images of a Compose file again, even if the cluster has them.")
    private boolean rebuilds;

    @Option(
            names = "--wait",
            description =
                    "Wait until every VM has been running, and healthy if it has a health check, for 5 s. Fail if one crashes.")
    private boolean waits;

    @Option(
            names = "--only",
            paramLabel = "SERVICE",
            split = ",",
            description =
                    "Change only this service or entry, and add those of its dependencies that are not deployed yet. Repeatable.")
    private List<String> only = List.of();

    @Spec
    private CommandSpec spec;

    @Option(
            names = "--snapshot",
            description = "Snapshot the whole deployment first, so that 'deployment restore' can undo the deploy.")
    private boolean snapshot;

    private void saveFirst(ApiClient client, String deployment, PrintWriter err) {
        if (snapshot
                && Stream.of(client.ask(Deployments.LIST, null))
                        .anyMatch(one -> one.name().equals(deployment) && one.vms() > 0)) {
            String saved = DeploymentSnapshotCommands.take(
                            client,
                            deployment,
                            new DeploymentSnapshots.Take(true, "before a deploy"),
                            "nothing was deployed, but ")
                    .name();
            err.println("to undo this deploy with its data, run 'stardust deployment restore " + deployment + " "
                    + saved + "'");
            err.flush();
        }
    }

    @Override
    public Integer call() throws IOException {
        if (snapshot && (dryRun || planned != null)) {
            throw new CliException(
                    CliException.USAGE,
                    "--snapshot cannot be combined with --dry-run or --plan: run 'stardust deployment snapshot' instead");
        }
        if (waits && (detach || dryRun)) {
            throw new CliException(CliException.USAGE, "--wait cannot be combined with --detach or --dry-run");
        }
        if (!only.isEmpty() && (planned != null || files.choosesBinds())) {
            throw new CliException(
                    CliException.USAGE,
                    "--only cannot be combined with --plan or --binds, which apply to the whole deployment");
        }
        if (planned != null
                && (files.isGiven()
                        || dryRun
                        || rebuilds
                        || overrides.isGiven()
                        || !options.query().isEmpty())) {
            throw new CliException(
                    CliException.USAGE,
                    "deploy needs either a FILE, or --plan ID without --dry-run, --prune, --fresh-disk, --force-recreate, --name, --port and --scale");
        }
        DeployFiles.Source source = planned == null ? files.read(overrides.name(), node::client) : null;
        if (rebuilds && (dryRun || source.compose() == null)) {
            throw new CliException(CliException.USAGE, "--build applies only to a Compose file, and not to --dry-run");
        }
        ApiClient client = node.client();
        if (planned != null) {
            return follow(client, client.tree(Deployments.APPLY, null, waits ? "healthy=true" : "", planned));
        }
        String query = overrides.addedTo(
                Stream.concat(
                                Stream.of(options.query()).filter(given -> !given.isEmpty()),
                                only.stream()
                                        .map(name -> "only="
                                                + ApiClient.escape(
                                                        source.compose() == null
                                                                ? name
                                                                : source.compose()
                                                                        .entryOf(name))))
                        .collect(Collectors.joining("&")),
                source,
                client);
        if (source.compose() != null) {
            new ComposeSetup(client, source.compose())
                    .refreshingOnly(only)
                    .run(dryRun ? Mode.PREVIEW : rebuilds ? Mode.REBUILD : Mode.DEPLOY);
        }
        Plan plan = ApiClient.read(upload(client, source, Deployments.PLAN, query), Plan.class);
        PrintWriter out = spec.commandLine().getOut();
        PrintWriter err = spec.commandLine().getErr();
        StorageNotes notes = source.storageNotes(overrides.name());
        BoundVolumes bound = new BoundVolumes(client, source.compose(), err);
        bound.requireUnambiguous(plan, files.choosesBinds());
        if (dryRun) {
            printResult(out, plan, true);
            printLimits(err, source, notes);
            return 0;
        }
        plan.changes().stream()
                .filter(change -> change.stopped() == null)
                .filter(change -> only.isEmpty() || !change.change().equals("gone"))
                .forEach(change -> announce(err, change));
        err.flush();
        saveFirst(client, plan.deployment(), err);
        bound.fill(plan);
        return follow(
                client,
                upload(
                        client,
                        source,
                        Deployments.DEPLOY,
                        waits ? (query.isEmpty() ? "" : query + "&") + "healthy=true" : query));
    }

    /** Waits for the deployment. With --detach, waits only until the job reports its planned changes or fails. */
    private int follow(ApiClient client, JsonNode job) {
        PrintWriter out = spec.commandLine().getOut();
        Plan result = ApiClient.read(
                Interruption.noting(
                        "the deployment continues in the background: check its progress with 'stardust ps'",
                        () -> Jobs.await(
                                client,
                                job,
                                "deploy",
                                new JobMessagePrinter(spec.commandLine().getErr()),
                                state -> detach && state.path("result").has("changes"))),
                Plan.class);
        printResult(out, result, detach);
        return 0;
    }

    private void printResult(PrintWriter out, Plan plan, boolean asChanges) {
        output.print(out, plan, text -> {
            if (output.quiet()) {
                plan.changes().forEach(change -> text.println(change.vm()));
            } else {
                (asChanges ? changes(plan) : PsCommand.table(plan.vms())).print(text);
                printPorts(text, plan);
                RouteTable.append(text, plan.deployment(), plan.routes());
            }
        });
    }

    private static void printPorts(PrintWriter out, Plan plan) {
        if (plan.ports() == null || plan.ports().isEmpty()) {
            return;
        }
        TextTable table = new TextTable("SERVICE", "PORT", "PUBLISHED AT", "ON");
        plan.ports()
                .forEach(port -> table.row(
                        port.service(),
                        port.guestPort() + "/" + port.protocol(),
                        (port.address() == null ? "" : port.address() + ":") + port.hostPort(),
                        port.host() == null ? "every host" : port.host()));
        out.println();
        table.print(out);
    }

    /** Prints which services of a Compose project cannot migrate or fail over, and the limits of shared volumes. */
    static void printLimits(PrintWriter out, DeployFiles.Source source, StorageNotes notes) {
        Stream.concat(
                        source.compose() == null ? Stream.empty() : source.compose().limits().stream(),
                        notes.limits().stream())
                .forEach(limit -> out.println(Printable.of(limit)));
        out.flush();
    }

    static TextTable changes(Plan plan) {
        TextTable table = new TextTable("NAME", "CHANGE", "HOST", "WHAT");
        plan.changes().forEach(change -> table.row(change.vm(), change.change(), change.host(), what(change)));
        return table;
    }

    private static String what(Change change) {
        List<String> differences = new ArrayList<>();
        change.differences().forEach(field -> differences.add(annotated(change, field)));
        if (change.needsRestart() != null) {
            change.needsRestart().keySet().stream()
                    .filter(field -> !change.differences().contains(field))
                    .forEach(field -> differences.add(annotated(change, field)));
        }
        if (change.drift() != null) {
            change.drift().stream()
                    .filter(field -> !change.differences().contains(field))
                    .forEach(field -> differences.add(field + " (drift; kept)"));
        }
        if (change.freshDisk()) {
            differences.add(change.savesDisk() == null ? "fresh disk" : "fresh disk (the old one becomes a snapshot)");
        }
        if (change.olderImage()) {
            differences.add("older image");
        }
        if (change.stopped() != null) {
            return "already stopped";
        }
        return change.change().equals("gone") ? "left unchanged" : String.join(", ", differences);
    }

    private static String annotated(Change change, String field) {
        List<String> notes = new ArrayList<>();
        if (change.drift() != null && change.drift().contains(field)) {
            notes.add("drift");
        }
        if (change.needsRestart() != null && !change.needsRestart().isEmpty()) {
            String reason = change.needsRestart().get(field);
            notes.add(reason == null ? "live" : "restart: " + reason);
        }
        return notes.isEmpty() ? field : field + " (" + String.join("; ", notes) + ")";
    }

    /** Warns about a change that affects an existing VM. */
    private static void announce(PrintWriter err, Change change) {
        String vm = change.vm();
        if (change.olderImage()) {
            err.println("the image of " + vm + " has changed, but " + vm + " keeps its current disk: '--fresh-disk "
                    + vm + "' switches to the new image, and keeps the old disk as a snapshot");
        }
        switch (change.change()) {
            case "live" ->
                err.println("updating " + vm + " without a restart (changed: " + String.join(", ", change.differences())
                        + ")");
            case "restart" ->
                err.println("restarting " + vm
                        + (change.differences().isEmpty()
                                ? ""
                                : " (changed: " + String.join(", ", change.differences()) + ")")
                        + describeDisk(change));
            case "gone" ->
                err.println(
                        vm + " is no longer in the file and is left unchanged: stop it with --prune, or remove it with"
                                + " 'stardust rm " + vm + "'");
            case "stop" ->
                err.println(
                        "stopping " + vm + ", which is no longer in the file: remove it with 'stardust rm " + vm + "'");
            default -> {}
        }
    }

    private static String describeDisk(Change change) {
        if (!change.freshDisk()) {
            return "; it keeps its disk";
        }
        return " with a fresh disk; "
                + (change.savesDisk() == null
                        ? "the data on its old disk is lost"
                        : "its old disk is kept as a snapshot: see 'stardust snapshot ls " + change.vm() + "'");
    }

    /** Posts a deployment file and returns the response; see {@link ApiClient#tree}. */
    static JsonNode upload(ApiClient client, DeployFiles.Source source, Operation<String, ?> operation, String query) {
        return client.postText(
                operation.path() + (query.isEmpty() ? "" : "?" + query),
                source.text(),
                Map.of(
                        "Content-Type",
                        "application/yaml",
                        "X-File-Name",
                        ApiClient.escape(source.name().toString())));
    }
}
