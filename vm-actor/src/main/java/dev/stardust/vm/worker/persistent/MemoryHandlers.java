package dev.stardust.vm.worker.persistent;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.vm.worker.protocol.WorkerCodec;
import dev.stardust.vm.worker.protocol.WorkerException;
import dev.stardust.vm.worker.save.MemoryOps;
import dev.stardust.vm.worker.save.MemoryOps.Open;
import dev.stardust.vm.worker.save.MemoryOps.Report;
import dev.stardust.vm.worker.save.MemoryOps.Value;
import dev.stardust.vm.worker.server.WorkerOp;
import java.io.IOException;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;

/** Executes the operations of {@link MemoryOps}. */
public final class MemoryHandlers {
    private interface Work {
        Report on(MemoryService memory, JsonNode args) throws IOException;
    }

    private MemoryHandlers() {}

    /** Returns the operations by name. */
    public static Map<String, WorkerOp> all() {
        return Map.of(
                MemoryOps.OPEN,
                        (args, vm, events) ->
                                run(() -> MemoryService.open(vm, events, WorkerCodec.fromTree(args, Open.class))),
                MemoryOps.STATUS, op((memory, args) -> memory.report()),
                MemoryOps.SAVE, op((memory, args) -> memory.save()),
                MemoryOps.FINISH, op((memory, args) -> memory.finish()),
                MemoryOps.BALLOON,
                        op((memory, args) -> memory.setBalloon(
                                WorkerCodec.fromTree(args, Value.class).value())),
                MemoryOps.CONFIRM,
                        op((memory, args) -> memory.confirm(
                                WorkerCodec.fromTree(args, Value.class).value())));
    }

    private static WorkerOp op(Work work) {
        return (args, vm, events) -> run(() -> work.on(MemoryService.of(vm), args));
    }

    private static CompletionStage<JsonNode> run(Callable<Report> work) {
        return CompletableFuture.supplyAsync(() -> {
            try {
                return WorkerCodec.toTree(work.call());
            } catch (Exception e) {
                throw new WorkerException(WorkerException.Code.MACHINE, Causes.text(e), e);
            }
        });
    }
}
