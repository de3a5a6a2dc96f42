package dev.stardust.ops.node;

import dev.stardust.migration.worker.MigrationOps;
import dev.stardust.vm.worker.export.ExportOps;
import dev.stardust.vm.worker.export.MoveHandlers;
import dev.stardust.vm.worker.persistent.MemoryHandlers;
import dev.stardust.vm.worker.server.WorkerOp;
import dev.stardust.vm.worker.server.WorkerRuntime;
import java.io.IOException;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.Map;

/**
 * The entry point of a worker process, which runs VMs and does their part of migrations and snapshots. It loads neither
 * Pekko (actors) nor Ratis (Raft).
 */
public final class WorkerMain {
    private WorkerMain() {}

    /** Runs VMs until a node asks the worker to exit. The only argument is the worker's directory. */
    public static void main(String[] args) throws IOException, InterruptedException {
        WorkerRuntime.run(Path.of(args[0]), ops());
        ExportOps.finish();
        System.exit(0);
    }

    /** Returns the operations that other modules add to a worker. */
    static Map<String, WorkerOp> ops() {
        Map<String, WorkerOp> ops = new HashMap<>(MigrationOps.all());
        ops.putAll(ExportOps.vmExport());
        ops.putAll(ExportOps.diskLayers());
        ops.putAll(MoveHandlers.all());
        ops.putAll(MemoryHandlers.all());
        return ops;
    }
}
