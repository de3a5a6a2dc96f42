package dev.stardust.vm.host.lifecycle;

import dev.stardust.vm.host.HostActor;

/** Reports to the host's actor that a snapshot has woken a VM. */
public record WokeForSnapshot(String vm) implements HostActor.Command {}
