package dev.stardust.vm.host.actor;

import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.vm.host.BarrierRequest;
import dev.stardust.vm.host.HostActor;
import dev.stardust.vm.host.VmReply;
import dev.stardust.vm.host.lifecycle.SnapshotBarrier;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;

/** The barriers at which this host's VMs wait. Thread-safe. */
final class SnapshotBarriers {
    private final Map<List<String>, SnapshotBarrier> open = new ConcurrentHashMap<>();

    /** Returns null for a snapshot of a single VM. */
    SnapshotBarrier open(HostActor.SaveBase request) {
        if (request.how().barrier() == null) {
            return null;
        }
        List<String> key = List.of(request.how().barrier(), request.vm());
        SnapshotBarrier barrier = new SnapshotBarrier(request.vm());
        open.put(key, barrier);
        barrier.ended().whenComplete((done, failure) -> open.remove(key, barrier));
        return barrier;
    }

    /** The first request may overtake the one that starts the snapshot. */
    void handle(BarrierRequest request) {
        SnapshotBarrier barrier = open.get(List.of(request.barrier(), request.vm()));
        if (barrier == null) {
            request.replyTo()
                    .tell(VmReply.failed(
                            request.vm(), ErrorCode.NOT_FOUND, "its snapshot is not in progress any more. Try again"));
        } else {
            barrier.handle(request.step()).thenAccept(request.replyTo()::tell);
        }
    }
}
