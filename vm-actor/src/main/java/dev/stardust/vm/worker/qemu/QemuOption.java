package dev.stardust.vm.worker.qemu;

import com.fasterxml.jackson.databind.node.JsonNodeFactory;
import dev.stardust.hypervisor.machine.MachineException;
import java.util.List;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.IntStream;

/**
 * A command line option that creates a device or a backend. The human monitor (HMP) takes the same syntax, so one
 * description serves both for hotplug and for the QEMU that later loads the machine's state.
 */
record QemuOption(String flag, String value) {
    private static final long COMMAND_MS = 30_000;
    private static final String DEVICE = "-device";
    private static final Pattern ID = Pattern.compile(",(?:id|node-name)=([^,]+)");

    static QemuOption device(String value) {
        return new QemuOption(DEVICE, value);
    }

    /** Parses arguments that alternate between flag and value. */
    static List<QemuOption> parse(List<String> arguments) {
        return IntStream.range(0, arguments.size() / 2)
                .mapToObj(i -> new QemuOption(arguments.get(2 * i), arguments.get(2 * i + 1)))
                .toList();
    }

    boolean isDevice() {
        return flag.equals(DEVICE);
    }

    /** Returns the id or the block node name, or null if there is none. */
    String id() {
        Matcher id = ID.matcher(value);
        return id.find() ? id.group(1) : null;
    }

    /** Creates the device or backend in a running QEMU. */
    void add(Monitor monitor) {
        String command =
                switch (flag) {
                    case DEVICE -> "device_add";
                    case "-blockdev" -> "drive_add -n 0";
                    case "-netdev" -> "netdev_add";
                    case "-chardev" -> "chardev-add";
                    case "-object" -> "object_add";
                    default -> throw notHotpluggable();
                };
        String output = monitor.executeHmp(command + " " + value, COMMAND_MS);
        if (!output.lines().allMatch(line -> line.startsWith("warning:"))) {
            throw new MachineException("QEMU cannot add " + id() + ": " + output);
        }
    }

    /** Deletes an unused backend, or asks the guest to eject a device. */
    void delete(Monitor monitor) {
        String command =
                switch (flag) {
                    case DEVICE -> "device_del";
                    case "-blockdev" -> "blockdev-del";
                    case "-netdev" -> "netdev_del";
                    case "-chardev" -> "chardev-remove";
                    case "-object" -> "object-del";
                    default -> throw notHotpluggable();
                };
        String key = flag.equals("-blockdev") ? "node-name" : "id";
        monitor.execute(command, JsonNodeFactory.instance.objectNode().put(key, id()), COMMAND_MS);
    }

    private MachineException notHotpluggable() {
        return new MachineException("QEMU's option " + flag + " cannot change while the VM runs: restart the VM");
    }
}
