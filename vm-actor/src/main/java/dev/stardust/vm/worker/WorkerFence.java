package dev.stardust.vm.worker;

import dev.stardust.hypervisor.libc.DeadManTimer;
import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Stream;

/** When the workers that end with their host's lease are killed. Of the thread of {@link Workers}. */
final class WorkerFence {
    /** Of a node that has not said yet. */
    private static final long UNKNOWN = -1;

    private static final String ENDED =
            "it was ended since its host had lost touch with the cluster, which may start it elsewhere";

    private long atNs = UNKNOWN;

    /** What each was told last, by its id. */
    private final Map<String, Long> told = new HashMap<>();

    /** Completes when all these have heard it. */
    CompletableFuture<Void> move(long newAtNs, Stream<WorkerHandle> workers) {
        atNs = newAtNs;
        return CompletableFuture.allOf(workers.map(this::tell).toArray(CompletableFuture[]::new));
    }

    /** Completes when a worker that is to get a VM has heard it. */
    CompletableFuture<?> arm(WorkerHandle worker) {
        if (atNs == UNKNOWN || hasPassed(atNs)) {
            throw new WorkerException(
                    WorkerException.Code.CONFLICT,
                    "its host has no lease of the cluster, so it may run elsewhere: see 'stardust cluster status'");
        }
        return tell(worker);
    }

    private CompletableFuture<?> tell(WorkerHandle worker) {
        told.merge(worker.id(), atNs, (before, now) -> hasPassed(before) ? before : now);
        return worker.request(Protocol.FENCE, new Protocol.Fence(atNs));
    }

    /** Why a worker has died: for that, unless its time had come. */
    String death(String worker, String reason) {
        Long last = told.remove(worker);
        return last != null && hasPassed(last) ? ENDED : reason;
    }

    private static boolean hasPassed(long ns) {
        return ns != DeadManTimer.NEVER && DeadManTimer.nowNs() >= ns;
    }
}
