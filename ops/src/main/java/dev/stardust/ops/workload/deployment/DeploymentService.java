package dev.stardust.ops.workload.deployment;

import dev.stardust.cluster.event.EventLog;
import dev.stardust.cluster.kv.Op;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.migration.core.MigrationOptions;
import dev.stardust.ops.api.Caller;
import dev.stardust.ops.api.Job;
import dev.stardust.ops.api.input.SpecParser;
import dev.stardust.ops.compose.ProjectName;
import dev.stardust.ops.compose.ScaledFile;
import dev.stardust.ops.resource.Deployments.Change;
import dev.stardust.ops.resource.Deployments.Plan;
import dev.stardust.ops.resource.Deployments.Route;
import dev.stardust.ops.resource.Deployments.Valid;
import dev.stardust.ops.resource.Effects;
import dev.stardust.ops.workload.image.FileServerImage;
import dev.stardust.ops.workload.vm.MigrationService;
import dev.stardust.scheduler.request.DeployOptions;
import dev.stardust.scheduler.request.VmChange;
import dev.stardust.scheduler.rollout.DeploymentPlan;
import dev.stardust.vm.spec.DeployOverrides;
import dev.stardust.vm.spec.DeploymentSpec;
import dev.stardust.vm.spec.VmSpec;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.Revision;
import dev.stardust.vm.state.RevisionImages;
import dev.stardust.vm.state.StateCache;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.function.Supplier;
import java.util.function.UnaryOperator;
import java.util.stream.Collectors;

