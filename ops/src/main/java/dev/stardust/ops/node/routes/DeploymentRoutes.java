package dev.stardust.ops.node.routes;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.ops.api.ApiServer;
import dev.stardust.ops.api.Call;
import dev.stardust.ops.api.Routes;
import dev.stardust.ops.api.input.SpecParser;
import dev.stardust.ops.compose.ScaledFile;
import dev.stardust.ops.resource.Deployments;
import dev.stardust.ops.resource.Vms;
import dev.stardust.ops.workload.deployment.CloneOverrides;
import dev.stardust.ops.workload.deployment.DeploymentChanges;
import dev.stardust.ops.workload.deployment.DeploymentService;
import dev.stardust.ops.workload.deployment.DeploymentTeardown;
import dev.stardust.ops.workload.deployment.DeploymentViews;
import dev.stardust.ops.workload.deployment.PreviewKeys;
import dev.stardust.ops.workload.deployment.VmStarter;
import dev.stardust.vm.spec.DeployOverrides;
import dev.stardust.vm.state.Revision;
import java.util.HashSet;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.CompletionStage;

/** Handles the API requests for deployments and deployment files, and the request that runs a single VM. */
record DeploymentRoutes(
        DeploymentService deployments,
        DeploymentViews views,
        DeploymentChanges changes,
        DeploymentTeardown teardown,
        VmStarter starter,
        PreviewKeys previewKeys) {
    void addTo(Routes routes) {
        routes.on(
                        Deployments.VALIDATE,
                        call -> deployments.validate(name(call), scaled(call), overrides(call), call.caller()))
                .on(Deployments.PLAN, call -> revision(call)
                        .thenCompose(revision -> !call.all("only").isEmpty()
                                ? deployments.planOnly(
                                        call.body(), revision, Set.copyOf(call.all("only")), call.caller())
                                : deployments.plan(name(call), scaled(call).text(), revision, false, call.caller())))
                .on(Deployments.KEEP_PLAN, call -> revision(call)
                        .thenCompose(revision ->
                                deployments.plan(name(call), scaled(call).text(), revision, true, call.caller())))
                .on(
                        Deployments.APPLY,
                        call -> waiting(
                                call, deployments.apply(call.word("plan"), RequestAudit.caller(call), call.job())))
                .on(Deployments.DEPLOY, call -> revision(call).thenCompose(revision -> deploy(call, revision)))
                .on(Vms.RUN, call -> starter.run(call.body(), null, call.job()));
        routes.on(Deployments.LIST, call -> views.list())
                .on(Deployments.GET, call -> views.get(call.word("deployment")))
                .on(Deployments.URLS, call -> previewKeys.urls(call.word("deployment"), call.caller()))
                .on(
                        Deployments.SCALE,
                        call -> waiting(
                                call,
                                changes.scale(
                                        call.word("deployment"), call.body().counts(), call.job())))
                .on(
                        Deployments.ROLL_BACK,
                        call -> waiting(
                                call,
                                changes.rollBack(
                                        call.word("deployment"), call.body().revision(), call.job())))
                .on(Deployments.PROMOTE, call -> waiting(call, changes.promote(call.word("deployment"), call.job())))
                .on(Deployments.STOP, call -> teardown.stop(call.word("deployment"), RequestAudit.caller(call)))
                .on(Deployments.START, call -> waiting(call, changes.start(call.word("deployment"), call.job())))
                .on(Deployments.QUOTA, call -> changes.setQuota(call.word("deployment"), call.body()))
                .on(
                        Deployments.REMOVE,
                        call -> teardown.remove(
                                call.word("deployment"), call.is("force"), call.is("volumes"), call.caller()));
        routes.onDryRun(Deployments.APPLY, call -> deployments.effectsOfApply(call.word("plan"), call.caller()))
                .onDryRun(
                        Deployments.SCALE,
                        call -> changes.effectsOfScale(
                                call.word("deployment"), call.body().counts(), call.caller()))
                .onDryRun(
                        Deployments.ROLL_BACK,
                        call -> changes.effectsOfRollback(
                                call.word("deployment"), call.body().revision(), call.caller()))
                .onDryRun(Deployments.PROMOTE, call -> changes.effectsOfRelease(call.word("deployment"), false))
                .onDryRun(Deployments.STOP, call -> teardown.effectsOfStop(call.word("deployment")))
                .onDryRun(
                        Deployments.REMOVE,
                        call -> teardown.effectsOfRemoval(
                                call.word("deployment"), call.is("force"), call.is("volumes"), call.caller()));
    }

    private CompletionStage<Deployments.Plan> deploy(Call<String> call, Revision revision) {
        Set<String> only = Set.copyOf(call.all("only"));
        String by = RequestAudit.caller(call);
        return waiting(
                        call,
                        only.isEmpty()
                                ? deployments.deploy(scaled(call).text(), revision, null, Set.of(), by, call.job())
                                : deployments.deployEntries(call.body(), revision, only, by, call.job()))
                .thenApply(plan -> CloneOverrides.withConfinement(plan, revision));
    }

    private CompletionStage<Deployments.Plan> waiting(Call<?> call, CompletionStage<Deployments.Plan> deployed) {
        return call.is("healthy") ? deployed.thenCompose(starter.checks()::awaitHealthy) : deployed;
    }

    private CompletionStage<Revision> revision(Call<String> file) {
        if (file.is("unconfined") && !file.all("only").isEmpty()) {
            throw new ClusterException(ErrorCode.USAGE, "--unconfined applies to the whole deployment: omit --only");
        }
        String name = name(file);
        ScaledFile scaled = scaled(file);
        String last = name.substring(name.lastIndexOf('/') + 1);
        Revision given = Revision.of(
                        name,
                        scaled.text(),
                        scaled.counts(),
                        "deploy of " + last,
                        file.is("prune"),
                        new HashSet<>(file.all("fresh-disk")))
                .overriding(overrides(file))
                .madeBy(RequestAudit.caller(file));
        return previewKeys.addedTo(
                deployments.completed(given, scaled.text(), file.is("unconfined"), file.caller()), scaled.text());
    }

    /** Returns the request's file with the counts of {@code ?scale=}. */
    private static ScaledFile scaled(Call<String> file) {
        Map<String, Integer> counts = new TreeMap<>();
        for (String scale : file.all("scale")) {
            if (!scale.matches("[^=]+=[0-9]{1,9}") || !file.all("only").isEmpty()) {
                throw new ClusterException(
                        ErrorCode.USAGE,
                        "--scale needs ENTRY=COUNT, such as web=3, and cannot be combined with --only");
            }
            counts.put(
                    scale.substring(0, scale.indexOf('=')), Integer.valueOf(scale.substring(scale.indexOf('=') + 1)));
        }
        if (counts.isEmpty()) {
            return new ScaledFile(file.body(), Map.of(), Set.of(), Set.of());
        }
        // Errors must refer to the lines of the caller's text.
        SpecParser.parse(name(file), file.body(), Map.of(), overrides(file));
        return ScaledFile.of(name(file), file.body(), Map.of(), counts);
    }

    private static DeployOverrides overrides(Call<String> file) {
        return DeployOverrides.parse(file.word("name", null), file.all("port"))
                .withNetwork(file.caller().defaultNetwork());
    }

    private static String name(Call<String> file) {
        return file.word(ApiServer.FILE_NAME, "deployment.yaml");
    }
}
