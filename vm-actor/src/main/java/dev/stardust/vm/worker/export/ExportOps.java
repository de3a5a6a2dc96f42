package dev.stardust.vm.worker.export;

import dev.stardust.vm.worker.protocol.BaseExport;
import dev.stardust.vm.worker.protocol.DiskOps;
import dev.stardust.vm.worker.server.WorkerOp;
import java.util.Map;

/** Creates the worker operations that capture a VM's memory and disks. */
public final class ExportOps {
    private ExportOps() {}

    /** Returns the operations that {@link BaseExport} names, for one worker. */
    public static Map<String, WorkerOp> vmExport() {
        return VmExport.ops();
    }

    /** Waits for the copies that outlive their machines. Call it before the worker exits. */
    public static void finish() {
        BackgroundCopies.awaitAll();
    }

    /** Returns the operations that {@link DiskOps} names. */
    public static Map<String, WorkerOp> diskLayers() {
        return DiskLayerOps.ops();
    }
}
