package dev.stardust.migration.worker;

import dev.stardust.hypervisor.machine.Machine;
import dev.stardust.migration.core.Slowing;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Pauses a running guest again and again, until this is closed. */
final class GuestBrake implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(GuestBrake.class);

    private final CountDownLatch closed = new CountDownLatch(1);
    private final CompletableFuture<Void> ended = new CompletableFuture<>();

    GuestBrake(Machine machine, Slowing slowing) {
        SessionThreads.named("send-slow", () -> brake(machine, slowing)).start();
    }

    private void brake(Machine machine, Slowing slowing) {
        long holdUs = TimeUnit.MILLISECONDS.toMicros(slowing.holdMs());
        long runUs = holdUs * (100 - slowing.percent()) / slowing.percent();
        try {
            do {
                machine.pause().toCompletableFuture().join();
                try {
                    var unused = closed.await(holdUs, TimeUnit.MICROSECONDS);
                } finally {
                    machine.resume().toCompletableFuture().join();
                }
            } while (!closed.await(runUs, TimeUnit.MICROSECONDS));
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        } catch (CompletionException e) {
            LOG.info("{} is slowed no more: {}", machine.name(), e.getCause().getMessage());
        } finally {
            ended.complete(null);
        }
    }

    /** Returns when the guest runs. */
    @Override
    public void close() {
        closed.countDown();
        ended.join();
    }
}
