package dev.stardust.ops.workload.vm;

import dev.stardust.cluster.membership.Hosts;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.ops.host.Liveness;
import dev.stardust.ops.host.VmClient;
import dev.stardust.ops.resource.Named;
import dev.stardust.ops.resource.Vms.Ballooned;
import dev.stardust.ops.resource.Vms.Details;
import dev.stardust.ops.resource.Vms.Device;
import dev.stardust.ops.resource.Vms.Vm;
import dev.stardust.scheduler.actor.SchedulerClient;
import dev.stardust.scheduler.deploy.VmWatch;
import dev.stardust.scheduler.rollout.Remove;
import dev.stardust.vm.host.DeviceReports;
import dev.stardust.vm.host.GuestRequest;
import dev.stardust.vm.host.HostActor;
import dev.stardust.vm.host.HostClient;
import dev.stardust.vm.host.StopCause;
import dev.stardust.vm.host.VmReply;
import dev.stardust.vm.host.VmState;
import dev.stardust.vm.host.VmView;
import dev.stardust.vm.host.lifecycle.ShutDownGuest;
import dev.stardust.vm.host.service.GracefulStop;
import dev.stardust.vm.state.ArrivalEntry;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.HostEntry;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.ReadOnlyCopy;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.StateCache;
import java.time.Duration;
import java.util.Collection;
import java.util.Locale;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Supplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Lists, inspects, starts, stops and removes VMs, by forwarding each request to the VM's host or to the scheduler. */
public record VmService(
        Supplier<StateCache> stateCache,
        Supplier<Liveness> liveness,
        Supplier<Hosts> actors,
        Supplier<HostClient> hostClient,
        Supplier<VmClient> vmClient,
        Supplier<SchedulerClient> leader) {
    private static final Logger LOG = LoggerFactory.getLogger(VmService.class);
    private static final Duration QUICK = Duration.ofSeconds(10);
    private static final Duration ACT_TIMEOUT = Duration.ofSeconds(60);

    /** A request must return before its client's timeout, so a slower boot continues unobserved. */
    private static final Duration BOOT_WAIT = Duration.ofSeconds(30);

    /** Returns a live host's report of its VMs, or null if it does not respond in time. */
    private static CompletionStage<Map<String, VmView>> queryHost(HostClient hostClient, String host) {
        return hostClient.look(host).exceptionally(failure -> null);
    }

    public CompletionStage<Vm[]> list() {
        return stateCache
                .get()
                .shown()
                .thenCompose(state -> list(state, state.vms().keySet()));
    }

    /** Describes existing VMs. Only their hosts are asked. */
    public CompletionStage<Vm[]> list(ClusterState state, Collection<String> vms) {
        return HostReports.ask(hostClient.get(), state, vms).thenApply(reports -> describe(reports, vms));
    }

    /** Describes VMs whose hosts have been asked. */
    public Vm[] describe(HostReports reports, Collection<String> vms) {
        Liveness liveness = this.liveness.get();
        return vms.stream()
                .map(vm -> VmViews.describe(liveness, reports.state(), vm, reports.ofHostOf(vm)))
                .toArray(Vm[]::new);
    }

    public CompletionStage<Details> get(String vm) {
        Liveness liveness = this.liveness.get();
        HostClient hostClient = this.hostClient.get();
        return stateCache.get().shown().thenCompose(state -> {
            String host = state.placed(vm).host();
            CompletionStage<Map<String, VmView>> told = state.living().contains(host)
                    ? queryHost(hostClient, host)
                    : CompletableFuture.completedFuture(null);
            return told.thenCombine(
                    NetworkService.countRefused(hostClient, state, vm),
                    (views, refused) -> VmViews.details(liveness, state, vm, views, refused));
        });
    }

    public CompletionStage<Device[]> devices(String vm) {
        return vmClient.get()
                .<DeviceReports>ask(
                        vm,
                        QUICK,
                        "reading the device state of " + vm,
                        replyTo -> new GuestRequest.GetDevices(vm, replyTo))
                .thenApply(reports -> {
                    if (!reports.error().isEmpty()) {
                        throw new ClusterException(ErrorCode.REFUSED, reports.error());
                    }
                    return reports.devices().stream().map(VmViews::device).toArray(Device[]::new);
                });
    }

    public CompletionStage<Ballooned> setBalloon(String vm, long targetMib) {
        return vmClient.get()
                .<VmReply>ask(
                        vm,
                        QUICK,
                        "setting the balloon of " + vm,
                        replyTo -> new HostActor.SetBalloon(vm, targetMib, replyTo))
                .thenApply(reply -> {
                    reply.orThrow();
                    return new Ballooned(vm, targetMib);
                });
    }

    /** Starts a VM, and fails if it crashes at once. */
    public CompletionStage<Named> start(String vm) {
        return requestStart(vm, HostActor.Verb.START)
                .thenCompose(started -> watch().requireNoCrash(vm, BOOT_WAIT, "the start was accepted")
                        .thenApply(up -> started));
    }

    /** Starts a VM, but not its main command. Sessions and {@link #release} wait for the guest, so this request does not. */
    public CompletionStage<Named> startHeld(String vm) {
        stateCache.get().now().requireLevel(HostEntry.HELD_START_LEVEL);
        return requestStart(vm, HostActor.Verb.START_HELD);
    }

    /** Starts a held command, and fails if it cannot be started. */
    public CompletionStage<Named> release(String vm) {
        stateCache.get().now().requireLevel(HostEntry.HELD_START_LEVEL);
        return act(vm, HostActor.Verb.RELEASE, null, null);
    }

    /** Returns the check for VMs that a request has restarted. */
    public VmWatch watch() {
        return new VmWatch(stateCache.get(), hostClient.get());
    }

    private CompletionStage<Named> requestStart(String vm, HostActor.Verb verb) {
        return stateCache.get().shown().thenCompose(state -> {
            state.requireNotRelocating(vm);
            state.find(Kind.VMS, vm)
                    .ifPresent(entry -> ReadOnlyCopy.requireMountable(
                            state, entry.spec(), state.placed(vm).host()));
            return actAndKeepAwake(state, vm, verb, null);
        });
    }

    /** Pauses or unpauses the VM, puts it to sleep or wakes it. */
    public CompletionStage<Named> changeSuspension(String vm, HostActor.Verb verb, String caller) {
        return stateCache.get().shown().thenCompose(state -> {
            StopCause cause = StopCause.requestedBy(caller);
            return verb == HostActor.Verb.WAKE ? actAndKeepAwake(state, vm, verb, cause) : act(vm, verb, null, cause);
        });
    }

    /** Records the wake before and after the request, because a migration that begins meanwhile resets the record. */
    private CompletionStage<Named> actAndKeepAwake(
            ClusterState before, String vm, HostActor.Verb verb, StopCause cause) {
        return keepAwake(before, vm)
                .thenCompose(recorded -> act(vm, verb, null, cause))
                .thenCompose(awake -> stateCache.get().shown())
                .thenCompose(after -> keepAwake(after, vm))
                .thenApply(recorded -> new Named(vm));
    }

    /** A migration puts a sleeping VM back to sleep, shortly after its end. A VM must also wake without a quorum. */
    private CompletionStage<Void> keepAwake(ClusterState state, String vm) {
        StateCache stateCache = this.stateCache.get();
        if (state.find(Kind.ARRIVALS, vm).isEmpty() || ArrivalEntry.wasWoken(state, vm)) {
            return CompletableFuture.completedStage(null);
        }
        return stateCache
                .confirmed()
                .<Void>thenCompose(quorum -> quorum.isEmpty()
                        ? CompletableFuture.completedStage(null)
                        : stateCache.change("waking VM " + vm, now -> ArrivalEntry.recordWake(now, vm)))
                .exceptionally(failure -> {
                    LOG.warn(
                            "cannot record that VM {} must stay awake after a migration: {}", vm, Causes.text(failure));
                    return null;
                });
    }

    /** Cancels a migration of the VM first. A null {@code patienceS} selects the default grace period. */
    public CompletionStage<Named> stopVm(String vm, HostActor.Verb verb, Integer patienceS, String caller) {
        return MigrationCanceller.settle(stateCache.get(), actors.get(), hostClient.get(), vm)
                .thenCompose(settled -> act(vm, verb, patienceS, StopCause.requestedBy(caller)));
    }

    /** Stops a VM as {@code stardust stop} does. A null {@code timeS} selects the VM's own grace period. */
    public CompletionStage<Named> stopGracefully(String vm, Integer timeS, String caller) {
        Supplier<CompletionStage<Named>> attempt =
                () -> MigrationCanceller.settle(stateCache.get(), actors.get(), hostClient.get(), vm)
                        .thenCompose(settled -> stateCache.get().shown())
                        .thenCompose(state -> stopGracefully(state, vm, timeS, StopCause.requestedBy(caller)));
        // A migration may have begun just after the cancellation.
        return attempt.get()
                .exceptionallyCompose(
                        failure -> Causes.of(failure) instanceof ClusterException e && e.code() == ErrorCode.CONFLICT
                                ? attempt.get()
                                : CompletableFuture.failedStage(failure));
    }

    /** Stops at once if there is no guest to wait for, which also cancels a start or a snapshot without delay. */
    private CompletionStage<Named> stopGracefully(ClusterState state, String vm, Integer timeS, StopCause cause) {
        String host = state.requireAlive(vm);
        ResolvedSpec spec = state.vms().get(vm).spec();
        return hostClient.get().find(host, vm).thenCompose(view -> {
            boolean hasGuest = (timeS != null || ShutDownGuest.isSupported(spec))
                    && view.filter(seen -> seen.in(VmState.STARTING) || seen.rests())
                            .isEmpty();
            if (!hasGuest || GracefulStop.gracePeriod(spec, timeS).isZero()) {
                return act(vm, HostActor.Verb.STOP, null, cause);
            }
            return new GracefulStop(hostClient.get(), state, vm, timeS, cause)
                    .send()
                    .thenApply(reply -> {
                        reply.orThrow();
                        return new Named(vm);
                    });
        });
    }

    /** Stops a VM after its command and its guest have had their time to exit. */
    public CompletionStage<Named> shutDown(String vm, String caller) {
        return stopVm(vm, HostActor.Verb.END, null, caller);
    }

    private CompletionStage<Named> act(String vm, HostActor.Verb verb, Integer patienceS, StopCause cause) {
        Duration timeout = ACT_TIMEOUT.plusSeconds(
                verb != HostActor.Verb.END
                        ? 0
                        : stateCache
                                .get()
                                .now()
                                .find(Kind.VMS, vm)
                                .map(entry -> entry.spec().patienceS())
                                .orElse(0));
        String what = "sending '" + verb.name().toLowerCase(Locale.ROOT).replace('_', ' ') + "' to VM " + vm;
        return vmClient.get()
                .<VmReply>askLong(
                        vm,
                        timeout,
                        what,
                        replyTo -> new HostActor.LifecycleRequest(vm, verb, patienceS, cause, replyTo))
                .thenApply(reply -> {
                    reply.orThrow();
                    return new Named(vm);
                });
    }

    /** Shuts the VM down, then boots it from its disks. The caller checks the outcome with {@link #watch}. */
    public CompletionStage<Named> reboot(String vm) {
        return act(vm, HostActor.Verb.END, null, StopCause.RECONFIGURATION)
                .thenCompose(stopped -> requestStart(vm, HostActor.Verb.START));
    }

    public CompletionStage<Named> remove(String vm, boolean force) {
        return remove(vm, force, null);
    }

    /** See {@link Remove#owner}. */
    public CompletionStage<Named> remove(String vm, boolean force, String owner) {
        SchedulerClient leader = this.leader.get();
        CompletionStage<Void> settled = force
                ? MigrationCanceller.settle(stateCache.get(), actors.get(), hostClient.get(), vm)
                : CompletableFuture.completedStage(null);
        return settled.thenCompose(
                        done -> leader.decide("removing " + vm, replyTo -> new Remove(vm, force, replyTo, owner)))
                .thenApply(done -> new Named(vm));
    }
}
