package dev.stardust.vm.host.actor;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.vm.guest.GuestAgents;
import dev.stardust.vm.host.GcRequest;
import dev.stardust.vm.host.HostActor;
import dev.stardust.vm.host.VmState;
import dev.stardust.vm.host.idle.IdleDetector;
import dev.stardust.vm.host.service.VmHost;
import dev.stardust.vm.spec.GcPolicy;
import dev.stardust.vm.worker.client.RemoteMachine;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import org.apache.pekko.actor.typed.ActorRef;
import org.apache.pekko.actor.typed.javadsl.ActorContext;

/**
 * Starts the garbage collections of a host's guests, on request and when they are idle. Runs on the thread of {@link
 * HostActor}.
 */
final class GcRequestHandler {
    /** The trigger of the collections in idle guests. */
    static final String IDLE = "idle";

    private static final Duration IDLE_CHECK_INTERVAL = Duration.ofSeconds(5);

    /** Samples the CPU time of the guests that have an idle policy. */
    record CheckIdle() implements HostActor.Command {}

    private final ActorContext<HostActor.Command> context;
    private final VmHost host;
    private final GuestAgents agents;
    private final Map<String, HostedVm> vms;
    private final Function<String, Optional<RemoteMachine>> running;
    private final Map<String, CompletableFuture<GcRequest.Response>> collections = new HashMap<>();
    private final Map<String, IdleDetector> detectors = new HashMap<>();

    /** @param running finds the machine of a running VM */
    GcRequestHandler(
            ActorContext<HostActor.Command> context,
            VmHost host,
            GuestAgents agents,
            Map<String, HostedVm> vms,
            Function<String, Optional<RemoteMachine>> running) {
        this.context = context;
        this.host = host;
        this.agents = agents;
        this.vms = vms;
        this.running = running;
        scheduleIdleCheck();
    }

    void handle(GcRequest request) {
        String vm = request.vm();
        Optional<RemoteMachine> machine = running.apply(vm);
        if (machine.isEmpty()) {
            boolean stopped =
                    vms.containsKey(vm) && vms.get(vm).record().state().rests();
            String why = stopped
                    ? "it is not running. Run 'stardust start " + vm + "'"
                    : "it is starting, stopping or migrating. Try again shortly";
            request.replyTo().tell(GcSequence.failed(vm, new ClusterException(ErrorCode.CONFLICT, why), null));
            return;
        }
        GcSequence sequence = new GcSequence(context.getSelf(), agents, machine.get(), request.timeoutS());
        CompletionStage<GcRequest.Response> response =
                request.trigger() == null ? sequence.init() : collect(request, sequence);
        response.thenAccept(request.replyTo()::tell);
    }

    /** A request that arrives during a collection shares its result. */
    private CompletionStage<GcRequest.Response> collect(GcRequest request, GcSequence sequence) {
        collections.values().removeIf(CompletableFuture::isDone);
        Optional<IdleDetector> detector = Optional.ofNullable(detectors.get(request.vm()));
        return collections.computeIfAbsent(request.vm(), vm -> sequence.collect(request.trigger(), host.policies())
                .whenComplete((response, failure) -> detector.ifPresent(IdleDetector::collected))
                .toCompletableFuture());
    }

    void checkIdle() {
        scheduleIdleCheck();
        collections.values().removeIf(CompletableFuture::isDone);
        detectors.keySet().retainAll(vms.keySet());
        vms.forEach((vm, hosted) -> {
            GcPolicy policy = host.policies().rules(hosted.record()).gcPolicy();
            if (policy.idleS() == 0 || !hosted.view().in(VmState.RUNNING)) {
                detectors.remove(vm);
            } else if (!collections.containsKey(vm)) {
                sample(vm, policy);
            }
        });
    }

    private void sample(String vm, GcPolicy policy) {
        IdleDetector detector = detectors.computeIfAbsent(vm, name -> new IdleDetector());
        ActorRef<HostActor.Command> self = context.getSelf();
        GcRequest request =
                new GcRequest(vm, IDLE, policy.timeoutS(), context.getSystem().ignoreRef());
        agents.metrics(vm).thenAccept(metrics -> {
            long nowMs = TimeUnit.NANOSECONDS.toMillis(System.nanoTime());
            if (detector.isDue(nowMs, metrics.getOrDefault("cpu_busy_ms", 0L), policy.idleS() * 1000L)) {
                self.tell(request);
            }
        });
    }

    private void scheduleIdleCheck() {
        context.scheduleOnce(IDLE_CHECK_INTERVAL, context.getSelf(), new CheckIdle());
    }
}
