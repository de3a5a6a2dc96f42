package dev.stardust.ops.routes;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.JsonNodeFactory;
import com.fasterxml.jackson.databind.node.ObjectNode;
import dev.stardust.cluster.event.EventLog;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.registry.Op;
import dev.stardust.ops.api.ApiServer;
import dev.stardust.ops.api.Call;
import dev.stardust.ops.api.Job;
import dev.stardust.ops.api.Routes;
import dev.stardust.ops.member.LargerDisks;
import dev.stardust.ops.member.Member;
import dev.stardust.ops.resource.Deployments;
import dev.stardust.ops.resource.Deployments.Change;
import dev.stardust.ops.resource.Deployments.Plan;
import dev.stardust.ops.resource.Deployments.Valid;
import dev.stardust.ops.resource.Vms;
import dev.stardust.scheduler.actor.Deploy;
import dev.stardust.scheduler.actor.DeployOptions;
import dev.stardust.scheduler.actor.DeploymentPlan;
import dev.stardust.scheduler.actor.DiskResize;
import dev.stardust.scheduler.actor.Leader;
import dev.stardust.scheduler.actor.LiveChanges;
import dev.stardust.scheduler.actor.VmChange;
import dev.stardust.vm.catalog.CpuBaseline;
import dev.stardust.vm.catalog.HostEntry;
import dev.stardust.vm.catalog.Kind;
import dev.stardust.vm.catalog.Picture;
import dev.stardust.vm.catalog.ResolvedSpec;
import dev.stardust.vm.catalog.Revision;
import dev.stardust.vm.catalog.SnapshotEntry;
import dev.stardust.vm.catalog.VmEntry;
import dev.stardust.vm.spec.DeploymentSpec;
import dev.stardust.vm.spec.Rules;
import dev.stardust.vm.spec.SpecException;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Supplier;
import java.util.function.UnaryOperator;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * Handles the API requests that validate, plan and deploy a deployment file or run a single VM. It parses the file,
 * resolves names against the cluster state, and submits the VMs to the scheduler on the leader.
 */
final class DeploymentRoutes {
    private static final String RUN_MEMORY = "128MiB";
    private static final long PLAN_LIFE_MS = TimeUnit.HOURS.toMillis(1);

    private final Supplier<Member> node;
    private final VmRoutes vms;
    private final LargerDisks disks;

    DeploymentRoutes(Supplier<Member> node, VmRoutes vms) {
        this.node = node;
        this.vms = vms;
        disks = new LargerDisks(node);
    }

    void addTo(Routes routes) {
        routes.on(Deployments.VALIDATE, this::validate)
                .on(Deployments.PLAN, call -> plan(call, false))
                .on(Deployments.KEEP_PLAN, call -> plan(call, true))
                .on(Deployments.APPLY, call -> apply(call.word("plan"), RequestAudit.caller(call), call.job()))
                .on(
                        Deployments.DEPLOY,
                        call -> deploy(
                                call.body(), revision(call), null, Set.of(), RequestAudit.caller(call), call.job()))
                .on(Vms.RUN, call -> run(call.body(), null, call.job()));
    }

    private CompletionStage<Valid> validate(Call<String> file) {
        DeploymentSpec spec = parse(name(file), file.body(), Map.of());
        return resolved(spec, spec.name(), "", null)
                .thenApply(wanted -> new Valid(spec.vms().size()));
    }

    private CompletionStage<Plan> plan(Call<String> file, boolean keeps) {
        DeploymentSpec spec = parse(name(file), file.body(), Map.of());
        Revision revision = revision(file);
        return resolved(spec, spec.name(), "", null)
                .thenCompose(wanted -> withLiveChanges(spec, wanted, revision, Set.of()))
                .thenCompose(wanted -> {
                    DeploymentPlan plan = DeploymentPlan.of(
                            wanted.picture(),
                            spec.name(),
                            wanted.vms(),
                            options(spec, wanted, revision, null, Set.of()));
                    Plan told = describe(wanted, spec.name(), plan.changes());
                    if (!keeps) {
                        return CompletableFuture.completedStage(told);
                    }
                    wanted.picture().requireUpgraded();
                    revision.text(); // Rejects a file that is too large to store.
                    String lease = "plan-" + plan.id();
                    return node.get()
                            .catalog()
                            .change(
                                    "storing a plan",
                                    picture -> new dev.stardust.cluster.registry.Change<>(
                                            List.of(),
                                            List.of(
                                                    new Op.LeaseRenew(lease, PLAN_LIFE_MS),
                                                    new Op.Put(
                                                            Kind.PLANS.key(plan.id()),
                                                            Kind.PLANS.write(revision),
                                                            lease)),
                                            new Plan(told.deployment(), told.changes(), null, null, null, plan.id())));
                });
    }

