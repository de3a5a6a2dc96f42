package dev.stardust.ops.node.routes;

import dev.stardust.ops.api.Routes;
import dev.stardust.ops.resource.Networks;
import dev.stardust.ops.workload.vm.NetworkService;

/** Handles the API requests for cluster networks. */
record NetworkRoutes(NetworkService networks) {
    void addTo(Routes routes) {
        routes.on(Networks.LIST, call -> networks.list())
                .on(Networks.GET, call -> networks.get(call.word("network")))
                .on(Networks.REMOVE, call -> networks.remove(call.word("network")))
                .on(Networks.PROBE, call -> networks.probe());
    }
}
