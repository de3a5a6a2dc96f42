package dev.stardust.vm.machine.dedup;

import dev.stardust.chunk.volume.DedupBatch;
import dev.stardust.chunk.volume.DiskDeduplication;
import dev.stardust.vm.worker.client.RemoteMachine;
import dev.stardust.vm.worker.protocol.DiskOps;
import dev.stardust.vm.worker.protocol.WorkerCodec;
import java.io.IOException;
import java.time.Duration;

/** The process that has a disk open for writing: a worker, or the node for a stopped VM. See {@link DiskDeduplication}. */
interface DiskOwner {
    DedupBatch select(long maxBytes) throws IOException;

    boolean commit(DedupBatch batch) throws IOException;

    record Node(DiskDeduplication disk) implements DiskOwner {
        @Override
        public DedupBatch select(long maxBytes) throws IOException {
            return disk.select(0, maxBytes);
        }

        @Override
        public boolean commit(DedupBatch batch) throws IOException {
            return disk.commit(batch.id());
        }
    }

    record Worker(RemoteMachine machine, String serial, long idleMs) implements DiskOwner {
        /** A batch has a bounded size, and garbage collection waits for it. The worker also flushes the disk. */
        private static final Duration TIMEOUT = Duration.ofMinutes(5);

        @Override
        public DedupBatch select(long maxBytes) {
            return ask(DiskOps.DEDUP_SELECT, new DiskOps.Select(serial, idleMs, maxBytes), DedupBatch.class);
        }

        @Override
        public boolean commit(DedupBatch batch) {
            return ask(DiskOps.DEDUP_COMMIT, new DiskOps.Commit(serial, batch.id()), DiskOps.Committed.class)
                    .active();
        }

        private <T> T ask(String operation, Object arguments, Class<T> response) {
            return WorkerCodec.fromTree(
                    machine.request(operation, arguments, TIMEOUT)
                            .toCompletableFuture()
                            .join(),
                    response);
        }
    }
}
