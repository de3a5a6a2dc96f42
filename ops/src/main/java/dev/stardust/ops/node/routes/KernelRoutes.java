package dev.stardust.ops.node.routes;

import dev.stardust.ops.api.Routes;
import dev.stardust.ops.resource.Images;
import dev.stardust.ops.workload.image.KernelImporter;
import dev.stardust.ops.workload.image.KernelService;
import dev.stardust.ops.workload.vm.KernelChange;

/** Handles the API requests that list, import and remove kernels, and set the default kernel or a VM's kernel. */
record KernelRoutes(KernelService kernels, KernelImporter importer, KernelChange change) {
    void addTo(Routes routes) {
        routes.on(Images.KERNELS, call -> kernels.list())
                .on(Images.IMPORT_KERNEL, call -> importer.importKernel(call.body(), call.job()))
                .on(Images.SET_DEFAULT_KERNEL, call -> kernels.setDefault(call.word("kernel")))
                .on(
                        Images.SET_KERNEL,
                        call -> change.run(call.word("vm"), call.body().kernel()))
                .on(Images.REMOVE_KERNEL, call -> kernels.remove(call.word("kernel"), call.is("force")));
    }
}
