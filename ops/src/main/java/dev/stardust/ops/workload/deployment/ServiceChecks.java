package dev.stardust.ops.workload.deployment;

import dev.stardust.chunk.ring.AsyncPermits;
import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.membership.Hosts;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.ops.resource.Deployments.Change;
import dev.stardust.ops.resource.Deployments.Plan;
import dev.stardust.ops.resource.Vms;
import dev.stardust.ops.workload.vm.VmCondition;
import dev.stardust.ops.workload.vm.VmService;
import dev.stardust.scheduler.deploy.HealthGate;
import dev.stardust.scheduler.deploy.LastOutput;
import dev.stardust.scheduler.deploy.StartGate;
import dev.stardust.scheduler.request.VmChange;
import dev.stardust.vm.host.HostClient;
import dev.stardust.vm.host.VmReply;
import dev.stardust.vm.host.VmView;
import dev.stardust.vm.spec.Startup;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.Placement;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.Revision;
import dev.stardust.vm.state.StateCache;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** Checks after a deploy that its services have stayed up, and on request waits until they are healthy. */
public record ServiceChecks(Supplier<StateCache> stateCache, Supplier<HostClient> hostClient, VmService vms) {
    private static final Duration POLL = Duration.ofMillis(500);

    /** How long a service must stay up and healthy when the caller waits for that. */
    private static final int STABLE_S = 5;

    private static final int MAX_REPORTED = 10;
    private static final int MAX_OPEN_REQUESTS = 500;

    /** Adds the present state of the VMs that a plan names, and the ports and URLs of those that are still wanted. */
    CompletionStage<Plan> withCurrentVms(Plan plan) {
        Set<String> names = plan.changes().stream().map(Change::vm).collect(Collectors.toSet());
        return vms.list().thenApply(all -> {
            List<Vms.Vm> its = Stream.of(all)
                    .filter(vm ->
                            names.isEmpty() ? vm.deployment().equals(plan.deployment()) : names.contains(vm.name()))
                    .toList();
            ClusterState state = stateCache.get().now();
            Plan current = plan.withVms(its, PublishedPorts.of(state, services(plan.withVms(its, null))));
            return plan.deployment().isEmpty()
                    ? current
                    : current.withRoutes(RouteViews.ofDeployment(state, plan.deployment()));
        });
    }

    /**
     * Fails if a service has crashed.
     *
     * @param mustStayUp selects the VMs whose crash also counts if a restart policy starts them again
     */
    CompletionStage<Plan> requireUp(Plan done, long elapsedMs, Predicate<String> mustStayUp) {
        List<Vms.Vm> services = services(done).stream()
                .filter(vm -> StartGate.applies(specOf(vm)))
                .toList();
        boolean untouched = restarted(done).isEmpty()
                && services.stream().allMatch(vm -> vm.uptimeMs() != null && vm.uptimeMs() > elapsedMs);
        if (untouched || services.isEmpty()) {
            return CompletableFuture.completedStage(done);
        }
        List<String> strict =
                services.stream().map(Vms.Vm::name).filter(mustStayUp).toList();
        CompletionStage<Void> stayedUp = vms.watch().requireUp(strict, "the changes were applied");
        CompletionStage<Plan> checked = strict.size() == services.size()
                ? CompletableFuture.completedStage(done)
                : Hosts.later(
                        StartGate.SETTLE,
                        () -> check(done, services, vm -> crashOf(vm, nowMs() + StartGate.SHUTDOWN.toMillis())));
        return checked.thenCompose(plan -> stayedUp).thenApply(up -> done);
    }

    private CompletionStage<Optional<String>> crashOf(Vms.Vm vm, long deadlineMs) {
        return look(vm).thenCompose(view -> view.filter(StartGate::isExiting).isPresent() && nowMs() < deadlineMs
                ? Hosts.later(POLL, () -> crashOf(vm, deadlineMs))
                : CompletableFuture.completedStage(view.flatMap(StartGate::crash)));
    }

    private static Set<String> restarted(Plan done) {
        return done.changes().stream()
                .filter(change -> !change.change().equals(VmChange.Kind.SAME.label())
                        && !change.change().equals("live"))
                .map(Change::vm)
                .collect(Collectors.toSet());
    }

    /** Completes once every service has been up and healthy for a while. Fails if one crashes or is unhealthy. */
    public CompletionStage<Plan> awaitHealthy(Plan done) {
        Set<String> restarted = restarted(done);
        List<Vms.Vm> services = services(done);
        return awaitHealthy(
                done,
                services,
                services.stream()
                        .collect(Collectors.toMap(
                                Vms.Vm::name, vm -> restarted.contains(vm.name()) ? 0 : restartsOf(vm))));
    }

    /** A service that has passed early may be down again when the last one passes, so all are looked at once more. */
    private CompletionStage<Plan> awaitHealthy(Plan done, List<Vms.Vm> services, Map<String, Integer> restarts) {
        return check(done, services, vm -> {
                    CompletableFuture<Optional<String>> result = new CompletableFuture<>();
                    int earlier = restarts.get(vm.name());
                    poll(vm, HealthGate.untilVerdict(specOf(vm), StartGate.BOOT_S, STABLE_S, nowMs(), earlier), result);
                    return result;
                })
                .thenCompose(this::withCurrentVms)
                .thenCompose(current -> current.vms().stream()
                                .anyMatch(vm ->
                                        restarts.containsKey(vm.name()) && hasRelapsed(vm, restarts.get(vm.name())))
                        ? Hosts.later(POLL, () -> awaitHealthy(current, services, restarts))
                        : CompletableFuture.completedStage(current));
    }

