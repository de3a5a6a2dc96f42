package dev.stardust.ops.routes;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.ops.api.Routes;
import dev.stardust.ops.member.Member;
import dev.stardust.ops.resource.GuestGc;
import dev.stardust.vm.actor.GcRequest;
import dev.stardust.vm.catalog.GcStats;
import dev.stardust.vm.catalog.HostEntry;
import dev.stardust.vm.catalog.Picture;
import dev.stardust.vm.spec.GcPolicy;
import java.time.Duration;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.CompletionStage;
import java.util.function.Supplier;

/** Handles the API requests for garbage collection in guests. */
final class GuestGcRoutes {
    /** The time for the host to measure and record a collection that has used its whole timeout. */
    private static final Duration RESPONSE_MARGIN = Duration.ofSeconds(10);

    private final Supplier<Member> node;

    GuestGcRoutes(Supplier<Member> node) {
        this.node = node;
    }

    void addTo(Routes routes) {
        routes.on(GuestGc.INIT, call -> askHost(call.word("vm"), null, call.body())
                        .thenApply(response -> runtimes(response).toArray(GuestGc.ManagedRuntime[]::new)))
                .on(GuestGc.COLLECT, call -> askHost(call.word("vm"), "manual", call.body())
                        .thenApply(response -> new GuestGc.Result(summary(response.run()), runtimes(response))))
                .on(GuestGc.STATS, call -> node.get()
                        .catalog()
                        .shown()
                        .thenApply(picture -> statistics(picture, call.word("vm"))));
    }

    private CompletionStage<GcRequest.Response> askHost(String vm, String trigger, GuestGc.Options options) {
        Integer requestedS = options.timeoutS();
        if (requestedS != null && (requestedS < 1 || requestedS > GcPolicy.MAX_TIMEOUT_S)) {
            throw new ClusterException(
                    ErrorCode.USAGE,
                    "the timeout must be from 1 to " + GcPolicy.MAX_TIMEOUT_S + " s, not " + requestedS);
        }
        Member member = node.get();
        return member.catalog()
                .shown()
                .thenCompose(picture -> {
                    int timeoutS = Objects.requireNonNullElse(
                            requestedS, policy(picture, vm).timeoutS());
                    picture.requireLevel(HostEntry.HOTPLUG_LEVEL);
                    return member.<GcRequest.Response>askHostOf(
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

    private static GcPolicy policy(Picture picture, String vm) {
        picture.placed(vm);
        return picture.vms().get(vm).ruled().gcPolicy();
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

    private static GuestGc.Summary summary(GcStats.Run run) {
        return new GuestGc.Summary(
                run.started(),
                run.trigger(),
                run.beforeBytes(),
                run.afterBytes(),
                run.reclaimedBytes(),
                run.tookMs(),
                run.problem());
    }

    private static List<GuestGc.ManagedRuntime> runtimes(GcRequest.Response response) {
        return response.report().collectors().stream()
                .map(each -> new GuestGc.ManagedRuntime(
                        each.kind(), each.name(), each.status(), each.tookMs(), each.detail()))
                .toList();
    }
}
