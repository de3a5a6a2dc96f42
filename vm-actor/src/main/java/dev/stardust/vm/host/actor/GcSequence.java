package dev.stardust.vm.host.actor;

import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.hypervisor.machine.DeviceReport;
import dev.stardust.vm.guest.GcReport;
import dev.stardust.vm.guest.GuestAgents;
import dev.stardust.vm.guest.GuestCollector;
import dev.stardust.vm.guest.agent.GuestAgent;
import dev.stardust.vm.host.GcRequest;
import dev.stardust.vm.host.HostActor;
import dev.stardust.vm.host.VmReply;
import dev.stardust.vm.host.service.PolicySource;
import dev.stardust.vm.state.GcStats;
import dev.stardust.vm.worker.client.RemoteMachine;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.TimeUnit;
import org.apache.pekko.actor.typed.ActorRef;

/** The steps of one garbage collection in a guest. They share one deadline, and a failure becomes a response. */
final class GcSequence {
    /** Without a majority of voters, the response does not wait longer than this for the statistics. */
    private static final long RECORD_TIMEOUT_MS = 2_000;

    private static final int MAX_PROBLEM_LENGTH = 300;

    private final ActorRef<HostActor.Command> host;
    private final GuestAgents agents;
    private final RemoteMachine machine;
    private final String vm;
    private final int timeoutS;
    private final Instant started = Instant.now().truncatedTo(ChronoUnit.MILLIS);
    private final long startNs = System.nanoTime();

    GcSequence(ActorRef<HostActor.Command> host, GuestAgents agents, RemoteMachine machine, int timeoutS) {
        this.host = host;
        this.agents = agents;
        this.machine = machine;
        this.vm = machine.name();
        this.timeoutS = timeoutS;
    }

    /** Adds the balloon, and lists the guest's JVMs and hooks. */
    CompletionStage<GcRequest.Response> init() {
        return runInGuest(false)
                .thenApply(report ->
                        new GcRequest.Response(report.complete() ? VmReply.done(vm) : timedOut(), null, report))
                .exceptionally(failure -> failed(vm, failure, null));
    }

    /** Collects the garbage, and records the result even if the collection fails. */
    CompletionStage<GcRequest.Response> collect(String trigger, PolicySource policies) {
        return hostBytes()
                .thenCompose(before -> runInGuest(true).thenCompose(report -> hostBytes()
                        .thenApply(after -> new GcRequest.Response(
                                VmReply.done(vm), run(trigger, before, after, report.problem()), report))))
                .exceptionally(failure -> failed(vm, failure, run(trigger, 0, 0, describe(failure))))
                .thenCompose(response -> policies.collected(vm, response.run())
                        .handle((recorded, failure) -> response)
                        .toCompletableFuture()
                        .completeOnTimeout(response, RECORD_TIMEOUT_MS, TimeUnit.MILLISECONDS));
    }

    static GcRequest.Response failed(String vm, Throwable failure, GcStats.Run run) {
        ErrorCode code = Causes.of(failure) instanceof ClusterException e ? e.code() : ErrorCode.REFUSED;
        return new GcRequest.Response(
                VmReply.failed(vm, code, "cannot collect garbage in VM " + vm + ": " + describe(failure)),
                run,
                GcReport.NONE);
    }

    /** The message may quote the guest. */
    private static String describe(Throwable failure) {
        String text = Causes.text(failure);
        return text.substring(0, Math.min(text.length(), MAX_PROBLEM_LENGTH)).replaceAll("\\p{C}", "?");
    }

    private CompletionStage<GcReport> runInGuest(boolean collect) {
        return agents.agent(vm, false, remainingMs()).thenCompose(agent -> attachBalloon(agent)
                .thenCompose(attached -> GuestCollector.run(agent, vm, collect, remainingMs())));
    }

    /** The ping keeps a guest that hangs from starting a hotplug change, which would outlast the deadline. */
    private CompletionStage<Void> attachBalloon(GuestAgent agent) {
        CompletableFuture<VmReply> reply = new CompletableFuture<>();
        agent.ping().whenComplete((pong, failure) -> {
            if (failure != null) {
                reply.completeExceptionally(failure);
            } else if (!reply.isDone()) {
                host.tell(new HostActor.AttachBalloon(vm, reply::complete));
            }
        });
        return reply.completeOnTimeout(timedOut(), remainingMs(), TimeUnit.MILLISECONDS)
                .thenAccept(VmReply::orThrow);
    }

    private VmReply timedOut() {
        return VmReply.failed(
                vm,
                ErrorCode.TIMEOUT,
                "the guest did not respond within " + timeoutS + " s. Try again with a longer timeout");
    }

    /** Measures the host memory that the guest's RAM uses. */
    private CompletionStage<Long> hostBytes() {
        return machine.devices().thenApply(devices -> devices.stream()
                .filter(device -> device.name().equals(DeviceReport.MEMORY))
                .mapToLong(device -> device.metrics().gauges().getOrDefault("guest.bytes", 0L))
                .sum());
    }

    private GcStats.Run run(String trigger, long beforeBytes, long afterBytes, String problem) {
        return new GcStats.Run(started.toString(), trigger, beforeBytes, afterBytes, elapsedMs(), problem);
    }

    private long elapsedMs() {
        return TimeUnit.NANOSECONDS.toMillis(System.nanoTime() - startNs);
    }

    private long remainingMs() {
        return Math.max(1, timeoutS * 1000L - elapsedMs());
    }
}
