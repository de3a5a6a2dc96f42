package dev.stardust.vm.state;

import java.util.Collections;
import java.util.HashMap;
import java.util.Map;
import java.util.TreeMap;

/**
 * How the guests of one deployment see the cluster network, under the cluster state key {@code address-swaps/NAME}. A guest that resumes saved memory keeps the addresses that it knows,
 * although other VMs have them now. Routers translate at the VMs' ports, so everything else sees unique addresses.
 *
 * @param seen the address that the guests see, by real address. It is a permutation, so it hides no address
 */
public record AddressSwap(Map<Integer, Integer> seen) {
    public static final AddressSwap NONE = new AddressSwap(Map.of());

    public AddressSwap {
        seen = Collections.unmodifiableMap(new TreeMap<>(seen));
    }

    /** Completes a mapping to a permutation. Of two addresses with the same image, the later is left out. */
    public static AddressSwap of(Map<Integer, Integer> wanted) {
        Map<Integer, Integer> real = new HashMap<>();
        new TreeMap<>(wanted).forEach((address, guest) -> real.putIfAbsent(guest, address));
        Map<Integer, Integer> seen = new HashMap<>();
        real.forEach((guest, address) -> seen.put(address, guest));
        for (int displaced : real.keySet()) {
            int free = displaced;
            while (!seen.containsKey(displaced) && real.containsKey(free)) {
                free = real.get(free);
            }
            seen.putIfAbsent(displaced, free);
        }
        seen.entrySet().removeIf(pair -> pair.getKey().equals(pair.getValue()));
        return new AddressSwap(seen);
    }

    /** Returns the swap of a VM's deployment. */
    public static AddressSwap ofVm(ClusterState state, String vm) {
        return state.find(Kind.VMS, vm)
                .flatMap(entry -> state.find(Kind.ADDRESS_SWAPS, entry.deployment()))
                .orElse(NONE);
    }

    public int seenAs(int address) {
        return seen.getOrDefault(address, address);
    }
}