/** Validates, plans and deploys deployment files. */
public record DeploymentService(
        Supplier<StateCache> stateCache,
        Supplier<EventLog> eventLog,
        SpecResolver resolver,
        VmStarter starter,
        FileServerImage serverImage,
        MigrationService migrations,
        RevisionHistory history) {
    private static final long PLAN_LIFE_MS = TimeUnit.HOURS.toMillis(1);

    public CompletionStage<Valid> validate(String file, ScaledFile scaled, DeployOverrides overrides, Caller caller) {
        DeploymentSpec spec = SpecParser.parse(file, scaled.text(), scaled.counts(), overrides);
        // The image of file servers may not exist yet, and a validation creates nothing.
        DeploymentSpec own = new DeploymentSpec(
                spec.name(),
                spec.vms().stream().filter(vm -> !vm.extras().fileServer()).toList());
        return resolver.resolved(own, spec.name(), "", null, caller)
                .thenApply(wanted -> new Valid(spec.vms().size()));
    }

    /** Returns the revision with the options that its deployment needs if that is a clone or a restored copy. */
    public Revision completed(Revision revision, String text, boolean unconfined, Caller caller) {
        return CloneOverrides.forDeploy(stateCache.get().now(), revision, text, unconfined, caller);
    }

    /** With {@code keeps}, the plan is stored for {@link #apply}. */
    public CompletionStage<Plan> plan(String file, String text, Revision revision, boolean keeps, Caller caller) {
        return plan(
                DeployRequest.of(SpecParser.parse(file, text, revision.counts(), revision.overridesOrNone()), revision),
                keeps,
                caller);
    }

    /** Plans a deploy that changes only some entries of the file. */
    public CompletionStage<Plan> planOnly(String text, Revision revision, Set<String> entries, Caller caller) {
        return only(text, revision, entries, caller).thenCompose(request -> plan(request, false, caller));
    }

    private CompletionStage<DeployRequest> only(String text, Revision revision, Set<String> entries, Caller caller) {
        DeploymentSpec spec = parse(text, revision);
        caller.requireCovered("deployment name", spec.name());
        return stateCache.get().current().thenApply(state -> DeployRequest.only(state, spec, text, revision, entries));
    }

    /** A request with its images fixed, and its VMs. They are resolved as if the migrations had happened. */
    private record Prepared(Resolved wanted, PreparedDeploy deploy, List<VolumeColocation.Move> moves) {}

    private CompletionStage<Prepared> prepare(DeployRequest request, Caller caller) {
        DeploymentSpec spec = request.spec();
        caller.requireCovered("deployment name", spec.name());
        return serverImage.providedFor(spec).thenCompose(state -> {
            Revision revision = RevisionHistory.withChanges(
                    state, spec.name(), RevisionImages.completed(request.revision(), spec, state, request.renewed()));
            Optional.ofNullable(Revision.all(state, spec.name()).lastEntry())
                    .map(Map.Entry::getValue)
                    .filter(current -> current.packed() != null && revision.packed() != null)
                    .ifPresent(current -> ProjectName.requireSame(spec.name(), current.text(), revision.text()));
            return resolver.resolved(spec, spec.name(), "", null, revision, caller)
                    .thenApply(request.adjust())
                    .thenCompose(resolved -> {
                        VolumeColocation colocation =
                                new VolumeColocation(resolved.clusterState(), spec.name(), resolved.vms());
                        return resolver.withLiveChanges(
                                        spec, resolved.in(colocation.afterwards()), revision, request.groups())
                                .thenApply(wanted -> new Prepared(
                                        wanted,
                                        new PreparedDeploy(
                                                spec.name(),
                                                wanted.vms(),
                                                SpecResolver.options(
                                                        spec, wanted, revision, request.plan(), request.groups())),
                                        colocation.moves()));
                    });
        });
    }

    /** Migrates the VMs that the request needs on another host, unless the request would be refused anyway. */
    private CompletionStage<Prepared> colocate(DeployRequest request, Prepared prepared, Caller caller) {
        if (prepared.moves().isEmpty()) {
            return CompletableFuture.completedStage(prepared);
        }
        String name = request.spec().name();
        ClusterState state = prepared.wanted().clusterState();
        prepared.deploy().dryRun(state);
        CompletionStage<?> done = CompletableFuture.completedStage(null);
        for (VolumeColocation.Move move : prepared.moves()) {
            String what =
                    move.vm() + " to " + state.hostName(move.host()) + ", where " + move.to() + " needs its volumes";
            done = done.thenCompose(before -> {
                eventLog.get().add("deployment", name, "migrating " + what);
                return migrations
                        .migrate(move.vm(), move.host(), false, MigrationOptions.USUAL, new Job(name))
                        .exceptionally(failure -> {
                            throw new ClusterException(
                                    ErrorCode.REFUSED,
                                    "cannot deploy " + name + ", because it must first migrate " + what + ": "
                                            + Causes.text(failure)
                                            + ". To let the VMs stay on different hosts, give the volumes 'shared: true'");
                        });
            });
        }
        return done.thenCompose(moved -> prepare(request, caller));
    }

    private CompletionStage<Plan> plan(DeployRequest request, boolean keeps, Caller caller) {
        DeploymentSpec spec = request.spec();
        Revision revision = request.revision();
        return prepare(request, caller).thenCompose(prepared -> resolver.stoppedSurplus(prepared.wanted(), spec.name())
                .thenCompose(stopped -> {
                    Resolved wanted = prepared.wanted();
                    DeploymentPlan plan = prepared.deploy().dryRun(wanted.clusterState());
                    List<Route> routes =
                            RouteViews.ofEntries(wanted.clusterState(), spec.name(), spec.prefix(), wanted.vms());
                    Plan told = SpecResolver.describe(wanted, spec.name(), plan.changes(), stopped)
                            .withRoutes(routes);
                    if (!keeps) {
                        return CompletableFuture.completedStage(told);
                    }
                    revision.text(); // Rejects a file that is too large to store.
                    String lease = "plan-" + plan.id();
                    return stateCache
                            .get()
                            .change(
                                    "storing a plan",
                                    state -> new dev.stardust.cluster.kv.Change<>(
                                            List.of(),
                                            List.of(
                                                    new Op.LeaseRenew(lease, PLAN_LIFE_MS),
                                                    new Op.Put(
                                                            Kind.PLANS.key(plan.id()),
                                                            Kind.PLANS.write(revision),
                                                            lease)),
                                            new Plan(told.deployment(), told.changes(), null, null, null, plan.id())
                                                    .withRoutes(routes)));
                }));
    }

    public CompletionStage<Plan> apply(String id, String by, Job job) {
        return stored(id).thenCompose(request -> deploy(request.madeBy(job.by()), by, job.caller(), job::partial));
    }

    public CompletionStage<Effects> effectsOfApply(String id, Caller caller) {
        return stored(id).thenCompose(request -> effects(request, caller));
    }

    private CompletionStage<DeployRequest> stored(String id) {
        return stateCache.get().current().thenApply(state -> {
            Revision planned = state.find(Kind.PLANS, id)
                    .orElseThrow(() -> new ClusterException(
                            ErrorCode.NOT_FOUND,
                            "there is no plan " + id
                                    + " (plans expire after one hour): create one with 'stardust plan FILE'"));
            return new DeployRequest(
                    parse(planned.text(), planned),
                    planned.noted(planned.note() + ", by plan " + id),
                    id,
                    Set.of(),
                    Set.of(),
                    UnaryOperator.identity());
        });
    }

    /** Plans a request as its deploy does, and changes nothing but a missing {@link FileServerImage}. */
    CompletionStage<Effects> effects(DeployRequest request, Caller caller) {
        return prepare(request, caller).thenCompose(prepared -> {
            ClusterState state = prepared.wanted().clusterState();
            List<VmChange> changes = prepared.deploy().dryRun(state).changes();
            return PlanEffects.up(
                            starter.vms(),
                            stateCache.get().now(),
                            request.spec().name())
                    .thenApply(up -> PlanEffects.of(state, changes, up)
                            .addAll(
                                    Effects.Action.CHANGES,
                                    "the host of {}",
                                    prepared.moves().stream()
                                            .map(VolumeColocation.Move::vm)
                                            .toList())
                            .build());
        });
    }

    /**
     * Deploys a file. See {@link DeployOptions} for {@code plan} and {@code scaled}.
     *
     * @param by the caller; empty if the request's audit event already names the deployment
     */
    public CompletionStage<Plan> deploy(
            String text, Revision revision, String plan, Set<String> scaled, String by, Job job) {
        return deploy(
                parse(text, revision),
                revision,
                plan,
                scaled,
                by,
                job.caller(),
                job::partial,
                UnaryOperator.identity());
    }

    private static DeploymentSpec parse(String text, Revision revision) {
        return SpecParser.parse(revision.file(), text, revision.counts(), revision.overridesOrNone());
    }

    /** A stored revision has passed its canaries, or is the remedy for a bad one. */
    private static DeploymentSpec withoutCanary(Revision revision) {
        DeploymentSpec spec = parse(revision.text(), revision);
        return spec.update() == null
                ? spec
                : new DeploymentSpec(
                        spec.name(),
                        spec.vms(),
                        spec.update().withoutCanary(),
                        spec.prefix(),
                        spec.scopes(),
                        spec.networks());
    }

    /** Returns the request that deploys a stored revision again. */
    static DeployRequest rollback(Revision revision) {
        return new DeployRequest(withoutCanary(revision), revision, null, Set.of(), Set.of(), Resolved::forRollback);
    }

    /** Returns the request that starts and stops replicas. It changes no VM, unless one of its volumes becomes shared. */
    static DeployRequest scaling(Revision revision, ScaledFile file) {
        DeploymentSpec spec = withoutCanary(revision);
        Set<String> entries = new TreeSet<>(file.scaled());
        entries.addAll(file.resharing());
        return new DeployRequest(
                spec,
                revision,
                null,
                DeployRequest.groupsOf(spec, entries),
                Set.of(),
                wanted -> file.resharing().isEmpty()
                        ? wanted.withoutShrinking()
                        : wanted.withoutShrinking().forSomeEntries());
    }

    /** Deploys some VMs of the current revision again. They keep their disks. */
    public CompletionStage<Plan> deployOnly(
            Revision revision, Set<String> vms, Caller caller, Consumer<Plan> progress) {
        return deploy(
                withoutCanary(revision), revision, null, Set.of(), "", caller, progress, wanted -> wanted.only(vms));
    }

    /** Starts the VMs of the current revision as they are. A request that scales every entry to its present size does that. */
    CompletionStage<Plan> start(Revision revision, Job job) {
        DeploymentSpec spec = withoutCanary(revision);
        Set<String> entries = spec.vms().stream().map(VmSpec::replicaGroup).collect(Collectors.toSet());
        return deploy(
                new DeployRequest(spec, revision, null, entries, Set.of(), Resolved::withoutShrinking),
                "",
                job.caller(),
                job::partial);
    }

    private CompletionStage<Plan> deploy(
            DeploymentSpec spec,
            Revision revision,
            String plan,
            Set<String> scaled,
            String by,
            Caller caller,
            Consumer<Plan> progress,
            UnaryOperator<Resolved> adjust) {
        Set<String> groups = scaled.stream().map(spec.prefix()::concat).collect(Collectors.toSet());
        return deploy(new DeployRequest(spec, revision, plan, groups, Set.of(), adjust), by, caller, progress);
    }

    /** Deploys some entries of a file. The deployment's other entries stay as they are. */
    public CompletionStage<Plan> deployEntries(
            String text, Revision revision, Set<String> entries, String by, Job job) {
        return only(text, revision, entries, job.caller())
                .thenCompose(request -> deploy(request, by, job.caller(), job::partial));
    }

    CompletionStage<Plan> deploy(DeployRequest request, String by, Caller caller, Consumer<Plan> progress) {
        DeploymentSpec spec = request.spec();
        Revision revision = request.revision();
        caller.requireCovered("deployment name", spec.name());
        EventLog events = eventLog.get();
        events.add("deployment", spec.name(), revision.note() + " started", by);
        return history.recordOutcome(spec.name())
                .thenCompose(recorded -> prepare(request, caller))
                .thenCompose(prepared -> colocate(request, prepared, caller))
                .thenCompose(prepared -> {
                    DeployOptions options = prepared.deploy().options();
                    return starter.submit(spec.name(), prepared.wanted(), options, progress)
                            .thenCompose(done -> history.recordSuccess(spec.name(), options.choosesFile())
                                    .thenApply(recorded -> done));
                })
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
}
