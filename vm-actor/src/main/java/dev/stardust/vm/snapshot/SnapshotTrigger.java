package dev.stardust.vm.snapshot;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.retry.Retry;
import dev.stardust.cluster.retry.RetryPolicy;
import dev.stardust.hypervisor.machine.MachineStatus.Phase;
import dev.stardust.vm.worker.client.RemoteMachine;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.Executor;

/**
 * Waits until a guest is ready for its snapshot: until it prints a given line, or until its hooks report it as ready.
 */
final class SnapshotTrigger {
    private static final Duration WAIT = Duration.ofMinutes(2);

    private final SnapshotHost host;
    private final Executor blocking;

    SnapshotTrigger(SnapshotHost host, Executor blocking) {
        this.host = host;
        this.blocking = blocking;
    }

    CompletionStage<Void> await(String vm, RemoteMachine machine, PauseHooks hooks) {
        return hooks.line() == null
                ? hooks.ready().thenApply(now -> null)
                : awaitLine(
                        vm,
                        machine,
                        hooks.line(),
                        hooks.ready().toCompletableFuture(),
                        RetryPolicy.POLL.within(WAIT).start());
    }

    private CompletionStage<Void> awaitLine(
            String vm, RemoteMachine machine, String line, CompletableFuture<?> ready, Retry retry) {
        return machine.status()
                .thenApplyAsync(
                        status -> {
                            if (status.phase() == Phase.ENDED || status.phase() == Phase.FAILED) {
                                throw new ClusterException(
                                        ErrorCode.REFUSED,
                                        "VM " + vm + " exited before it could be saved (" + status.reason()
                                                + "). Give it a command that keeps running");
                            }
                            boolean isReady = ready.isDone() && !ready.isCompletedExceptionally();

                            return isReady || printed(vm, line);
                        },
                        blocking)
                .thenCompose(seen -> seen
                        ? CompletableFuture.completedFuture(null)
                        : retry.later(() -> awaitLine(vm, machine, line, ready, retry), () -> {
                            throw new ClusterException(
                                    ErrorCode.TIMEOUT,
                                    "VM " + vm + " did not print the line '" + line + "' within " + WAIT.toSeconds()
                                            + " s. Check 'stardust logs " + vm
                                            + "', or wait for a different line with --save-when");
                        }));
    }

    private boolean printed(String vm, String wanted) {
        try {
            Path log = host.serialLog(vm);
            return Files.exists(log)
                    && new String(Files.readAllBytes(log), StandardCharsets.ISO_8859_1)
                            .lines()
                            .anyMatch(wanted::equals);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }
}
