package dev.stardust.ops.setup.host;

import dev.stardust.vm.network.HostNetwork;
import dev.stardust.vm.network.NetworkSettings;
import dev.stardust.vm.network.ProcessRunner;
import dev.stardust.vm.platform.DataLayout;
import dev.stardust.vm.spec.network.LinkLocal;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Path;

/** Opens the guest networks of a node. */
public final class NodeNetwork {
    private NodeNetwork() {}

    /**
     * Loads the recorded networks, and changes nothing.
     *
     * @param passt whether new guests use passt instead of the bridge
     */
    public static HostNetwork open(String hostId, Path data, int portBase, boolean passt, LinkLocal linkLocal)
            throws IOException {
        String bridge = bridge(data, portBase);
        return new HostNetwork(
                new NetworkSettings(
                        hostId,
                        DataLayout.networkState(data),
                        Path.of("/run/stardust-" + bridge),
                        passt ? DataLayout.passt(data) : null,
                        bridge,
                        null,
                        true,
                        linkLocal),
                new ProcessRunner());
    }

    /** Returns the name of the NAT bridge. Guests stay on their bridge when the port base changes. */
    public static String bridge(Path data, int portBase) {
        try {
            return NetworkSettings.bridgeInUse(DataLayout.networkState(data)).orElse(HostProbes.bridge(portBase));
        } catch (UncheckedIOException unreadable) {
            return HostProbes.bridge(portBase); // Opening the network reports the damage.
        }
    }
}
