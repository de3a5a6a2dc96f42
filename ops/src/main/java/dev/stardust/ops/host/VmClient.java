package dev.stardust.ops.host;

import dev.stardust.vm.host.HostActor;
import dev.stardust.vm.host.HostClient;
import dev.stardust.vm.host.service.LongRequests;
import dev.stardust.vm.state.StateCache;
import dev.stardust.vm.storage.HostTasks.Subject;
import java.time.Duration;
import java.util.concurrent.CompletionStage;
import java.util.function.Function;
import org.apache.pekko.actor.typed.ActorRef;

/** Sends requests to the host that a VM is on. */
public record VmClient(StateCache stateCache, HostClient hostClient) {
    /** Fails if the VM does not exist or its host is unreachable. */
    public <R> CompletionStage<R> ask(
            String vm, Duration timeout, String what, Function<ActorRef<R>, HostActor.Command> message) {
        return stateCache.shown().thenCompose(state -> hostClient.ask(state.requireAlive(vm), timeout, what, message));
    }

    /** Like {@link #ask}, but the limit counts from the host's last progress with the VM. */
    public <R> CompletionStage<R> askLong(
            String vm, Duration limit, String what, Function<ActorRef<R>, HostActor.Command> message) {
        return stateCache.shown().thenCompose(state -> new LongRequests(
                        hostClient, state, state.requireAlive(vm), Subject.ofVm(vm))
                .ask(limit, what, message));
    }
}
