package dev.stardust.vm.device;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.JsonNodeFactory;
import com.fasterxml.jackson.databind.node.TextNode;
import dev.stardust.hypervisor.machine.MachineException;
import dev.stardust.hypervisor.virtio.VirtioDevice;
import dev.stardust.hypervisor.virtio.vsock.VsockDevice;
import dev.stardust.vm.qemu.QemuPart;
import java.nio.file.Path;

/** Sockets between guest and host, without a network. On KVM they also lead to the guest's agent; on QEMU that has another way. */
final class Vsock implements DeviceKind {
    /** Where programs of the host reach the guest's sockets, in its folder. */
    private static final String SOCKET = "vsock.sock";

    /** Has the socket of one that nobody asked for: the host connects to the agent, which any worker may let it. */
    private static final String FOR_AGENT = "agent";

    @Override
    public String name() {
        return "vsock";
    }

    @Override
    public DeviceOption option() {
        return DeviceOption.flag("vsock", "sockets between guest and host: vms/NAME/vsock.sock in the data folder");
    }

    @Override
    public JsonNode made(JsonNode wanted, DeviceSite site) {
        if (site.ofQemu() || (!site.hasAgent() && wanted == null)) {
            return null;
        }
        String socket = site.folder().resolve(SOCKET).toString();
        return wanted == null ? JsonNodeFactory.instance.objectNode().put(FOR_AGENT, socket) : TextNode.valueOf(socket);
    }

    @Override
    public boolean connects() {
        return true;
    }

    @Override
    public boolean connects(JsonNode settings) {
        return !settings.has(FOR_AGENT);
    }

    @Override
    public VirtioDevice ofKvm(JsonNode settings, DeviceSetup setup) {
        return new VsockDevice(
                VsockDevice.FIRST_GUEST_CID, Path.of(settings.path(FOR_AGENT).asText(settings.asText())));
    }

    @Override
    public QemuPart ofQemu(JsonNode settings, DeviceSetup setup) {
        throw new MachineException("QEMU has no vsock here, its agent has another way");
    }
}
