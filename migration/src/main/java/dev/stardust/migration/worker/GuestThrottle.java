package dev.stardust.migration.worker;

import dev.stardust.cluster.background.Background;
import dev.stardust.hypervisor.machine.Machine;
import dev.stardust.migration.core.Slowing;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Throttles a guest during a live migration by pausing and resuming it repeatedly, until it is closed. */
final class GuestThrottle implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(GuestThrottle.class);

    private final CountDownLatch closed = new CountDownLatch(1);
    private final CompletableFuture<Void> ended = new CompletableFuture<>();

    GuestThrottle(Machine machine, Slowing slowing) {
        Background.shared().run("send-slow", () -> brake(machine, slowing));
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
            LOG.info("stopped throttling {}: {}", machine.name(), e.getCause().getMessage());
        } finally {
            ended.complete(null);
        }
    }

    /** Stops throttling, and returns once the guest is running. */
    @Override
    public void close() {
        closed.countDown();
        ended.join();
    }
}
