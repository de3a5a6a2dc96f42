package dev.stardust.vm.worker.server;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.cluster.background.Background;
import dev.stardust.vm.worker.protocol.HotplugOps;
import dev.stardust.vm.worker.protocol.HotplugOps.Change;
import dev.stardust.vm.worker.protocol.WorkerCodec;
import dev.stardust.vm.worker.protocol.WorkerException;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;

/** Executes the operations of {@link HotplugOps}. */
final class HotplugHandlers {
    private HotplugHandlers() {}

    static Map<String, WorkerOp> all() {
        return Map.of(
                HotplugOps.CHANGE,
                        (args, vm, events) ->
                                run(vm, () -> vm.changer().apply(vm, WorkerCodec.fromTree(args, Change.class), events)),
                HotplugOps.STATUS, (args, vm, events) -> run(vm, () -> {}),
                HotplugOps.DISK_GREW,
                        (args, vm, events) -> run(vm, () -> vm.changer()
                                .machine()
                                .get()
                                .diskGrew(args.path("serial").asText())));
    }

    private static CompletionStage<JsonNode> run(HostedMachine vm, Runnable step) {
        if (vm.spec().layout() == null || vm.changer() == null) {
            throw new WorkerException(WorkerException.Code.CONFLICT, "VM " + vm.name() + " has no hotplug");
        }
        return CompletableFuture.supplyAsync(
                () -> {
                    synchronized (vm.changer()) {
                        step.run();
                        return WorkerCodec.toTree(vm.changer().status(vm));
                    }
                },
                Background.shared().executor("hotplug"));
    }
}
