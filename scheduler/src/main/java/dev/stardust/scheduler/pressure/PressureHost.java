package dev.stardust.scheduler.pressure;

import dev.stardust.cluster.event.EventLog;
import dev.stardust.scheduler.actor.SchedulerClient;
import dev.stardust.vm.host.HostActor;
import dev.stardust.vm.host.HostClient;
import dev.stardust.vm.state.StateCache;
import dev.stardust.vm.worker.client.Workers;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Consumer;
import java.util.function.Function;

/**
 * The parts of a node that its {@link PressureMonitor} uses.
 *
 * @param actor delivers a message to this node's host actor
 */
public record PressureHost(
        String id,
        StateCache stateCache,
        HostClient hostClient,
        Consumer<HostActor.Command> actor,
        SchedulerClient leader,
        Workers workers,
        EventLog events,
        Caches caches) {
    /** The memory that the node holds only to be faster. */
    public interface Caches {
        /** Returns the size of the caches that the measurement of the VMs does not include. Does not block. */
        long bytes();

        CompletionStage<?> drop();
    }

    <T> CompletableFuture<T> ask(Function<Consumer<T>, HostActor.Command> request) {
        CompletableFuture<T> reply = new CompletableFuture<>();
        actor.accept(request.apply(reply::complete));
        return reply;
    }
}