    private static boolean hasRelapsed(Vms.Vm vm, int earlierRestarts) {
        return Set.of("starting", "failed", "lost").contains(vm.state())
                || (vm.state().equals("running")
                        && (Set.of("starting", "unhealthy").contains(vm.health()) || restartsOf(vm) > earlierRestarts))
                || (vm.exitCode() != null && vm.crash() != null);
    }

    private static int restartsOf(Vms.Vm vm) {
        return vm.restarts() == null ? 0 : vm.restarts();
    }

    private void poll(Vms.Vm vm, HealthGate gate, CompletableFuture<Optional<String>> result) {
        look(vm).whenComplete((view, failure) -> {
            VmView seen = failure == null ? view.orElse(null) : null;
            Optional<VmReply> verdict = seen != null && StartGate.hasCompleted(seen) && !seen.toRun()
                    ? Optional.of(afterExit(seen))
                    : gate.observe(seen, nowMs());
            verdict.ifPresentOrElse(
                    reply -> result.complete(reply.ok() ? Optional.empty() : Optional.of(reply.message())),
                    () -> Background.shared().after("deploy-wait", POLL.toMillis(), () -> poll(vm, gate, result)));
        });
    }

    /** As in the deployment's status, a service is down after an exit with 0, unless somebody has stopped it. */
    private VmReply afterExit(VmView view) {
        boolean down = stateCache
                .get()
                .now()
                .find(Kind.VMS, view.name())
                .filter(entry -> VmCondition.of(entry, view, System.currentTimeMillis())
                        .kind()
                        .isDown())
                .isPresent();
        return down
                ? VmReply.failed(
                        view.name(),
                        ErrorCode.REFUSED,
                        "it exited without an error. If it is meant to finish, set 'job: true' (in a Compose file, under 'x-stardust')")
                : VmReply.done(view.name());
    }

    private List<Vms.Vm> services(Plan done) {
        ClusterState state = stateCache.get().now();
        Set<String> left = done.changes().stream()
                .filter(change -> Set.of(VmChange.Kind.GONE.label(), VmChange.Kind.STOP.label())
                        .contains(change.change()))
                .map(Change::vm)
                .collect(Collectors.toSet());
        Map.Entry<Integer, Revision> last = done.changes().isEmpty()
                ? Revision.all(state, done.deployment()).lastEntry()
                : null;
        Predicate<String> wanted =
                last == null ? vm -> !left.contains(vm) : last.getValue().vmNames();
        return done.vms().stream()
                .filter(vm -> wanted.test(vm.name())
                        && state.find(Kind.VMS, vm.name())
                                .filter(entry -> !entry.ruled().has(Startup.Role.JOB))
                                .isPresent())
                .toList();
    }

    private ResolvedSpec specOf(Vms.Vm vm) {
        return stateCache.get().now().require(Kind.VMS, "VM", vm.name()).spec();
    }

    private String hostOf(Vms.Vm vm) {
        return stateCache
                .get()
                .now()
                .find(Kind.PLACEMENTS, vm.name())
                .map(Placement::host)
                .orElse(vm.hostId());
    }

    private CompletionStage<Optional<VmView>> look(Vms.Vm vm) {
        return hostClient.get().look(hostOf(vm), vm.name());
    }

    /** @param problem returns why a VM has failed, or empty */
    private CompletionStage<Plan> check(
            Plan done, List<Vms.Vm> services, Function<Vms.Vm, CompletionStage<Optional<String>>> problem) {
        AsyncPermits permits = new AsyncPermits(MAX_OPEN_REQUESTS);
        List<CompletableFuture<Optional<String>>> all = services.stream()
                .map(vm -> permits.run(() -> Hosts.later(Duration.ZERO, () -> problem.apply(vm)
                                .thenCompose(why -> why.isEmpty()
                                        ? CompletableFuture.completedStage(why)
                                        : LastOutput.of(hostClient.get(), hostOf(vm), vm.name())
                                                .thenApply(
                                                        output -> Optional.of(vm.name() + ": " + why.get() + output)))))
                        .toCompletableFuture())
                .toList();
        return CompletableFuture.allOf(all.toArray(CompletableFuture[]::new)).thenApply(finished -> {
            List<String> failures =
                    all.stream().flatMap(each -> each.join().stream()).toList();
            if (!failures.isEmpty()) {
                throw new ClusterException(
                        ErrorCode.REFUSED,
                        failures.stream().limit(MAX_REPORTED).collect(Collectors.joining("\n"))
                                + "\nthe changes were applied, but " + failures.size() + " of " + services.size()
                                + " VMs do not run as they should: fix the cause, and deploy again");
            }
            return done;
        });
    }

    private static long nowMs() {
        return TimeUnit.NANOSECONDS.toMillis(System.nanoTime());
    }
}
