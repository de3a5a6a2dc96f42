package dev.stardust.vm.network;

import dev.stardust.vm.spec.network.GuestNic;
import dev.stardust.vm.spec.network.InterfaceNames;
import dev.stardust.vm.spec.network.LinkLocal;
import dev.stardust.vm.spec.network.Subnet;
import java.nio.file.Path;
import java.util.Optional;

/**
 * A node's settings for guest networking.
 *
 * @param nodeId the node's id, from which its interface names are derived
 * @param stateFile the file in the data directory that records the created resources
 * @param runDirectory a world-readable directory for the DHCP server, such as {@code /run/stardust-sdbr0}
 * @param passtDirectory the directory for passt sockets, or null if the node may create bridges and rules
 * @param bridge the name of the NAT bridge; each node on a host needs its own
 * @param subnet the NAT subnet, or null for the first of 10.213.0.0/20, 10.213.16.0/20 and so on that the host has
 *     no route to
 * @param dhcp whether guests get their addresses by DHCP; otherwise the guest must set them
 * @param linkLocal the link-local addresses that the administrator allows
 */
public record NetworkSettings(
        String nodeId,
        Path stateFile,
        Path runDirectory,
        Path passtDirectory,
        String bridge,
        Subnet subnet,
        boolean dhcp,
        LinkLocal linkLocal) {
    /** The default name of the NAT bridge. */
    public static final String DEFAULT_BRIDGE = "sdbr0";

    private static final int MIN_PREFIX = 8;
    private static final int MAX_PREFIX = 29;

    public NetworkSettings {
        InterfaceNames.requireName(bridge);
        if (subnet != null && (subnet.prefixLength() < MIN_PREFIX || subnet.prefixLength() > MAX_PREFIX)) {
            throw new IllegalArgumentException(
                    "the subnet " + subnet + " must have a prefix of " + MIN_PREFIX + " to " + MAX_PREFIX + " bits");
        }
    }

    /** Returns the NAT bridge of the guests in a state file. */
    public static Optional<String> bridgeInUse(Path stateFile) {
        return NetworkState.read(stateFile).behindNat().stream()
                .map(GuestNic::bridge)
                .findFirst();
    }

    Path passtLibraries() {
        return stateFile.resolveSibling("passt-lib");
    }
}
