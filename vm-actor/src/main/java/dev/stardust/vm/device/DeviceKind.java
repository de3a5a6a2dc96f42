package dev.stardust.vm.device;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.TextNode;
import dev.stardust.hypervisor.virtio.VirtioDevice;
import dev.stardust.vm.qemu.QemuPart;
import java.io.IOException;
import java.util.List;

/** All that is particular to one kind of device: how users ask for it, what its host makes, and how either hypervisor has it. */
public interface DeviceKind {
    /** What reports call it. */
    String name();

    /** The name of its settings in the registry and in messages to workers. */
    default String key() {
        return name();
    }

    /** How users ask for it. */
    DeviceOption option();

    /** The settings that the registry keeps of what was asked for; null for no such device. */
    default JsonNode wanted(String value) {
        return value == null ? null : TextNode.valueOf(value);
    }

    /**
     * What a host has its worker make.
     *
     * @param wanted what was asked for, or null if it was not
     * @return settings, or null for no such device
     */
    default JsonNode made(JsonNode wanted, DeviceSite site) throws IOException {
        return wanted;
    }

    /** Whether programs of the host are connected to through it, which only a worker of its own may do. */
    default boolean connects() {
        return false;
    }

    /** The same of one that was {@link #made}. */
    default boolean connects(JsonNode settings) {
        return connects();
    }

    /** For a machine of KVM. */
    VirtioDevice ofKvm(JsonNode settings, DeviceSetup setup) throws IOException;

    /** For a machine of QEMU. */
    QemuPart ofQemu(JsonNode settings, DeviceSetup setup) throws IOException;

    /** The operation of a worker by which a running one is told numbers, and what its body calls them; null if there is none. */
    default Order order() {
        return null;
    }

    /** See {@link #order}. */
    record Order(String operation, List<String> numbers) {}
}
