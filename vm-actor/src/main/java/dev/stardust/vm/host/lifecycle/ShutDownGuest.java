package dev.stardust.vm.host.lifecycle;

import dev.stardust.vm.guest.GuestAgents;
import dev.stardust.vm.host.HostActor;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.worker.client.RemoteMachine;
import java.io.IOException;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import org.apache.pekko.actor.typed.ActorRef;

/**
 * Requests a graceful shutdown of a guest.
 *
 * @param machine null if the VM has none
 * @param timeS the grace period in seconds, or null for the VM's own setting
 */
public record ShutDownGuest(
        String vm, int life, ResolvedSpec spec, RemoteMachine machine, Integer timeS, ActorRef<VmCommand> actor)
        implements HostActor.Command {
    /** Whether a guest boots without the guest agent. The built-in test guest ignores its power button. */
    static boolean usesPowerButton(ResolvedSpec spec) {
        return spec.linux() == null
                && (spec.boot().kernel() != null || spec.extras().cd() != null);
    }

    /** Whether a guest is expected to react to a request to shut down. */
    public static boolean isSupported(ResolvedSpec spec) {
        return spec.linux() != null || usesPowerButton(spec);
    }

    /**
     * Asks the guest agent, and presses the power button if no agent responds. Fails if neither is worth waiting for. A
     * caller that chooses a grace period is willing to wait for any guest's power button.
     */
    public CompletionStage<Void> send(GuestAgents agents) {
        return ask(agents, vm, timeS, timeS != null || usesPowerButton(spec) ? machine : null);
    }

    /** @param fallback the machine whose power button is pressed if no agent responds, or null */
    static CompletionStage<Void> ask(GuestAgents agents, String vm, Integer timeS, RemoteMachine fallback) {
        // A request to a booting guest's agent could become part of its cached boot.
        CompletionStage<Void> asked = agents.isBooting(vm)
                .thenCompose(booting -> booting
                        ? CompletableFuture.failedStage(new IOException("no guest agent responds in VM " + vm))
                        : agents.shutDown(vm, timeS));
        return fallback == null ? asked : asked.exceptionallyCompose(noAgent -> fallback.pressPowerButton());
    }
}