    private CompletionStage<Plan> apply(String id, String by, Job job) {
        return node.get().catalog().current().thenCompose(picture -> {
            Revision planned = picture.find(Kind.PLANS, id)
                    .orElseThrow(() -> new ClusterException(
                            ErrorCode.NOT_FOUND,
                            "there is no plan " + id
                                    + " (plans expire after one hour): create one with 'stardust plan FILE'"));
            return deploy(planned.text(), planned.noted(planned.note() + ", by plan " + id), id, Set.of(), by, job);
        });
    }

    /**
     * Deploys a file. See {@link DeployOptions} for {@code plan} and {@code scaled}.
     *
     * @param by the caller; empty if the request's audit event already names the deployment
     */
    CompletionStage<Plan> deploy(String text, Revision revision, String plan, Set<String> scaled, String by, Job job) {
        return deploy(text, revision, plan, scaled, by, job, UnaryOperator.identity());
    }

    /** Deploys a stored revision again, to roll back or to scale. */
    CompletionStage<Plan> deployAgain(Revision revision, Set<String> scaled, Job job) {
        return deploy(revision.text(), revision, null, scaled, "", job, Resolved::withoutShrinking);
    }

    private CompletionStage<Plan> deploy(
            String text,
            Revision revision,
            String plan,
            Set<String> scaled,
            String by,
            Job job,
            UnaryOperator<Resolved> adjust) {
        DeploymentSpec spec = parse(revision.file(), text, revision.counts());
        EventLog events = node.get().keepers().events();
        events.add("deployment", spec.name(), revision.note() + " started", by);
        return resolved(spec, spec.name(), "", null)
                .thenApply(adjust)
                .thenCompose(wanted -> withLiveChanges(spec, wanted, revision, scaled))
                .thenCompose(wanted -> start(spec.name(), wanted, options(spec, wanted, revision, plan, scaled), job))
                .whenComplete((done, failure) -> events.add(
                        "deployment",
                        spec.name(),
                        revision.note()
                                + (failure == null
                                        ? " finished: " + counted(done)
                                        : " failed: " + Causes.text(failure))));
    }

    private static String counted(Plan plan) {
        return plan.changes().stream()
                .filter(change -> !change.change().equals(VmChange.Kind.GONE.label()))
                .collect(Collectors.groupingBy(Change::change, TreeMap::new, Collectors.counting()))
                .entrySet()
                .stream()
                .map(count -> count.getValue() + " " + count.getKey())
                .collect(Collectors.joining(", "));
    }

    private static Revision revision(Call<String> file) {
        String name = name(file);
        String last = name.substring(name.lastIndexOf('/') + 1);
        return Revision.of(
                name,
                file.body(),
                Map.of(),
                "deploy of " + last,
                file.is("prune"),
                new HashSet<>(file.all("fresh-disk")));
    }

    private static DeployOptions options(
            DeploymentSpec spec, Resolved wanted, Revision revision, String plan, Set<String> scaled) {
        return new DeployOptions(
                revision.prune(),
                revision.freshDisks(),
                false,
                spec.update(),
                revision,
                plan,
                scaled,
                wanted.resizes(),
                wanted.verdicts().live());
    }

    private CompletionStage<Resolved> withLiveChanges(
            DeploymentSpec spec, Resolved wanted, Revision revision, Set<String> scaled) {
        return LiveChanges.ask(
                        node.get().hostDesk(),
                        wanted.picture(),
                        spec.name(),
                        wanted.vms(),
                        options(spec, wanted, revision, null, scaled))
                .thenApply(verdicts -> new Resolved(wanted.picture(), wanted.vms(), wanted.resizes(), verdicts));
    }

