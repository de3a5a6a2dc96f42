package dev.stardust.vm.state;

import dev.stardust.vm.spec.network.Subnet;

/**
 * A VM's address on the cluster network, under the cluster state key {@code addresses/VM}.
 *
 * @param id the VM's id, so that a later VM of the same name does not inherit the address
 */
public record AddressEntry(String address, String id) {
    public AddressEntry {
        Subnet.parseAddress(address);
    }
}
