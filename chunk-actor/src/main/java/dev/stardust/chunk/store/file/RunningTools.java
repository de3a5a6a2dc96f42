package dev.stardust.chunk.store.file;

import dev.stardust.hypervisor.sandbox.ToolSandbox;
import java.io.IOException;
import java.io.InterruptedIOException;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;

/** Tracks which thread started which {@link Tool} process, so that a shutdown hook can stop the processes. */
final class RunningTools {
    /** mmdebstrap needs time to unmount and remove its own temporary directory. */
    private static final long GRACE_S = 20;

    private static final Map<Process, Thread> OWNERS = new HashMap<>();
    private static final Map<Thread, CompletableFuture<Void>> CANCELLED = new HashMap<>();

    private RunningTools() {}

    /** @param sandbox null for a program that reads only trusted data */
    static synchronized Process start(ProcessContext context, ProcessBuilder builder, ToolSandbox sandbox)
            throws IOException {
        requireNotCancelled();
        OWNERS.keySet().removeIf(process -> !process.isAlive());
        Process process = context.start(builder, sandbox);
        OWNERS.put(process, Thread.currentThread());
        return process;
    }

    /** Fails if this thread's tools have been cancelled. */
    static synchronized void requireNotCancelled() throws InterruptedIOException {
        if (CANCELLED.containsKey(Thread.currentThread())) {
            throw new InterruptedIOException("interrupted");
        }
    }

    /** Stops a thread's tools and their descendants, and prevents new ones. The result completes when they have exited. */
    static synchronized CompletableFuture<Void> cancel(Thread owner) {
        return CANCELLED.computeIfAbsent(owner, RunningTools::terminate);
    }

    private static CompletableFuture<Void> terminate(Thread owner) {
        List<ProcessHandle> processes = OWNERS.keySet().stream()
                .filter(process -> owner.equals(OWNERS.get(process)) && process.isAlive())
                .flatMap(process -> Stream.concat(Stream.of(process.toHandle()), process.descendants()))
                .toList();
        processes.forEach(ProcessHandle::destroy);
        return CompletableFuture.allOf(
                        processes.stream().map(ProcessHandle::onExit).toArray(CompletableFuture[]::new))
                .completeOnTimeout(null, GRACE_S, TimeUnit.SECONDS)
                .thenRun(() -> processes.forEach(ProcessHandle::destroyForcibly));
    }
}
