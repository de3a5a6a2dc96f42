package dev.stardust.vm.spec.device;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.JsonNodeFactory;
import com.fasterxml.jackson.databind.node.TextNode;
import dev.stardust.hypervisor.machine.MachineException;
import dev.stardust.hypervisor.virtio.VirtioDevice;
import dev.stardust.hypervisor.virtio.vsock.VsockDevice;
import dev.stardust.vm.spec.driver.Capability;
import java.nio.file.Path;

/**
 * The virtio-vsock device, for sockets between guest and host without a network. On Stardust's own VMM it also carries
 * the guest agent's connection. QEMU uses virtio-serial for that.
 */
final class Vsock implements DeviceKind {
    /** The socket in the VM's directory through which host programs reach the guest. */
    private static final String SOCKET = "vsock.sock";

    /**
     * The settings key for a vsock that exists only for the agent. It accepts only host-initiated connections, so any
     * worker may have it.
     */
    private static final String FOR_AGENT = "agent";

    @Override
    public String name() {
        return "vsock";
    }

    @Override
    public DeviceOption option() {
        return DeviceOption.flag(
                "vsock", "Enable sockets between guest and host, at vms/NAME/vsock.sock in the data directory.");
    }

    @Override
    public JsonNode made(JsonNode wanted, DeviceSite site) {
        if (!site.has(Capability.VSOCK) || (!site.hasAgent() && wanted == null)) {
            return null;
        }
        String socket = site.directory().resolve(SOCKET).toString();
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
        throw new MachineException("vsock is not supported on QEMU");
    }
}
