package dev.stardust.scheduler.actor;

import dev.stardust.cluster.membership.Hosts;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.scheduler.actor.DeploymentPlan.Step;
import dev.stardust.scheduler.actor.DeploymentSteps.Order;
import dev.stardust.vm.actor.HostActor;
import dev.stardust.vm.actor.HostDesk;
import dev.stardust.vm.actor.VmReply;
import dev.stardust.vm.actor.VmView;
import dev.stardust.vm.catalog.Catalog;
import dev.stardust.vm.catalog.HostState;
import dev.stardust.vm.catalog.Picture;
import dev.stardust.vm.catalog.Placement;
import dev.stardust.vm.catalog.VmEntry;
import dev.stardust.vm.spec.VolumeMount;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.function.Function;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Sees one deployment through that the registry has: a thin shell around {@link DeploymentSteps}. */
final class Deployment {
    private static final Logger LOG = LoggerFactory.getLogger(Deployment.class);
    private static final Duration START_TIMEOUT = Duration.ofMinutes(2);

    /** What each VM more on a host may take: they share its processors. */
    private static final Duration START_TIMEOUT_EACH = Duration.ofSeconds(10);

    private static final Duration REMOVE_TIMEOUT = Duration.ofSeconds(20);
    private static final Duration WATCH_EVERY = Duration.ofMillis(300);

    private final Catalog catalog;
    private final HostDesk hosts;
    private final DeploymentPlan plan;
    private final Consumer<Scheduler.Progress> progress;
    private final DeploymentSteps steps;
    private final Duration startTimeout;
    private final CompletableFuture<Void> over = new CompletableFuture<>();

    Deployment(Catalog catalog, HostDesk hosts, DeploymentPlan plan, Consumer<Scheduler.Progress> progress) {
        this.catalog = catalog;
        this.hosts = hosts;
        this.plan = plan;
        this.progress = progress;
        this.steps = new DeploymentSteps(plan.steps(), plan.update());
        this.startTimeout = START_TIMEOUT
                .plus(START_TIMEOUT_EACH.multipliedBy(plan.steps().size()))
                .plusSeconds(plan.steps().stream()
                        .filter(step -> step.before() != null)
                        .mapToInt(step -> step.before().spec().patienceS())
                        .max()
                        .orElse(0));
    }

    CompletionStage<Void> run() {
        go(steps.begin());
        return over;
    }

    private synchronized void go(List<Order> orders) {
        if (steps.undoing()) {
            undo().whenComplete((done, failure) -> undone(failure));
            return;
        }
        progress.accept(Scheduler.Progress.soFar(steps.done(), steps.total(), steps.news()));
        if (steps.ended()) {
            if (steps.code() == null) {
                over.complete(null);
            } else {
                over.completeExceptionally(new ClusterException(steps.code(), steps.message()));
            }
        }
        for (Order order : orders) {
            gated(order)
                    .whenComplete((reply, failure) -> answered(
                            order,
                            failure == null
                                    ? reply
                                    : HostDesk.failed(order.step().vm(), failure)));
        }
    }

    private synchronized void answered(Order order, VmReply reply) {
        boolean refused = reply.code() == ErrorCode.CONFLICT || reply.code() == ErrorCode.REFUSED;
        if (refused && order.step().change().kind() == VmChange.Kind.RESTART) {
            var unused = catalog.change("taking a change back", order.step()::takeBack);
        }
        go(steps.answered(order, reply));
    }

    /** Under an update a VM that was started counts once it is well. */
    private CompletionStage<VmReply> gated(Order order) {
        Step step = order.step();
        if (plan.update() == null
                || (order.verb() != DeploymentSteps.Verb.START && order.verb() != DeploymentSteps.Verb.RUN_AS)) {
            return carryOut(order);
        }
        return look(step).thenCompose(before -> carryOut(order)
                .thenCompose(reply -> look(step).thenCompose(after -> {
                    boolean untouched = step.change().kind() == VmChange.Kind.SAME
                            && before.map(VmView::sinceMs).equals(after.map(VmView::sinceMs));
                    return !reply.ok() || untouched
                            ? CompletableFuture.completedStage(reply)
                            : watch(
                                    step,
                                    new HealthGate(plan.update(), step.entry().spec(), nowMs()));
                })));
    }

    private CompletionStage<VmReply> watch(Step step, HealthGate gate) {
        return look(step).thenCompose(view -> gate.sees(view.orElse(null), nowMs())
                .map(CompletableFuture::completedStage)
                .orElseGet(() -> Hosts.later(WATCH_EVERY, () -> watch(step, gate))));
    }

    private CompletionStage<Optional<VmView>> look(Step step) {
        return hosts.look(
                catalog.now().placements().getOrDefault(step.vm(), step.place()).host(), step.vm());
    }

    private static long nowMs() {
        return TimeUnit.NANOSECONDS.toMillis(System.nanoTime());
    }

