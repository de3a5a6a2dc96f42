package dev.stardust.hypervisor.boot;

import static dev.stardust.hypervisor.boot.Aml.and;
import static dev.stardust.hypervisor.boot.Aml.buffer;
import static dev.stardust.hypervisor.boot.Aml.concat;
import static dev.stardust.hypervisor.boot.Aml.device;
import static dev.stardust.hypervisor.boot.Aml.dwordFields;
import static dev.stardust.hypervisor.boot.Aml.integer;
import static dev.stardust.hypervisor.boot.Aml.load;
import static dev.stardust.hypervisor.boot.Aml.local;
import static dev.stardust.hypervisor.boot.Aml.method;
import static dev.stardust.hypervisor.boot.Aml.name;
import static dev.stardust.hypervisor.boot.Aml.notifyDevice;
import static dev.stardust.hypervisor.boot.Aml.path;
import static dev.stardust.hypervisor.boot.Aml.portRegion;
import static dev.stardust.hypervisor.boot.Aml.returns;
import static dev.stardust.hypervisor.boot.Aml.scope;
import static dev.stardust.hypervisor.boot.Aml.store;
import static dev.stardust.hypervisor.boot.Aml.string;
import static dev.stardust.hypervisor.boot.Aml.when;
import static dev.stardust.hypervisor.boot.Aml.xor;

import dev.stardust.hypervisor.platform.HotplugController;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.stream.IntStream;

/**
 * Generates the part of the DSDT that drives the {@link HotplugController}.
 *
 * <p>An empty device slot is not in the namespace, so it costs no boot time. On the slot's first use, a method loads a
 * table that defines it. The definition then stays, because Linux keeps the platform device of an ejected LNRO0005
 * anyway. The guest releases and reuses a slot by unbinding and binding its virtio-mmio driver.
 */
final class HotplugAml {
    /** The method that handles a hotplug event. */
    static final String SCAN = "HSCN";

    private static final String REGION = "HREG";
    private static final String SLOTS = "HSLT";
    private static final String CPUS = "HCPU";
    private static final String INSERTED = "HINS";
    private static final String EJECT = "HEJT";

    /** A variable with the mask of the slots that are not defined yet. */
    private static final String UNDEFINED = "HNEW";

    private static final int DEVICE_CHECK = 1;
    private static final int EJECT_REQUEST = 3;

    private HotplugAml() {}

    /** Returns the definitions for the system bus, which already has {@code bootDevices} virtio devices. */
    static byte[] of(AcpiHotplug hotplug, int bootDevices) {
        int cpus = hotplug.cpus().size();
        long free = hotplug.freeSlots().keySet().stream()
                .mapToLong(slot -> 1L << slot)
                .sum();
        return concat(
                portRegion(REGION, HotplugController.BASE, HotplugController.PORTS),
                dwordFields(REGION, SLOTS, CPUS, INSERTED, EJECT),
                name(UNDEFINED, integer(free)),
                concat(IntStream.range(0, cpus)
                        .mapToObj(cpu -> processor(hotplug, cpu))
                        .toArray(byte[][]::new)),
                method(
                        SCAN,
                        0,
                        notifyCpus(cpus, INSERTED, DEVICE_CHECK),
                        notifyCpus(cpus, EJECT, EJECT_REQUEST),
                        defineSlots(hotplug, bootDevices)));
    }

    private static byte[] processor(AcpiHotplug hotplug, int index) {
        AcpiHotplug.Cpu cpu = hotplug.cpus().get(index);
        List<byte[]> terms = new ArrayList<>(List.of(name("_HID", string("ACPI0007")), name("_UID", integer(index))));
        if (hotplug.hasSeveralNodes()) {
            terms.add(name("_PXM", integer(cpu.node())));
        }
        if (index > 0) {
            terms.add(name("_MAT", buffer(AcpiTables.localApic(index, cpu.apicId(), true))));
            terms.add(method(
                    "_STA",
                    0,
                    when(and(path(CPUS), bit(index)), returns(integer(Dsdt.PRESENT))),
                    returns(integer(Dsdt.ABSENT))));
            terms.add(method("_EJ0", 1, store(bit(index), path(EJECT))));
        }
        return device(numbered('C', index), terms.toArray(byte[][]::new));
    }

    private static byte[] notifyCpus(int cpus, String register, int notification) {
        byte[][] each = IntStream.range(1, cpus)
                .mapToObj(cpu -> when(and(local(0), bit(cpu)), notifyDevice(numbered('C', cpu), notification)))
                .toArray(byte[][]::new);
        return concat(store(path(register), local(0)), when(local(0), each));
    }

    private static byte[] defineSlots(AcpiHotplug hotplug, int bootDevices) {
        List<byte[]> terms = new ArrayList<>();
        terms.add(store(xor(path(UNDEFINED), local(0)), path(UNDEFINED)));
        hotplug.freeSlots().forEach((number, slot) -> {
            byte[] table = AcpiTables.ssdt(scope("\\_SB", Dsdt.virtio(bootDevices + number, slot, true)));
            String variable = numbered('T', number);
            terms.add(when(and(local(0), bit(number)), name(variable, buffer(table)), load(variable, local(1))));
        });
        return concat(store(and(path(SLOTS), path(UNDEFINED)), local(0)), when(local(0), terms.toArray(byte[][]::new)));
    }

    private static byte[] bit(int index) {
        return integer(1L << index);
    }

    private static String numbered(char prefix, int index) {
        return String.format(Locale.ROOT, "%c%03X", prefix, index);
    }
}
