package dev.stardust.vm.worker.protocol;

import dev.stardust.chunk.store.file.SealedJson;
import dev.stardust.vm.platform.ProcessId;
import java.io.IOException;
import java.nio.file.Path;

/**
 * The file {@code worker.json}, which records the process that owns a worker directory.
 *
 * @param startTicks see {@link ProcessId}
 * @param protocol the worker's protocol version
 */
public record WorkerFile(String id, long pid, long startTicks, int protocol) {
    public static final String NAME = "worker.json";
    private static final String KIND = "worker";
    private static final int VERSION = 1;

    public void write(Path directory) throws IOException {
        SealedJson.write(directory.resolve(NAME), KIND, VERSION, this);
    }

    public static WorkerFile read(Path directory) throws IOException {
        return SealedJson.read(directory.resolve(NAME), KIND, VERSION, WorkerFile.class);
    }

    public ProcessId processId() {
        return new ProcessId(pid, startTicks);
    }
}
