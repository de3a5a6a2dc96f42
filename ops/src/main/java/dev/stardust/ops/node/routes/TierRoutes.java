package dev.stardust.ops.node.routes;

import dev.stardust.ops.api.Routes;
import dev.stardust.ops.cluster.TierService;
import dev.stardust.ops.resource.Tiers;

/** Handles the API requests for storage tiers. */
record TierRoutes(TierService tiers) {
    void addTo(Routes routes) {
        routes.on(Tiers.STATUS, call -> tiers.status())
                .on(Tiers.OF_VM, call -> tiers.storage(call.word("vm")))
                .on(Tiers.PIN, call -> tiers.setPin(call.body().name(), true))
                .on(Tiers.UNPIN, call -> tiers.setPin(call.body().name(), false));
    }
}
