package dev.stardust.vm.storage;

import dev.stardust.chunk.volume.DiskExtension;
import dev.stardust.chunk.volume.DiskLayers;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.vm.worker.client.RemoteMachine;
import dev.stardust.vm.worker.protocol.DiskOps;
import dev.stardust.vm.worker.protocol.WorkerException;
import java.io.IOException;
import java.util.concurrent.CompletionException;

/** Asks a worker to apply a staged {@link DiskExtension}. */
public final class LiveExtension {

    private LiveExtension() {}

    /** Blocks. */
    public static void apply(RemoteMachine machine, String serial, DiskLayers disk, long sizeBytes) throws IOException {
        try {
            machine.requestLong(DiskOps.EXTEND, new DiskOps.Extend(serial, sizeBytes))
                    .toCompletableFuture()
                    .join();
        } catch (CompletionException e) {
            WorkerException.Code code = Causes.of(e) instanceof WorkerException failure ? failure.code() : null;
            // Without a response, the worker may still commit the staged maps.
            if (code != WorkerException.Code.TIMEOUT && code != WorkerException.Code.LOST) {
                DiskExtension.settle(disk, sizeBytes);
            }

            throw new IOException(Causes.text(e), e);
        }
        DiskExtension.settle(disk, sizeBytes);
    }
}
