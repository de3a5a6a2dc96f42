package dev.stardust.chaos.lab.cases;

import dev.stardust.chaos.lab.LabContext;
import dev.stardust.hypervisor.machine.DevicePart;
import dev.stardust.hypervisor.virtio.net.NetDevice;
import dev.stardust.hypervisor.virtio.net.NetSettings;
import dev.stardust.hypervisor.virtio.net.TapBackend;
import dev.stardust.vm.network.HostNetwork;
import dev.stardust.vm.network.NetworkSettings;
import dev.stardust.vm.network.ProcessRunner;
import dev.stardust.vm.spec.network.GuestNic;
import dev.stardust.vm.spec.network.LinkLocal;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HexFormat;
import java.util.Set;

/** Sets up a node's host networking for the guests of a lab test case. */
final class GuestNetwork {
    /** A NAT bridge name that no real node uses. */
    static final String NAT_BRIDGE = "labnat0";

    private GuestNetwork() {}

    /**
     * Sets up networking on a host that has none yet.
     *
     * @param node the node's id
     */
    static HostNetwork of(LabContext lab, String node) {
        HostNetwork network = new HostNetwork(
                new NetworkSettings(
                        node,
                        lab.directory().resolve("network.json"),
                        Path.of("/run/stardust-" + NAT_BRIDGE),
                        null,
                        NAT_BRIDGE,
                        null,
                        true,
                        LinkLocal.BLOCKED),
                new ProcessRunner());
        network.recover(Set.of());
        return network;
    }

    /** The device of a guest's interface. */
    static DevicePart device(String name, GuestNic nic) {
        byte[] mac = HexFormat.ofDelimiter(":").parseHex(nic.mac());
        return new DevicePart(name, new NetDevice(TapBackend.open(nic.tap()), new NetSettings(mac, nic.mtu())));
    }

    /** Whether the host has an interface of that name. */
    static boolean exists(String networkInterface) {
        return Files.exists(Path.of("/sys/class/net", networkInterface));
    }
}
