package dev.stardust.vm.guest;

import dev.stardust.chunk.manifest.Sha256;
import dev.stardust.vm.spec.device.Nic;
import dev.stardust.vm.state.ResolvedSpec;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HexFormat;
import java.util.Iterator;
import java.util.List;
import java.util.Map;

/**
 * The MAC addresses and the IP configuration that a host has assigned to a guest's network interfaces.
 *
 * @param macs the MAC addresses, in interface order
 * @param address the IP configuration of the first interface, in the guest agent's format; null if the guest keeps
 *     its IP addresses
 * @param further the IP configurations of the other interfaces, by MAC address
 */
public record GuestAddresses(List<String> macs, String address, Map<String, String> further) {
    /** The guest's address, gateway and name server on QEMU's user network. */
    public static final String QEMU_ADDRESS = "10.0.2.15/24,10.0.2.2,10.0.2.3";

    /** The guest gets its address by DHCP. */
    public static final String DHCP = "dhcp";

    private static final int MAC_DIGITS = 12;

    /** For a guest that shares no network with other VMs. */
    public static final GuestAddresses NONE = new GuestAddresses(List.of(), null);

    public GuestAddresses {
        macs = List.copyOf(macs);
        further = Map.copyOf(further);
    }

    public GuestAddresses(List<String> macs, String address) {
        this(macs, address, Map.of());
    }

    /**
     * Returns how many user networks precede that of an interface. A VM without hotplug has the same addresses on all
     * of them.
     */
    public static int userSubnet(ResolvedSpec spec, int index) {
        return spec.extras().hardware() == null
                ? 0
                : (int) spec.networks().stream()
                        .limit(index)
                        .filter(ResolvedSpec.Nic::usesNat)
                        .count();
    }

    /** Returns the IP configuration of an interface on QEMU's user network. */
    public static String userAddress(ResolvedSpec spec, int index) {
        return QEMU_ADDRESS.replace(Nic.userPrefix(0), Nic.userPrefix(userSubnet(spec, index)));
    }

    /**
     * The MAC address of an interface on QEMU's user network. It follows from the VM's id, so it is the same on every
     * host.
     */
    public static String userMac(ResolvedSpec spec, int index) {
        ResolvedSpec.Nic nic = spec.networks().get(index);
        if (nic.mac() != null || spec.id() == null) {
            return Nic.madeUp(index, nic.mac(), nic.mtu(), List.of()).mac();
        }
        byte[] mac = HexFormat.of().parseHex(Sha256.of(spec.id() + "/" + index), 0, MAC_DIGITS);
        mac[0] = 2; // Unicast, locally administered.
        return HexFormat.ofDelimiter(":").formatHex(mac);
    }

    /** The leading MAC addresses that are on QEMU's user network, where a copy keeps its IP address. */
    List<String> userMacs() {
        return address == null ? macs : macs.subList(0, address.equals(QEMU_ADDRESS) ? 1 : 0);
    }

    /** Adds the NAT interfaces of a VM on QEMU. QEMU provides these itself, so the host knows only the bridged ones. */
    public GuestAddresses withUserNetworks(ResolvedSpec spec) {
        if (spec.id() == null && macs.isEmpty()) {
            return this;
        }
        List<String> all = new ArrayList<>();
        Iterator<String> bridged = macs.iterator();
        Map<String, String> others = new HashMap<>();
        String first = address;
        for (int index : spec.attachedNetworks()) {
            boolean nat = spec.networks().get(index).usesNat();
            if (!nat && !bridged.hasNext()) {
                break;
            }
            String mac = nat ? userMac(spec, index) : bridged.next();
            if (!all.isEmpty()) {
                others.put(mac, nat ? userAddress(spec, index) : DHCP);
            } else if (nat && !macs.isEmpty()) {
                first = userAddress(spec, index);
            }
            all.add(mac);
        }
        return new GuestAddresses(all, first, others);
    }
}
