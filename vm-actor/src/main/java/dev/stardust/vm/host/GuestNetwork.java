package dev.stardust.vm.host;

import dev.stardust.vm.guest.GuestAddresses;

/**
 * The addresses that a host has assigned to a guest. This type exists because the signature of {@code VmHost.network}
 * names it.
 */
public record GuestNetwork(GuestAddresses addresses) {
    public static final GuestNetwork NONE = new GuestNetwork(GuestAddresses.NONE);
}
