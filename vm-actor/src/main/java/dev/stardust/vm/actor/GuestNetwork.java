package dev.stardust.vm.actor;

import dev.stardust.vm.guest.GuestAddresses;

/**
 * The addresses that a host has assigned to a guest. This type exists because the signature of {@link VmHost#network}
 * names it.
 */
public record GuestNetwork(GuestAddresses addresses) {
    static final GuestNetwork NONE = new GuestNetwork(GuestAddresses.NONE);
}
