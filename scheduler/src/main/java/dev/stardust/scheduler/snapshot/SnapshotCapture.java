package dev.stardust.scheduler.snapshot;

import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.vm.host.BarrierRequest;
import dev.stardust.vm.host.BarrierRequest.Step;
import dev.stardust.vm.host.HostClient;
import dev.stardust.vm.host.VmReply;
import dev.stardust.vm.host.VmSaver;
import dev.stardust.vm.state.ClusterState;
import java.time.Duration;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;

/** Captures running VMs at one point in time: all are paused before any is captured and resumed. Blocks. */
final class SnapshotCapture {
    private static final Duration STEP_TIMEOUT = Duration.ofSeconds(8);
    private static final long POLL_MS = 20;

    private final ClusterState clusterState;
    private final HostClient hosts;
    private final String barrier;
    private final Map<String, CompletableFuture<VmSaver.Saved>> saves;

    /** @param saves the requests that wait at the barrier, by VM */
    SnapshotCapture(
            ClusterState clusterState,
            HostClient hosts,
            String barrier,
            Map<String, CompletableFuture<VmSaver.Saved>> saves) {
        this.clusterState = clusterState;
        this.hosts = hosts;
        this.barrier = barrier;
        this.saves = saves;
    }

    /** Returns how long the barrier kept the VMs paused, in milliseconds. */
    long run() {
        boolean passed = false;
        try {
            awaitReady();
            long startNs = System.nanoTime();
            require(Step.PAUSE);
            require(Step.CAPTURE);
            passed = true;
            return TimeUnit.NANOSECONDS.toMillis(System.nanoTime() - startNs);
        } finally {
            if (!passed) {
                saves.keySet().stream()
                        .map(vm -> send(vm, Step.CANCEL))
                        .toList()
                        .forEach(CompletableFuture::join);
            }
        }
    }

    private void awaitReady() {
        for (boolean ready = false; !ready; ) {
            Map<String, CompletableFuture<VmReply>> replies = sendAll(Step.AWAIT_READY);
            ready = true;
            for (String vm : saves.keySet()) {
                ready &= replies.get(vm).join().ok();
                if (saves.get(vm).isDone()) {
                    result(vm, saves.get(vm));
                    throw failure(vm, "its host did not wait for the other VMs");
                }
            }
            if (!ready) {
                LockSupport.parkNanos(TimeUnit.MILLISECONDS.toNanos(POLL_MS));
            }
        }
    }

    private void require(Step step) {
        sendAll(step).forEach((vm, reply) -> {
            if (!reply.join().ok()) {
                throw failure(vm, reply.join().message());
            }
        });
    }

    private Map<String, CompletableFuture<VmReply>> sendAll(Step step) {
        Map<String, CompletableFuture<VmReply>> replies = new TreeMap<>();
        saves.keySet().forEach(vm -> replies.put(vm, send(vm, step)));
        return replies;
    }

    private CompletableFuture<VmReply> send(String vm, Step step) {
        return hosts.tell(
                        clusterState.placed(vm).host(),
                        vm,
                        STEP_TIMEOUT,
                        replyTo -> new BarrierRequest(barrier, vm, step, replyTo))
                .toCompletableFuture();
    }

    static ClusterException failure(String vm, String why) {
        return new ClusterException(ErrorCode.REFUSED, "VM " + vm + ": " + why);
    }

    static <T> T result(String vm, CompletionStage<T> work) {
        try {
            return work.toCompletableFuture().join();
        } catch (CompletionException e) {
            throw failure(vm, Causes.text(e));
        }
    }
}
