package dev.stardust.ops.host;

import dev.stardust.vm.actor.HostActor;
import dev.stardust.vm.actor.HostDesk;
import dev.stardust.vm.actor.LongRequests;
import dev.stardust.vm.catalog.Catalog;
import dev.stardust.vm.volume.HostTasks.Subject;
import java.time.Duration;
import java.util.concurrent.CompletionStage;
import java.util.function.Function;
import org.apache.pekko.actor.typed.ActorRef;

/** Sends requests to the host that a VM is on. */
public record VmClient(Catalog catalog, HostDesk hostDesk) {
    /** Fails if the VM does not exist or its host is unreachable. */
    public <R> CompletionStage<R> ask(
            String vm, Duration timeout, String what, Function<ActorRef<R>, HostActor.Command> message) {
        return catalog.shown().thenCompose(picture -> hostDesk.ask(picture.requireAlive(vm), timeout, what, message));
    }

    /** Like {@link #ask}, but the limit counts from the host's last progress with the VM. */
    public <R> CompletionStage<R> askLong(
            String vm, Duration limit, String what, Function<ActorRef<R>, HostActor.Command> message) {
        return catalog.shown()
                .thenCompose(picture -> new LongRequests(hostDesk, picture, picture.requireAlive(vm), Subject.ofVm(vm))
                        .ask(limit, what, message));
    }
}
