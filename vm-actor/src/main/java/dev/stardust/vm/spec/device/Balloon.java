package dev.stardust.vm.spec.device;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.JsonNodeFactory;
import dev.stardust.hypervisor.machine.MachineException;
import dev.stardust.hypervisor.virtio.VirtioDevice;
import dev.stardust.hypervisor.virtio.balloon.BalloonDevice;
import dev.stardust.hypervisor.virtio.balloon.BalloonSettings;
import java.util.List;

/**
 * The virtio-balloon device, which returns unused guest memory to the host. Its runtime setting is the total number of
 * bytes that the guest should give up.
 */
final class Balloon implements DeviceKind {
    private static final int STATS_INTERVAL_MS = 1_000;

    @Override
    public String name() {
        return "balloon";
    }

    @Override
    public DeviceOption option() {
        return DeviceOption.flag("balloon", "Add a memory balloon, which returns unused guest memory to the host.");
    }

    @Override
    public VirtioDevice ofKvm(JsonNode settings, DeviceSetup setup) {
        // A guest that was shrunk must not take the memory back.
        boolean deflateOnOom = !settings.equals(DeviceKinds.IMPLICIT);
        return new BalloonDevice(setup.mappedBytes(), new BalloonSettings(0, deflateOnOom, true, STATS_INTERVAL_MS));
    }

    @Override
    public QemuPart ofQemu(JsonNode settings, DeviceSetup setup) {
        long all = setup.memoryBytes();
        String deflation = settings.equals(DeviceKinds.ELASTIC) ? ",deflate-on-oom=on" : "";
        return QemuPart.of(name(), "-device", "virtio-balloon-pci,id=balloon,free-page-reporting=on" + deflation)
                .told((monitor, numbers) -> {
                    if (numbers[0] < 0 || numbers[0] >= all) {
                        throw new MachineException("cannot set a balloon of " + numbers[0] + " bytes in a machine of "
                                + all + " bytes of memory: choose a smaller size");
                    }
                    monitor.execute(
                            "balloon", JsonNodeFactory.instance.objectNode().put("value", all - numbers[0]));
                });
    }

    @Override
    public Order order() {
        return new Order("setBalloon", List.of("targetBytes"));
    }
}
