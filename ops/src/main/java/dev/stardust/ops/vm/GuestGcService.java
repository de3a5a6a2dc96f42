package dev.stardust.ops.vm;

import dev.stardust.ops.host.VmClient;
import dev.stardust.ops.resource.GuestGc;
import dev.stardust.vm.actor.GcRequest;
import dev.stardust.vm.catalog.Catalog;
import dev.stardust.vm.catalog.ContainerRules;
import dev.stardust.vm.catalog.GcStats;
import dev.stardust.vm.catalog.Picture;
import dev.stardust.vm.spec.GcPolicy;
import java.time.Duration;
import java.util.Objects;
import java.util.concurrent.CompletionStage;
import java.util.function.Supplier;

/** Collects garbage in guests, and reports the statistics of past collections. */
public record GuestGcService(Supplier<Catalog> catalog, Supplier<VmClient> vmClient) {
    /** The time for the host to measure and record a collection that has used its whole timeout. */
    private static final Duration RESPONSE_MARGIN = Duration.ofSeconds(10);

    /** A null {@code trigger} only prepares the guest. A null {@code requestedS} selects the timeout of the VM. */
    public CompletionStage<GcRequest.Response> askHost(String vm, String trigger, Integer requestedS) {
        VmClient vmClient = this.vmClient.get();
        return catalog.get()
                .shown()
                .thenCompose(picture -> {
                    requireCollectable(picture, vm);
                    int timeoutS = Objects.requireNonNullElse(
                            requestedS, policy(picture, vm).timeoutS());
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

    static void requireCollectable(Picture picture, String vm) {
        picture.placed(vm);
        ContainerRules.requireVm(
                picture.vms().get(vm).spec(),
                "collect garbage in",
                "The memory that its programs free returns to the host at once. To trigger a program's own collector, use 'stardust exec "
                        + vm + " COMMAND'");
    }

    private static GcPolicy policy(Picture picture, String vm) {
        picture.placed(vm);
        return picture.vms().get(vm).ruled().gcPolicy();
    }

    public CompletionStage<GuestGc.Statistics> statistics(String vm) {
        return catalog.get().shown().thenApply(picture -> statistics(picture, vm));
    }

    private static GuestGc.Statistics statistics(Picture picture, String vm) {
        GcPolicy policy = policy(picture, vm);
        GcStats stats = GcStats.of(picture, vm);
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