    private CompletionStage<VmReply> carryOut(Order order) {
        Step step = order.step();
        return switch (order.verb()) {
            case START -> start(step);
            case BACK ->
                catalog.change("taking a change back", step::takeBack)
                        .thenCompose(back -> where(step, place -> runAs(step, step.before(), false, place)));
            case REMOVE -> act(step.vm(), step.place(), HostActor.Verb.REMOVE);
            case STOP ->
                where(step, place -> act(step.vm(), place, HostActor.Verb.END))
                        .thenApply(reply -> reply.code() == ErrorCode.NOT_FOUND ? VmReply.done(step.vm()) : reply);
            case RUN_AS ->
                where(step, place -> written(step).thenCompose(done -> runAs(step, place)))
                        .thenCompose(reply -> {
                            boolean absent = reply.code() == ErrorCode.NOT_FOUND;
                            // It has moved, or was never started since the node died that led its first deployment.
                            return absent
                                    ? where(
                                            step,
                                            place -> place.equals(step.place()) ? startAnew(step) : runAs(step, place))
                                    : CompletableFuture.completedFuture(reply);
                        });
        };
    }

    private CompletionStage<?> written(Step step) {
        return plan.waitsItsTurn(step)
                ? catalog.change("changing " + step.vm(), step::putForward)
                : CompletableFuture.completedStage(null);
    }

    private CompletionStage<VmReply> start(Step step) {
        return hosts.tell(
                step.place().host(),
                step.vm(),
                startTimeout,
                told -> new HostActor.StartVm(
                        step.vm(), step.entry().spec(), step.place().epoch(), told));
    }

    private CompletionStage<VmReply> runAs(Step step, Placement place) {
        return runAs(step, step.entry(), step.change().freshDisk(), place);
    }

    private CompletionStage<VmReply> runAs(Step step, VmEntry entry, boolean freshDisks, Placement place) {
        boolean anew = step.change().differences().contains(DeploymentPlan.RESTART);
        return hosts.tell(
                place.host(),
                step.vm(),
                startTimeout,
                told -> new HostActor.RunAs(step.vm(), entry.spec(), freshDisks, anew, told));
    }

    private CompletionStage<VmReply> act(String vm, Placement place, HostActor.Verb verb) {
        Duration timeout = verb == HostActor.Verb.REMOVE ? REMOVE_TIMEOUT : startTimeout;
        return hosts.tell(place.host(), vm, timeout, told -> new HostActor.Act(vm, verb, told));
    }

    /** Somebody may remove a VM at the moment at which it is started anew. */
    private CompletionStage<VmReply> startAnew(Step step) {
        return start(step).thenCompose(reply -> catalog.current().thenCompose(picture -> {
            boolean wanted = picture.placements().containsKey(step.vm());
            return !reply.ok() || wanted
                    ? CompletableFuture.completedFuture(reply)
                    : act(step.vm(), step.place(), HostActor.Verb.REMOVE);
        }));
    }

    /** VMs that were there may have been moved or removed, and hosts have stopped, since it was planned. */
    private CompletionStage<VmReply> where(Step step, Function<Placement, CompletionStage<VmReply>> then) {
        return catalog.current().thenCompose(picture -> {
            Placement place = picture.placements().get(step.vm());
            HostState state = place == null ? null : picture.stateOf(place.host());
            if (place == null || (step.change().kind() == VmChange.Kind.SAME && isAway(picture, step.vm(), state))) {
                return CompletableFuture.completedFuture(VmReply.done(step.vm()));
            }
            if (state != HostState.ALIVE) {
                return CompletableFuture.completedFuture(VmReply.failed(
                        step.vm(),
                        ErrorCode.REFUSED,
                        "its host " + picture.hostName(place.host()) + " " + state.words()
                                + ": start that, or give the VM up by 'stardust rm --force " + step.vm()
                                + "' and deploy again"));
            }
            return then.apply(place);
        });
    }

    /** Whether it runs where nobody can be asked now. */
    private static boolean isAway(Picture picture, String vm, HostState state) {
        return state == HostState.STOPPED || picture.goingTo(vm).isPresent();
    }

    /** A host that did not answer finds out by itself, when it reads the registry, that it has no such VM. */
    private CompletionStage<Void> undo() {
        List<CompletableFuture<?>> undone = new ArrayList<>();
        Optional<String> why = steps.rolledBackFor();
        undone.add(catalog.change("taking new VMs back", picture -> why.map(plan::rollBack)
                        .orElseGet(plan::undo))
                .thenCompose(done -> dropCopiedVolumes())
                .toCompletableFuture());
        for (Step step : plan.rewritten()) {
            undone.add(catalog.change("taking a change back", step::takeBack).toCompletableFuture());
        }
        return CompletableFuture.allOf(undone.toArray(CompletableFuture[]::new));
    }

    /** Those that new VMs brought from a snapshot: they would be in the way of the next try. */
    private CompletionStage<?> dropCopiedVolumes() {
        CompletionStage<?> all = CompletableFuture.completedStage(null);
        for (Step step : plan.steps()) {
            for (VolumeMount volume : step.entry().spec().extras().volumes()) {
                if (step.before() == null && volume.content() != null && !volume.readOnly()) {
                    all = all.thenCompose(before -> VolumeRemoval.remove(catalog, hosts, volume.name()));
                }
            }
        }
        return all;
    }

    private synchronized void undone(Throwable failure) {
        if (failure != null) {
            LOG.warn("what was deployed in vain is still written down: {}", Causes.text(failure));
        }
        steps.undone(failure == null);
        go(List.of());
    }
}
