package dev.stardust.vm.spec.network;

import static dev.stardust.vm.platform.ProcessKind.NODE;

import dev.stardust.vm.platform.RunsIn;
import java.util.List;
import java.util.regex.Pattern;

/**
 * The requested configuration of one VM network interface.
 *
 * @param bridge an existing host bridge to attach to, or null for NAT
 * @param mac a MAC address like 02:53:44:00:01:02, or null to derive one from the node and the VM
 * @param mtu the MTU in bytes
 * @param ports published host ports; must be empty with a bridge
 * @param hostGateway whether the gateway of NAT must lead to the host
 */
@RunsIn(NODE)
public record NicSpec(String bridge, String mac, int mtu, List<PortForward> ports, boolean hostGateway) {
    /** The standard Ethernet MTU. */
    public static final int DEFAULT_MTU = 1500;

    private static final Pattern MAC = Pattern.compile("[0-9a-f][02468ace](:[0-9a-f]{2}){5}");
    private static final int MIN_MTU = 68;
    private static final int MAX_MTU = 65_521;

    public NicSpec {
        ports = List.copyOf(ports);
        if (bridge != null) {
            InterfaceNames.requireName(bridge);
        }
        if (mac != null && !MAC.matcher(mac).matches()) {
            throw new IllegalArgumentException(
                    "invalid MAC address '" + mac + "': use lower case and an even first byte, like 02:53:44:00:01:02");
        }
        if (mtu < MIN_MTU || mtu > MAX_MTU) {
            throw new IllegalArgumentException("invalid MTU " + mtu + ": expected " + MIN_MTU + " to " + MAX_MTU);
        }
        if (ports.stream().anyMatch(PortForward::wantsFreePort)) {
            throw new IllegalArgumentException("a host cannot publish a port that the scheduler has not chosen");
        }
        if (bridge != null && !ports.isEmpty()) {
            throw new IllegalArgumentException("ports can be published only on a nat network, not on a bridge");
        }
    }

    public NicSpec(String bridge, String mac, int mtu, List<PortForward> ports) {
        this(bridge, mac, mtu, ports, false);
    }

    public NicSpec withHostGateway(boolean wanted) {
        return new NicSpec(bridge, mac, mtu, ports, wanted);
    }

    /** Returns a NAT interface with default settings. */
    public static NicSpec nat() {
        return new NicSpec(null, null, DEFAULT_MTU, List.of());
    }

    /** Returns an interface on an existing bridge. */
    public static NicSpec bridged(String bridge) {
        return new NicSpec(bridge, null, DEFAULT_MTU, List.of());
    }
}