    private static Plan describe(Resolved wanted, String deployment, List<VmChange> changes) {
        Picture picture = wanted.picture();
        Map<String, ResolvedSpec> specs = new HashMap<>();
        wanted.vms().forEach(vm -> specs.put(vm.spec().name(), vm.spec()));
        List<Change> all = changes.stream()
                .map(change -> new Change(
                        change.vm(),
                        change.label(),
                        picture.hostName(change.host()),
                        change.freshDisk(),
                        change.olderImage(),
                        change.differences(),
                        wanted.verdicts().needsRestart().get(change.vm()),
                        change.drift(),
                        picture.find(Kind.HOSTS, change.host())
                                .filter(host -> specs.containsKey(change.vm()))
                                .flatMap(host -> host.warningFor(specs.get(change.vm())))
                                .orElse(null)))
                .toList();
        return new Plan(deployment, all, null, null, null);
    }

    /**
     * Runs one VM. The request has the fields of an entry of {@code vms}, plus {@code host} and {@code remove}.
     *
     * @param moment an unregistered snapshot to start from, or null
     */
    CompletionStage<Plan> run(JsonNode request, SnapshotEntry moment, Job job) {
        if (!request.isObject()) {
            throw new ClusterException(
                    ErrorCode.USAGE, "the request body must be a JSON object that has at least the VM's name");
        }
        ObjectNode vm = request.deepCopy();
        String host = vm.path("host").asText("");
        vm.remove("host");
        boolean passes = vm.path("remove").asBoolean();
        vm.remove("remove");
        if (!vm.has("memory") && !vm.has("base")) {
            vm.put("memory", RUN_MEMORY);
        }
        DeploymentSpec spec = parseOne(vm);
        if (passes && spec.vms().get(0).rules().restart() != Rules.Restart.NEVER) {
            throw new ClusterException(
                    ErrorCode.USAGE,
                    "--rm and --restart cannot be combined: a VM is either removed or restarted when it exits");
        }
        return resolved(spec, "", host, moment)
                .thenApply(wanted -> {
                    String base = spec.vms().get(0).base();
                    SnapshotEntry source = moment != null || base == null
                            ? moment
                            : wanted.picture().all(Kind.SNAPSHOTS).get(base);
                    return new Resolved(
                            wanted.picture(),
                            wanted.vms().stream()
                                    .map(entry -> passes ? entry.thatPasses() : entry)
                                    .map(entry -> source == null ? entry : source.inheritedBy(entry, vm::has))
                                    .toList());
                })
                .thenCompose(wanted -> start("", wanted, DeployOptions.CAREFUL, job));
    }

    private static String name(Call<String> file) {
        return file.all(ApiServer.FILE_NAME).stream().findFirst().orElse("deployment.yaml");
    }

    /** Errors name only the VM's fields and no lines, because the user wrote no file. */
    static DeploymentSpec parseOne(ObjectNode vm) {
        ObjectNode file = JsonNodeFactory.instance.objectNode().put("name", "run");
        file.putArray("vms").add(vm);
        try {
            return DeploymentSpec.parse("run.json", file.toString());
        } catch (SpecException e) {
            throw new ClusterException(
                    ErrorCode.USAGE,
                    e.errors().stream()
                            .map(error -> error.path().replaceFirst("^vms\\[0]\\.?", "") + ": " + error.message())
                            .collect(Collectors.joining("\n")));
        }
    }

    private static DeploymentSpec parse(String fileName, String text, Map<String, Integer> counts) {
        try {
            return DeploymentSpec.parse(fileName, text, counts);
        } catch (SpecException e) {
            // A file that is being scaled was valid before, so its line numbers would mislead.
            throw new ClusterException(
                    ErrorCode.USAGE,
                    counts.isEmpty()
                            ? e.getMessage()
                            : e.errors().stream()
                                    .map(error -> error.path() + ": " + error.message())
                                    .collect(Collectors.joining("\n")));
        }
    }

    /** VMs whose names were resolved against {@code picture}. */
    private record Resolved(Picture picture, List<VmEntry> vms, List<DiskResize> resizes, LiveChanges verdicts) {
        Resolved(Picture picture, List<VmEntry> vms) {
            this(picture, vms, List.of(), LiveChanges.NONE);
        }

