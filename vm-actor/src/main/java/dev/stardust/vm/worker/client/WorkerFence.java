package dev.stardust.vm.worker.client;

import dev.stardust.hypervisor.libc.DeadManTimer;
import dev.stardust.vm.worker.protocol.Protocol;
import dev.stardust.vm.worker.protocol.WorkerException;
import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Stream;

/**
 * Sends the host's lease deadline to fenced workers, which the kernel kills at that time so that their VMs can fail
 * over safely. Used only on the {@link Workers} thread.
 */
final class WorkerFence {
    /** The deadline before the node has set one. */
    private static final long UNKNOWN = -1;

    private static final String ENDED =
            "it was killed because its host lost contact with the cluster, which may restart it on" + " another host";

    private long atNs = UNKNOWN;

    /** The deadline last sent to each worker, by worker id. */
    private final Map<String, Long> sentDeadlines = new HashMap<>();

    /** Sets a new deadline. Completes when all of these workers have acknowledged it. */
    CompletableFuture<Void> move(long newAtNs, Stream<WorkerHandle> workers) {
        atNs = newAtNs;
        return CompletableFuture.allOf(workers.map(this::sendDeadline).toArray(CompletableFuture[]::new));
    }

    /** Sends the deadline to a worker that is about to get a VM. Completes when the worker has acknowledged it. */
    CompletableFuture<?> arm(WorkerHandle worker) {
        if (atNs == UNKNOWN || hasPassed(atNs)) {
            throw new WorkerException(
                    WorkerException.Code.CONFLICT,
                    "its host has no valid cluster lease, so the VM may already run on another host: check"
                            + " 'stardust cluster status'");
        }
        return sendDeadline(worker);
    }

    private CompletableFuture<?> sendDeadline(WorkerHandle worker) {
        sentDeadlines.merge(worker.id(), atNs, (before, now) -> hasPassed(before) ? before : now);
        return worker.request(Protocol.FENCE, new Protocol.Fence(atNs));
    }

    /** Returns why a worker died: the fence if its deadline has passed, otherwise {@code reason}. */
    String deathReason(String worker, String reason) {
        Long last = sentDeadlines.remove(worker);
        return last != null && hasPassed(last) ? ENDED : reason;
    }

    private static boolean hasPassed(long ns) {
        return ns != DeadManTimer.NEVER && DeadManTimer.nowNs() >= ns;
    }
}
