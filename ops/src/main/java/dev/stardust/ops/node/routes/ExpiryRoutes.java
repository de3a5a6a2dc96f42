package dev.stardust.ops.node.routes;

import dev.stardust.ops.api.Routes;
import dev.stardust.ops.resource.Snapshots;
import dev.stardust.ops.resource.Vms;
import dev.stardust.ops.workload.expiry.ExpiryService;

/** Handles the API requests that set the time to live of VMs and snapshots. */
record ExpiryRoutes(ExpiryService expiries) {
    void addTo(Routes routes) {
        routes.on(
                        Vms.TTL,
                        call -> expiries.setForVm(call.word("vm"), call.body().ttlS()))
                .on(
                        Snapshots.TTL,
                        call -> expiries.setForSnapshot(
                                call.word("snapshot"), call.body().ttlS()));
    }
}
