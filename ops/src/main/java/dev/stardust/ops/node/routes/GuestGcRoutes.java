package dev.stardust.ops.node.routes;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.ops.api.Routes;
import dev.stardust.ops.resource.GuestGc;
import dev.stardust.ops.workload.vm.GuestGcService;
import dev.stardust.vm.host.GcRequest;
import dev.stardust.vm.spec.GcPolicy;
import java.util.List;

/** Handles the API requests for garbage collection in guests. */
record GuestGcRoutes(GuestGcService collector) {
    void addTo(Routes routes) {
        routes.on(GuestGc.INIT, call -> collector
                        .askHost(call.word("vm"), null, timeoutS(call.body()))
                        .thenApply(response -> runtimes(response).toArray(GuestGc.ManagedRuntime[]::new)))
                .on(GuestGc.COLLECT, call -> collector
                        .askHost(call.word("vm"), "manual", timeoutS(call.body()))
                        .thenApply(response ->
                                new GuestGc.Result(GuestGcService.summary(response.run()), runtimes(response))))
                .on(GuestGc.STATS, call -> collector.statistics(call.word("vm")));
    }

    private static Integer timeoutS(GuestGc.Options options) {
        Integer requestedS = options.timeoutS();
        if (requestedS != null && (requestedS < 1 || requestedS > GcPolicy.MAX_TIMEOUT_S)) {
            throw new ClusterException(
                    ErrorCode.USAGE,
                    "the timeout must be from 1 to " + GcPolicy.MAX_TIMEOUT_S + " s, not " + requestedS);
        }
        return requestedS;
    }

    private static List<GuestGc.ManagedRuntime> runtimes(GcRequest.Response response) {
        return response.report().collectors().stream()
                .map(each -> new GuestGc.ManagedRuntime(
                        each.kind(), each.name(), each.status(), each.tookMs(), each.detail()))
                .toList();
    }
}
