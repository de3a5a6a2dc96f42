package dev.stardust.hypervisor.boot;

import java.nio.ByteBuffer;
import java.nio.ByteOrder;

/**
 * Generates the content of the ACPI table that assigns vCPUs and RAM to NUMA nodes (ACPI specification 6.5, 5.2.16).
 * The virtio-mem regions are omitted: their devices report the node, and a range above 4 GiB would make Linux reserve
 * 64 MiB for bounce buffers.
 */
final class Srat {
    static final int REVISION = 3;

    private static final int PREFIX_SIZE = 12;
    private static final byte PROCESSOR = 0;
    private static final byte PROCESSOR_SIZE = 16;
    private static final byte MEMORY = 1;
    private static final byte MEMORY_SIZE = 40;
    private static final int ENABLED = 1;

    private Srat() {}

    static byte[] content(AcpiHotplug hotplug) {
        ByteBuffer out = ByteBuffer.allocate(PREFIX_SIZE + hotplug.cpus().size() * PROCESSOR_SIZE + MEMORY_SIZE)
                .order(ByteOrder.LITTLE_ENDIAN);
        out.putInt(1).putLong(0); // Reserved, with these values.
        for (AcpiHotplug.Cpu cpu : hotplug.cpus()) {
            out.put(PROCESSOR).put(PROCESSOR_SIZE).put((byte) cpu.node()).put((byte) cpu.apicId());
            out.putInt(ENABLED).putLong(0);
        }
        out.put(MEMORY).put(MEMORY_SIZE).putInt(0).putShort((short) 0);
        out.putLong(0).putLong(hotplug.bootRamEnd()).putInt(0).putInt(ENABLED);
        return out.array();
    }
}
