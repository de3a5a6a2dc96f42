package dev.stardust.vm.actor.lifecycle;

import dev.stardust.vm.actor.HostActor;
import dev.stardust.vm.catalog.ResolvedSpec;
import dev.stardust.vm.worker.RemoteMachine;
import java.util.concurrent.CompletionStage;
import org.apache.pekko.actor.typed.ActorRef;

/**
 * Requests a graceful shutdown of a guest.
 *
 * @param machine null if the VM has none
 */
public record ShutDownGuest(String vm, int life, ResolvedSpec spec, RemoteMachine machine, ActorRef<VmCommand> actor)
        implements HostActor.Command {
    /** Whether a guest boots without the guest agent. The built-in test guest ignores its power button. */
    static boolean usesPowerButton(ResolvedSpec spec) {
        return spec.linux() == null
                && (spec.boot().kernel() != null || spec.extras().cd() != null);
    }

    /** Presses the power button of such a guest if a request to its agent fails. */
    public static CompletionStage<Void> orPowerButton(
            CompletionStage<Void> request, ResolvedSpec spec, RemoteMachine machine) {
        return machine != null && usesPowerButton(spec)
                ? request.exceptionallyCompose(noAgent -> machine.pressPowerButton())
                : request;
    }
}
