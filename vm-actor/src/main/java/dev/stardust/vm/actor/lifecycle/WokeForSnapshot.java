package dev.stardust.vm.actor.lifecycle;

import dev.stardust.vm.actor.HostActor;

/** Reports to the host's actor that a snapshot has woken a VM. */
public record WokeForSnapshot(String vm) implements HostActor.Command {}
