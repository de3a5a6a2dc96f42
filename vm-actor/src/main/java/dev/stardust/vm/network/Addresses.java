package dev.stardust.vm.network;

import dev.stardust.vm.spec.network.NetworkException;
import dev.stardust.vm.spec.network.Subnet;
import java.util.Set;

/** Allocates IPv4 addresses for guests on the NAT subnet. */
final class Addresses {
    private Addresses() {}

    /**
     * Returns the wanted address if it is free, otherwise the next free one after {@code last}. Released addresses are
     * reused as late as possible, because their former owner may still use them.
     *
     * @param last the most recently allocated address, or 0
     * @param wanted an address like 10.213.0.2, or null
     * @throws NetworkException if none is free
     */
    static int choose(Subnet subnet, Set<Integer> taken, int last, String wanted) {
        if (wanted != null) {
            int address = Subnet.parseAddress(wanted);
            if (isGuest(subnet, address) && !taken.contains(address)) {
                return address;
            }
        }
        int guests = subnet.lastGuest() - subnet.firstGuest() + 1;
        int start = isGuest(subnet, last) ? last - subnet.firstGuest() + 1 : 0;
        for (int i = 0; i < guests; i++) {
            int address = subnet.firstGuest() + (start + i) % guests;
            if (!taken.contains(address)) {
                return address;
            }
        }
        throw new NetworkException("all " + guests + " addresses of the NAT subnet " + subnet
                + " are in use: remove some VMs, or start new ones on another host");
    }

    private static boolean isGuest(Subnet subnet, int address) {
        return subnet.contains(address)
                && address != subnet.address()
                && address != subnet.gateway()
                && address <= subnet.lastGuest();
    }
}
