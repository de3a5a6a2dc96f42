package dev.stardust.vm.worker.server;

import dev.stardust.vm.worker.export.ExportOps;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.Map;

/** A worker process with the product's disk and export operations. */
public final class KvmWorkerMain {
    private KvmWorkerMain() {}

    public static void main(String[] args) throws Exception {
        Map<String, WorkerOp> extensions = new HashMap<>(FakeWorkerMain.EXTENSIONS);
        extensions.putAll(ExportOps.vmExport());
        extensions.putAll(ExportOps.diskLayers());
        WorkerRuntime.run(Path.of(args[0]), extensions);
        System.exit(0);
    }
}
