package dev.stardust.vm.worker;

import static dev.stardust.vm.process.ProcessKind.BOTH;

import dev.stardust.chunk.file.SealedJson;
import dev.stardust.vm.process.RunsIn;
import java.io.IOException;
import java.nio.file.Path;

/**
 * The file {@code worker.json}, which records the process that owns a worker directory.
 *
 * @param startTicks see {@link ProcessId}
 * @param protocol the worker's protocol version
 */
@RunsIn(BOTH)
record WorkerFile(String id, long pid, long startTicks, int protocol) {
    static final String NAME = "worker.json";
    private static final String KIND = "worker";
    private static final int VERSION = 1;

    void write(Path folder) throws IOException {
        SealedJson.write(folder.resolve(NAME), KIND, VERSION, this);
    }

    static WorkerFile read(Path folder) throws IOException {
        return SealedJson.read(folder.resolve(NAME), KIND, VERSION, WorkerFile.class);
    }

    ProcessId processId() {
        return new ProcessId(pid, startTicks);
    }
}
