package dev.stardust.vm.spec.device;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.TextNode;
import dev.stardust.hypervisor.virtio.VirtioDevice;
import java.io.IOException;
import java.util.List;

/**
 * Defines one kind of optional VM device: its user option, its setup on the host, and its implementation on each
 * hypervisor.
 */
public interface DeviceKind {
    /** Returns the device's name in reports. */
    String name();

    /** Returns the key of its settings in the cluster state and in worker requests. */
    default String key() {
        return name();
    }

    /** Returns the option that enables it. */
    DeviceOption option();

    /** Converts the user's value to the settings stored in the cluster state. Null means no device. */
    default JsonNode wanted(String value) {
        return value == null ? null : TextNode.valueOf(value);
    }

    /**
     * Resolves the settings that the host sends to the worker.
     *
     * @param wanted the requested settings, or null if the device was not requested
     * @return the settings, or null for no device
     */
    default JsonNode made(JsonNode wanted, DeviceSite site) throws IOException {
        return wanted;
    }

    /** Whether the device connects to host sockets, which only a dedicated worker may do. */
    default boolean connects() {
        return false;
    }

    /** Like {@link #connects()}, for settings returned by {@link #made}. */
    default boolean connects(JsonNode settings) {
        return connects();
    }

    /** Creates the device for Stardust's own VMM. */
    VirtioDevice ofKvm(JsonNode settings, DeviceSetup setup) throws IOException;

    /** Creates the device for QEMU. */
    QemuPart ofQemu(JsonNode settings, DeviceSetup setup) throws IOException;

    /** Returns the worker operation that changes the running device's settings, or null if it has none. */
    default Order order() {
        return null;
    }

    /** The name of a worker operation and the names of its numeric arguments. */
    record Order(String operation, List<String> numbers) {}
}
