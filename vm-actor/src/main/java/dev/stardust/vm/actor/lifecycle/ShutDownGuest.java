package dev.stardust.vm.actor.lifecycle;

import dev.stardust.vm.actor.HostActor;
import org.apache.pekko.actor.typed.ActorRef;

/**
 * Requests a graceful shutdown of a guest.
 *
 * <p>Internal: not part of the supported API.
 */
public record ShutDownGuest(String vm, int life, ActorRef<VmCommand> actor) implements HostActor.Command {}
