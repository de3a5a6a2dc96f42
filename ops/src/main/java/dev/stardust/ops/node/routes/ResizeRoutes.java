package dev.stardust.ops.node.routes;

import dev.stardust.ops.api.Routes;
import dev.stardust.ops.resource.Resizes;
import dev.stardust.ops.workload.vm.VmResizer;

/** Handles the API requests that resize a VM or change its devices. */
record ResizeRoutes(VmResizer resizer) {
    void addTo(Routes routes) {
        routes.on(Resizes.UPDATE, call -> resizer.update(call.word("vm"), call.body()))
                .on(Resizes.ADD_DEVICE, call -> resizer.add(call.word("vm"), call.body(), call.caller()))
                .on(Resizes.REMOVE_DEVICE, call -> resizer.remove(call.word("vm"), call.body()))
                .on(Resizes.ATTACHMENTS, call -> resizer.devices(call.word("vm")));
    }
}
