package dev.stardust.vm.machine;

import dev.stardust.vm.platform.DataLayout;
import dev.stardust.vm.worker.export.ExportOps;
import dev.stardust.vm.worker.export.MoveHandlers;
import dev.stardust.vm.worker.server.WorkerOp;
import dev.stardust.vm.worker.server.WorkerRuntime;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.function.Predicate;

/** A worker whose move operations misbehave once for each file {@code run/FAULT-OPERATION}, which it deletes. */
final class FaultyWorkerMain {
    private FaultyWorkerMain() {}

    public static void main(String[] args) throws Exception {
        Path worker = Path.of(args[0]);
        Path run = DataLayout.run(worker.getParent().getParent());
        Map<String, WorkerOp> ops = new HashMap<>(ExportOps.diskLayers());
        MoveHandlers.all()
                .forEach((name, op) -> ops.put(name, (body, vm, events) -> {
                    Predicate<String> injected =
                            fault -> run.resolve(fault + "-" + name).toFile().delete();
                    if (injected.test("skip")) {
                        return new CompletableFuture<>();
                    }
                    return op.handle(body, vm, events).thenCompose(reply -> {
                        if (injected.test("crash")) {
                            Runtime.getRuntime().halt(1);
                        }
                        if (injected.test("fail")) {
                            throw new IllegalStateException("injected");
                        }
                        return injected.test("hang")
                                ? new CompletableFuture<>()
                                : CompletableFuture.completedFuture(reply);
                    });
                }));
        WorkerRuntime.run(worker, ops);
        System.exit(0);
    }
}
