package dev.stardust.ops.workload.deployment;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.retry.Retry;
import dev.stardust.cluster.retry.RetryPolicy;
import dev.stardust.ops.api.FileExecutor;
import dev.stardust.ops.api.Job;
import dev.stardust.ops.api.input.SpecParser;
import dev.stardust.ops.api.rights.SpecRights;
import dev.stardust.ops.resource.Deployments.Plan;
import dev.stardust.ops.resource.Vms;
import dev.stardust.ops.workload.vm.HostReports;
import dev.stardust.ops.workload.vm.VmService;
import dev.stardust.scheduler.actor.SchedulerClient;
import dev.stardust.scheduler.deploy.Replacement;
import dev.stardust.scheduler.placement.VolumeGroup;
import dev.stardust.scheduler.request.DeployOptions;
import dev.stardust.scheduler.request.VmChange;
import dev.stardust.scheduler.rollout.Promote;
import dev.stardust.scheduler.snapshot.SnapshotCoordinator;
import dev.stardust.vm.host.CommandHold;
import dev.stardust.vm.host.HostClient;
import dev.stardust.vm.host.VmView;
import dev.stardust.vm.spec.DeployOverrides;
import dev.stardust.vm.spec.DeploymentSpec;
import dev.stardust.vm.spec.RunPolicy;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.DeploymentStatus;
import dev.stardust.vm.state.ExpiryEntry;
import dev.stardust.vm.state.ExposedPorts;
import dev.stardust.vm.state.HostEntry;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.Revision;
import dev.stardust.vm.state.RolloutEntry;
import dev.stardust.vm.state.SecretReferences;
import dev.stardust.vm.state.SnapshotEntry;
import dev.stardust.vm.state.StateCache;
import dev.stardust.vm.state.VmEntry;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Consumer;
import java.util.function.Predicate;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** Submits VMs to the scheduler, which creates or replaces them. Each returned stage completes when the VMs have started. */
public record VmStarter(
        Supplier<StateCache> stateCache,
        Supplier<HostClient> hostClient,
        Supplier<SchedulerClient> leader,
        Supplier<SnapshotCoordinator> snapshots,
        Supplier<FileExecutor> io,
        SpecResolver resolver,
        VmService vms) {
    private static final String RUN_MEMORY = "128MiB";

    /** The executor of a replaced deploy notices that at its next poll or response. */
    private static final RetryPolicy REPLACING = RetryPolicy.everyMs(300).withinSeconds(120);

    public ServiceChecks checks() {
        return new ServiceChecks(stateCache, hostClient, vms);
    }

    /**
     * Runs one VM. The request has the fields of an entry of {@code vms}, plus {@code host}, {@code remove}, {@code hold}, {@code ttlS}, {@code publishAll} and {@code disconnected}. With {@code service}, it is a {@link OneOffVm}.
     *
     * @param moment an unregistered snapshot to start from, or null
     */
    public CompletionStage<Plan> run(JsonNode request, SnapshotEntry moment, Job job) {
        if (!request.isObject()) {
            throw new ClusterException(
                    ErrorCode.USAGE, "the request body must be a JSON object that has at least the VM's name");
        }
        ObjectNode vm = request.deepCopy();
        String host = vm.path("host").asText("");
        vm.remove("host");
        boolean passes = vm.path("remove").asBoolean();
        vm.remove("remove");
        boolean disconnected = vm.path("disconnected").asBoolean();
        vm.remove("disconnected");
        DeployOptions expiring = DeployOptions.expiring(ttlS(vm.remove("ttlS")));
        DeployOptions options = isHeld(vm.remove(Vms.HOLD)) ? expiring.held() : expiring;
        if (vm.has("service")) {
            return runService(vm, host, passes, options, job);
        }
        if (!vm.has("memory") && !vm.has("base")) {
            vm.put("memory", RUN_MEMORY);
        }
        if (moment == null && !vm.has("base")) {
            return run(vm, host, passes, options, null, job);
        }
        return stateCache.get().current().thenCompose(state -> {
            Optional.ofNullable(moment)
                    .or(() -> state.find(Kind.SNAPSHOTS, vm.path("base").asText()))
                    .ifPresent(source -> {
                        if (disconnected) {
                            CopyNetworks.requireNone(source.spec());
                        }
                        CopyNetworks.complete(state, vm, source.spec());
                    });
            return run(vm, host, passes, options, moment, job);
        });
    }

    private static boolean isHeld(JsonNode field) {
        if (field != null && !field.isNull() && !field.isBoolean()) {
            throw new ClusterException(ErrorCode.USAGE, "'hold' must be true or false");
        }
        return field != null && field.booleanValue();
    }

    private Integer ttlS(JsonNode field) {
        if (field == null || field.isNull()) {
            return null;
        }
        if (!field.isIntegralNumber() || !field.canConvertToInt()) {
            throw new ClusterException(ErrorCode.USAGE, "'ttlS' must be a whole number of seconds, such as 3600");
        }
        ExpiryEntry.requireValid(stateCache.get().now(), field.intValue());
        return field.intValue();
    }

    private CompletionStage<Plan> runService(
            ObjectNode request, String host, boolean passes, DeployOptions options, Job job) {
        String deployment = request.path("service").path("deployment").asText();
        return stateCache
                .get()
                .current()
                .thenCompose(state -> {
                    OneOffVm vm = OneOffVm.of(state, request, job.caller());
                    return vms.list()
                            .thenApply(all -> new DeploymentSpec(vm.deployment(), List.of(vm.spec(all))))
                            .thenCompose(spec ->
                                    resolver.resolved(spec, "", vm.hostOr(host), null, vm.revision(), job.caller()));
                })
                .thenCompose(wanted -> submit(
                        "",
                        new Resolved(
                                wanted.clusterState(),
                                wanted.vms().stream()
                                        .map(entry -> entry.toBuilder()
                                                .oneOffOf(deployment)
                                                .build())
                                        .map(entry -> passes ? entry.thatPasses() : entry)
                                        .toList()),
                        options,
                        job::partial));
    }

    private CompletionStage<Plan> run(
            ObjectNode vm, String host, boolean passes, DeployOptions options, SnapshotEntry moment, Job job) {
        boolean publishesAll = CopyNetworks.publishesAll(vm);
        vm.remove("publishAll");
        if (publishesAll && !vm.has("base") && !vm.has("networks") && !vm.has("ports")) {
            vm.putArray("networks").addObject(); // As for 'ports', the VM gets the default interface.
        }
        DeploymentSpec spec = SpecParser.parseOne(
                vm, DeployOverrides.NONE.withNetwork(job.caller().defaultNetwork()));
        if (spec.vms().get(0).rules().schedule() != null) {
            throw new ClusterException(
                    ErrorCode.USAGE, "only a job of a deployment can have a schedule: use a deployment file");
        }
        if (spec.vms().get(0).rules().controlsUpdates()) {
            throw new ClusterException(
                    ErrorCode.USAGE,
                    "only a VM of a deployment can have 'updateConfig' or 'rollbackConfig': use a deployment file");
        }
        if (passes && spec.vms().get(0).rules().restart() != RunPolicy.Restart.NEVER) {
            throw new ClusterException(
                    ErrorCode.USAGE,
                    "--rm and --restart cannot be combined: a VM is either removed or restarted when it exits");
        }
        return resolver.resolved(spec, "", host, moment, job.caller())
                .thenApply(wanted -> {
                    String base = spec.vms().get(0).base();
                    SnapshotEntry source = moment != null || base == null
                            ? moment
                            : wanted.clusterState().all(Kind.SNAPSHOTS).get(base);
                    if (base != null) {
                        wanted.vms()
                                .forEach(entry -> CopyNetworks.requireOwnName(
                                        wanted.clusterState(),
                                        entry.spec().name(),
                                        entry.spec().networks()));
                    }
                    return new Resolved(
                            wanted.clusterState(),
                            wanted.vms().stream()
                                    .map(entry -> passes ? entry.thatPasses() : entry)
                                    .map(entry -> source == null ? entry : source.inheritedBy(entry, vm::has))
                                    .map(entry -> publishesAll ? ExposedPorts.published(entry) : entry)
                                    .toList());
                })
                .thenCompose(wanted -> create(wanted, options, job));
    }

    private CompletionStage<Plan> create(Resolved wanted, DeployOptions options, Job job) {
        return PortOffer.addedTo(options, wanted, job.caller(), hostClient.get())
                .thenCompose(offering -> submit("", wanted, offering, job::partial));
    }

    /** Starts or recreates individual VMs without deploying a file. */
    public CompletionStage<Plan> start(ClusterState state, List<VmEntry> wanted, DeployOptions options, Job job) {
        wanted.forEach(vm -> SpecRights.require(job.caller(), vm));
        if (!options.back()) {
            return create(new Resolved(state, wanted), options, job);
        }
        return CompletableFuture.supplyAsync(
                        () -> wanted.stream()
                                .map(resolver.disks()::atCurrentSize)
                                .toList(),
                        io.get())
                .thenCompose(sized -> submit("", new Resolved(state, sized), options, job::partial));
    }

    CompletionStage<Plan> submit(String deployment, Resolved wanted, DeployOptions options, Consumer<Plan> listener) {
        if (options.purpose() == DeployOptions.Purpose.HELD) {
            wanted.clusterState().requireLevel(HostEntry.HELD_START_LEVEL);
            wanted.vms()
                    .forEach(vm -> CommandHold.requirePossible(
                            vm.spec(), vm.at() != null || vm.spec().base() != null));
        }
        for (VmEntry vm : options.back() ? List.<VmEntry>of() : wanted.vms()) {
            SecretReferences.firstMissing(wanted.clusterState(), vm.spec()).ifPresent(use -> {
                throw new ClusterException(
                        ErrorCode.NOT_FOUND,
                        "VM " + vm.spec().name() + " needs the secret " + use.key()
                                + ", but the cluster does not have that version: remove the version from the file, or deploy the Compose file again");
            });
        }
        List<VmEntry> standalone = deployment.isEmpty() && !options.back() ? wanted.vms() : List.of();
        return RestoredVms.removeReplaced(
                        hostClient.get(), leader.get(), snapshots.get(), wanted.clusterState(), standalone)
                .thenCompose(removed -> resolver.stoppedSurplus(wanted, deployment))
                .thenCompose(surplus -> stoppedVms(deployment, wanted, options).thenCompose(stopped -> decide(
                                new PreparedDeploy(deployment, wanted.vms(), options), REPLACING.start())
                        .thenCompose(decision -> {
                            List<VmChange> changes = decision.decided().changes();
                            return follow(
                                    SpecResolver.describe(wanted, deployment, changes, surplus),
                                    decision,
                                    deploysFile(options)
                                            ? RestartedServices.mustStayUp(wanted.vms(), changes, stopped)::contains
                                            : vm -> true,
                                    listener);
                        })));
    }

    /** Any other request only restarts services that have run before. */
    private static boolean deploysFile(DeployOptions options) {
        return !options.scales() && !options.partial() && options.purpose() != DeployOptions.Purpose.ROLLBACK;
    }

    /** Returns the stopped VMs that the deploy of a file is about to start. */
    private CompletionStage<Set<String>> stoppedVms(String deployment, Resolved wanted, DeployOptions options) {
        ClusterState state = wanted.clusterState();
        Set<String> existing = wanted.vms().stream()
                .filter(vm -> !deployment.isEmpty() && deploysFile(options) && options.reaches(vm))
                .map(vm -> vm.spec().name())
                .filter(state.vms()::containsKey)
                .collect(Collectors.toSet());
        return HostReports.askBriefly(hostClient.get(), state, existing)
                .thenApply(reports -> reports.byHost().values().stream()
                        .flatMap(views -> views.values().stream())
                        .filter(view -> existing.contains(view.name()) && view.rests() && !view.toRun())
                        .map(VmView::name)
                        .collect(Collectors.toSet()));
    }

    /** A changed file takes the place of a deploy in progress, once the leader has found it valid. */
    private CompletionStage<SchedulerClient.Decision> decide(PreparedDeploy deploy, Retry retry) {
        String deployment = deploy.deployment();
        DeployOptions options = deploy.options();
        return deploy.submitTo(leader.get()).exceptionallyCompose(failure -> {
            boolean replaces = Causes.of(failure) instanceof ClusterException e
                    && e.code() == ErrorCode.CONFLICT
                    && options.replacesStuck()
                    && Replacement.isDue(stateCache.get().now(), deployment, options.revision());
            if (!replaces) {
                return CompletableFuture.failedStage(failure);
            }
            // Fails if the conflict is in the file itself, which must not halt the deploy.
            deploy.dryRun(stateCache.get().now());
            return stateCache
                    .get()
                    .change(
                            "halting the deploy of " + deployment,
                            state -> Replacement.halting(state, deployment, options.revision()))
                    .thenCompose(halted ->
                            retry.later(() -> decide(deploy, retry), () -> CompletableFuture.failedStage(failure)));
        });
    }

    /** Promotes a held update, or rolls it back. */
    CompletionStage<Plan> release(String deployment, boolean back, Consumer<Plan> listener) {
        Predicate<String> mustStayUp = back ? vm -> true : restartedByPromotion(deployment)::contains;
        return leader.get()
                .decide("continuing the update of " + deployment, replyTo -> new Promote(deployment, back, replyTo))
                .thenCompose(decision ->
                        follow(new Plan(deployment, List.of(), null, null, null), decision, mustStayUp, listener));
    }

    private Set<String> restartedByPromotion(String deployment) {
        ClusterState state = stateCache.get().now();
        return RestartedServices.mustStayUp(
                state.index().vmsOf(deployment).stream().map(state.vms()::get).toList(),
                Promote.preview(state, deployment, false).changes(),
                Set.of());
    }

    /** @param mustStayUp see {@link ServiceChecks#requireUp} */
    private CompletionStage<Plan> follow(
            Plan accepted, SchedulerClient.Decision decision, Predicate<String> mustStayUp, Consumer<Plan> listener) {
        String deployment = accepted.deployment();
        listener.accept(accepted);
        long startNs = System.nanoTime();
        AtomicReference<List<String>> news = new AtomicReference<>();
        return leader.get()
                .follow(
                        decision,
                        progress -> {
                            news.set(
                                    progress.message().isEmpty()
                                            ? null
                                            : progress.message().lines().toList());
                            listener.accept(new Plan(
                                    deployment,
                                    accepted.changes(),
                                    progress.done(),
                                    progress.total(),
                                    null,
                                    null,
                                    news.get()));
                        },
                        () -> isStored(deployment, decision.decided().id()))
                .thenCompose(done -> checks().withCurrentVms(accepted))
                .thenApply(plan -> plan.withNews(withSurplus(deployment, withHold(deployment, news.get()))))
                .thenCompose(plan -> deployment.isEmpty()
                        ? CompletableFuture.completedStage(plan)
                        : checks().requireUp(
                                        plan,
                                        TimeUnit.NANOSECONDS.toMillis(System.nanoTime() - startNs),
                                        mustStayUp.and(reached(deployment))));
    }

    /** Selects the VMs that the deploy has reached. A held update has not restarted the VMs after its canaries. */
    private Predicate<String> reached(String deployment) {
        ClusterState state = stateCache.get().now();
        DeploymentStatus status = DeploymentStatus.of(state, deployment);
        return RolloutEntry.held(state, deployment).isEmpty()
                ? vm -> true
                : vm -> state.find(Kind.VMS, vm).filter(status::isUpToDate).isPresent();
    }

    /** Adds a line for each VM that is no longer wanted, but keeps its successor from failing over. */
    private List<String> withSurplus(String deployment, List<String> news) {
        ClusterState state = stateCache.get().now();
        Map.Entry<Integer, Revision> last =
                deployment.isEmpty() ? null : Revision.all(state, deployment).lastEntry();
        List<String> sharing = last == null
                ? List.of()
                : state.index().vmsOf(deployment).stream()
                        .filter(vm -> !state.allHaveLevel(HostEntry.SAFE_DEFAULTS_LEVEL)
                                || VolumeGroup.whyCannotFollow(state.vms().get(vm))
                                        .isPresent())
                        .filter(vm -> state.vms().get(vm).spec().extras().volumes().stream()
                                .anyMatch(volume -> volume.replicated() != null
                                        && state.usersOf(volume.name()).size() > 1))
                        .toList();
        return sharing.isEmpty()
                ? news
                : Stream.concat(
                                Stream.ofNullable(news).flatMap(List::stream),
                                sharing.stream()
                                        .filter(last.getValue().vmNames().negate())
                                        .map(vm -> "warning: the VM that has taken over a volume of " + vm
                                                + " cannot fail over until you run 'stardust rm " + vm + "'"))
                        .toList();
    }

    private List<String> withHold(String deployment, List<String> news) {
        boolean held = RolloutEntry.held(stateCache.get().now(), deployment).isPresent();
        return !held
                ? news
                : Stream.concat(
                                Stream.ofNullable(news).flatMap(List::stream),
                                Stream.of(
                                        "the update is held after its canaries: continue with 'stardust deployment promote "
                                                + deployment + "', or undo it with 'stardust deployment rollback "
                                                + deployment + "'"))
                        .toList();
    }

    private boolean isStored(String deployment, String id) {
        return stateCache
                .get()
                .now()
                .find(Kind.ROLLOUTS, deployment)
                .filter(rollout -> rollout.active() && rollout.id().equals(id))
                .isPresent();
    }
}
