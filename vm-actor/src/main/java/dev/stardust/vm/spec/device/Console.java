package dev.stardust.vm.spec.device;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.BooleanNode;
import dev.stardust.hypervisor.machine.DevicePart;
import dev.stardust.hypervisor.machine.MachineException;
import dev.stardust.hypervisor.virtio.VirtioDevice;
import java.util.List;
import java.util.regex.Pattern;

/**
 * An optional virtio console in addition to the serial port. Its runtime settings are columns and rows, so that it can
 * follow the size of the user's terminal.
 */
public final class Console implements DeviceKind {
    /** The name of its socket in the VM's directory. */
    public static final String SOCKET = "terminal.sock";

    @Override
    public String name() {
        return "console";
    }

    @Override
    public String key() {
        return "terminal";
    }

    @Override
    public DeviceOption option() {
        return new DeviceOption(
                "console",
                Pattern.compile("serial|virtio"),
                "serial or virtio",
                "KIND",
                "Choose the console: serial (default), or virtio to add a console (hvc0) that follows your"
                        + " terminal's size.");
    }

    @Override
    public JsonNode wanted(String value) {
        return "virtio".equals(value) ? BooleanNode.TRUE : null;
    }

    @Override
    public VirtioDevice ofKvm(JsonNode settings, DeviceSetup setup) {
        return DevicePart.console(setup.directory().resolve(SOCKET)).device();
    }

    @Override
    public QemuPart ofQemu(JsonNode settings, DeviceSetup setup) {
        return QemuPart.of(
                        name(),
                        "-chardev",
                        "socket,id=terminal,path=" + SOCKET + ",server=on,wait=off",
                        "-device",
                        "virtconsole,bus=serial-bus.0,nr=2,chardev=terminal")
                .socket(SOCKET)
                .told((monitor, numbers) -> {
                    throw new MachineException(
                            "QEMU cannot resize a guest's console: use 'stardust exec -t' for a resizable terminal");
                });
    }

    @Override
    public Order order() {
        return new Order("resizeTerminal", List.of("columns", "rows"));
    }
}
