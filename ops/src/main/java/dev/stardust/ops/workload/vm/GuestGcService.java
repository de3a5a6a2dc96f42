package dev.stardust.ops.workload.vm;

import dev.stardust.ops.host.VmClient;
import dev.stardust.ops.resource.GuestGc;
import dev.stardust.vm.host.GcRequest;
import dev.stardust.vm.spec.GcPolicy;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.ContainerRules;
import dev.stardust.vm.state.GcStats;
import dev.stardust.vm.state.StateCache;
import java.time.Duration;
import java.util.Objects;
import java.util.concurrent.CompletionStage;
import java.util.function.Supplier;

/** Collects garbage in guests, and reports the statistics of past collections. */
public record GuestGcService(Supplier<StateCache> stateCache, Supplier<VmClient> vmClient) {
    /** The time for the host to measure and record a collection that has used its whole timeout. */
    private static final Duration RESPONSE_MARGIN = Duration.ofSeconds(10);

    /** A null {@code trigger} only prepares the guest. A null {@code requestedS} selects the timeout of the VM. */
    public CompletionStage<GcRequest.Response> askHost(String vm, String trigger, Integer requestedS) {
        VmClient vmClient = this.vmClient.get();
        return stateCache
                .get()
                .shown()
                .thenCompose(state -> {
                    requireCollectable(state, vm);
                    int timeoutS = Objects.requireNonNullElse(
                            requestedS, policy(state, vm).timeoutS());
                    return vmClient.<GcRequest.Response>ask(
                            vm,
                            RESPONSE_MARGIN.plusSeconds(timeoutS),
                            "collecting garbage in VM " + vm,
                            replyTo -> new GcRequest(vm, trigger, timeoutS, replyTo));
                })
                .thenApply(response -> {
                    response.reply().orThrow();
                    return response;
                });
    }

    static void requireCollectable(ClusterState state, String vm) {
        state.placed(vm);
        ContainerRules.requireVm(
                state.vms().get(vm).spec(),
                "collect garbage in",
                "The memory that its programs free returns to the host at once. To trigger a program's own collector, use 'stardust exec "
                        + vm + " COMMAND'");
    }

    private static GcPolicy policy(ClusterState state, String vm) {
        state.placed(vm);
        return state.vms().get(vm).ruled().gcPolicy();
    }

    public CompletionStage<GuestGc.Statistics> statistics(String vm) {
        return stateCache.get().shown().thenApply(state -> statistics(state, vm));
    }

    private static GuestGc.Statistics statistics(ClusterState state, String vm) {
        GcPolicy policy = policy(state, vm);
        GcStats stats = GcStats.of(state, vm);
        return new GuestGc.Statistics(
                new GuestGc.Policy(policy.idleS(), policy.before(), policy.timeoutS()),
                stats.collections(),
                stats.incomplete(),
                stats.reclaimedBytes(),
                stats.totalMs(),
                stats.last() == null ? null : summary(stats.last()));
    }

    public static GuestGc.Summary summary(GcStats.Run run) {
        return new GuestGc.Summary(
                run.started(),
                run.trigger(),
                run.beforeBytes(),
                run.afterBytes(),
                run.reclaimedBytes(),
                run.tookMs(),
                run.problem());
    }
}