        /** Returns the same VMs for a rollback, which leaves a disk that has grown as large as it is. */
        Resolved withoutShrinking() {
            return new Resolved(
                    picture,
                    vms,
                    resizes.stream().filter(resize -> resize.to() != null).toList(),
                    verdicts);
        }
    }

    /** @param host the host for all VMs, or empty; a VM with host directories then runs on this node's host */
    private CompletionStage<Resolved> resolved(
            DeploymentSpec spec, String deployment, String host, SnapshotEntry moment) {
        Member member = node.get();
        return member.catalog()
                .current()
                .thenApplyAsync(
                        picture -> {
                            String hostName = host.isEmpty() ? "" : picture.hostName(picture.hostNamed(host));
                            String here = picture.hostName(member.identity().hostId());
                            List<VmEntry> entries = spec.vms().stream()
                                    .map(vm -> CpuBaseline.over(vm, picture))
                                    .map(vm -> VmEntry.of(
                                            vm,
                                            moment == null ? ResolvedSpec.of(vm, picture, disks) : moment.begin(vm),
                                            deployment,
                                            hostName.isEmpty()
                                                            && !vm.extras()
                                                                    .folders()
                                                                    .isEmpty()
                                                    ? here
                                                    : hostName))
                                    .toList();
                            List<DiskResize> resizes =
                                    deployment.isEmpty() ? List.of() : disks.resizes(picture, spec, entries);
                            if (resizes.stream()
                                    .anyMatch(resize -> resize.to() != null)) { // An older node would ignore it.
                                picture.requireLevel(HostEntry.VM_TRACKING_LEVEL);
                            }
                            return new Resolved(picture, entries, resizes, LiveChanges.NONE);
                        },
                        member.blocking());
    }

    /** Starts or recreates individual VMs without deploying a file. */
    CompletionStage<Plan> start(Picture picture, List<VmEntry> wanted, DeployOptions options, Job job) {
        if (!options.back() || !picture.allHaveLevel(HostEntry.VM_TRACKING_LEVEL)) {
            return start("", new Resolved(picture, wanted), options, job);
        }
        return CompletableFuture.supplyAsync(
                        () -> wanted.stream().map(disks::atCurrentSize).toList(),
                        node.get().blocking())
                .thenCompose(sized -> start("", new Resolved(picture, sized), options, job));
    }

    private CompletionStage<Plan> start(String deployment, Resolved wanted, DeployOptions options, Job job) {
        Leader leader = node.get().leader();
        List<VmEntry> standalone = deployment.isEmpty() && !options.back() ? wanted.vms() : List.of();
        return RestoredVms.removeReplaced(node.get(), wanted.picture(), standalone)
                .thenCompose(removed ->
                        leader.decide("deploying", replyTo -> Deploy.of(deployment, wanted.vms(), options, replyTo)))
                .thenCompose(decision -> {
                    Plan accepted =
                            describe(wanted, deployment, decision.decided().changes());
                    job.partial(accepted);
                    AtomicReference<List<String>> news = new AtomicReference<>();
                    return leader.follow(
                                    decision,
                                    progress -> {
                                        news.set(
                                                progress.message().isEmpty()
                                                        ? null
                                                        : progress.message()
                                                                .lines()
                                                                .toList());
                                        job.partial(new Plan(
                                                deployment,
                                                accepted.changes(),
                                                progress.done(),
                                                progress.total(),
                                                null,
                                                null,
                                                news.get()));
                                    },
                                    () -> isStored(
                                            deployment, decision.decided().id()))
                            .thenCompose(done -> vms.list())
                            .thenApply(all -> withVms(accepted, all, news.get()));
                });
    }

    private boolean isStored(String deployment, String id) {
        return node.get()
                .catalog()
                .now()
                .find(Kind.ROLLOUTS, deployment)
                .filter(rollout -> rollout.active() && rollout.id().equals(id))
                .isPresent();
    }

    /** Adds the final state of the file's VMs, and the last rolling-update steps, which no partial result contained. */
    private static Plan withVms(Plan accepted, Vms.Vm[] all, List<String> news) {
        Set<String> names = accepted.changes().stream().map(Change::vm).collect(Collectors.toSet());
        return new Plan(
                accepted.deployment(),
                accepted.changes(),
                null,
                null,
                Stream.of(all).filter(vm -> names.contains(vm.name())).toList(),
                null,
                news);
    }
}
