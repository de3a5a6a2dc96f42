package dev.stardust.vm.spec.device;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.BooleanNode;
import dev.stardust.hypervisor.ratelimit.RateLimit;
import dev.stardust.hypervisor.virtio.VirtioDevice;
import dev.stardust.hypervisor.virtio.rng.RngDevice;

/** The virtio-rng device. Linux guests that boot from an image always get one, because they start without entropy. */
final class Rng implements DeviceKind {
    @Override
    public String name() {
        return "rng";
    }

    @Override
    public DeviceOption option() {
        return DeviceOption.flag("rng", "Add a random number generator (virtio-rng) to the guest.");
    }

    @Override
    public JsonNode made(JsonNode wanted, DeviceSite site) {
        return site.hasAgent() ? BooleanNode.TRUE : wanted;
    }

    @Override
    public VirtioDevice ofKvm(JsonNode settings, DeviceSetup setup) {
        return new RngDevice(RateLimit.NONE);
    }

    @Override
    public QemuPart ofQemu(JsonNode settings, DeviceSetup setup) {
        return QemuPart.of(
                name(),
                "-object",
                "rng-random,id=random,filename=/dev/urandom",
                "-device",
                "virtio-rng-pci,rng=random");
    }
}
