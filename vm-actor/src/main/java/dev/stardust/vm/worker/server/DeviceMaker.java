package dev.stardust.vm.worker.server;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.vm.spec.device.DeviceKind;
import dev.stardust.vm.spec.device.Nic;
import dev.stardust.vm.spec.device.SharedDirectory;
import dev.stardust.vm.worker.protocol.Devices;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Predicate;

/**
 * Creates a machine's devices other than disks, at its start and later.
 *
 * @param <P> the hypervisor's type for a device
 */
interface DeviceMaker<P> {
    P network(Nic nic, int index, MachineParts parts);

    P directory(SharedDirectory directory, MachineParts parts);

    P other(DeviceKind kind, JsonNode settings, MachineParts parts) throws IOException;

    /** Creates the devices whose names are accepted. Saved states depend on this order. */
    default List<P> create(MachineParts parts, Predicate<String> names) throws IOException {
        List<P> made = new ArrayList<>();
        Devices devices = parts.spec().devices();
        for (int i = 0; i < devices.nics().size(); i++) {
            if (!devices.nics().get(i).equals(Nic.DETACHED) && names.test(Nic.name(i))) {
                made.add(network(devices.nics().get(i), i, parts));
            }
        }
        devices.forEachOther((kind, settings) -> {
            if (names.test(kind.name())) {
                made.add(other(kind, settings, parts));
            }
        });
        devices.folders().stream()
                .filter(directory -> names.test(directory.tag()))
                .forEach(directory -> made.add(directory(directory, parts)));
        return made;
    }
}
