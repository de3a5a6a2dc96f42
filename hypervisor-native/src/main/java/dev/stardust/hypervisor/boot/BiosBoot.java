package dev.stardust.hypervisor.boot;

import dev.stardust.hypervisor.boot.AcpiPlatform.VirtioSlot;
import dev.stardust.hypervisor.memory.GuestMemory;
import dev.stardust.hypervisor.memory.MemoryRegion;
import dev.stardust.hypervisor.platform.SerialPort;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Locale;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.stream.Collectors;

/**
 * Boots a machine from a PC BIOS, which then finds a boot device. The vCPU starts at the reset vector in the ROM. The
 * ROM is also copied to the RAM just below 1 MiB, because the BIOS modifies itself there. A real chipset makes this
 * copy on request, and SeaBIOS continues without it if it finds no chipset ({@code src/fw/shadow.c}). The BIOS reads
 * the machine's configuration from the firmware configuration device (fw_cfg).
 */
public final class BiosBoot {
    private static final int LOW_END = 0x100000;

    private static final String E820 = "etc/e820";
    private static final int E820_ENTRY_BYTES = 20;
    private static final String BOOT_ORDER = "bootorder";
    private static final String SERIAL_CONSOLE = "etc/sercon-port";

    private BiosBoot() {}

    static EntryState load(BootFile rom, BootSpec spec, BootTarget target) {
        BiosRom.check(rom);
        if (spec.initrd() != null || !spec.commandLine().isEmpty()) {
            throw new BootException(rom.name()
                    + " is a BIOS image, which accepts no initrd or kernel command line. Set them in the guest's"
                    + " boot loader instead");
        }
        GuestMemory memory = target.memory();
        if (memory.lowBytes() <= LOW_END) {
            throw new BootException(
                    "the VM has no memory above the first MiB, where the BIOS stores its tables. Give the VM"
                            + " more memory");
        }
        rom.copyTo(memory, LOW_END - rom.sizeBytes(), 0, rom.sizeBytes());
        return new Reset();
    }

    /**
     * Returns the files that the BIOS reads from the firmware configuration device.
     *
     * @param memory the machine's RAM
     * @param reserved the range below the ROM that the guest must not use
     * @param bootOrder the boot devices, in order of priority
     */
    public static SortedMap<String, byte[]> files(
            AcpiPlatform platform, GuestMemory memory, MemoryRange reserved, List<VirtioSlot> bootOrder) {
        AcpiImage acpi = AcpiTables.image(platform, 0);
        SortedMap<String, byte[]> files = new TreeMap<>();
        files.put(TableLoader.SCRIPT, TableLoader.script(acpi));
        files.put(TableLoader.TABLES, acpi.tables());
        files.put(TableLoader.RSDP, acpi.rsdp());
        files.put(E820, memoryMap(memory, reserved));
        files.put(BOOT_ORDER, bootOrder(bootOrder));
        files.put(
                SERIAL_CONSOLE,
                littleEndian(Long.BYTES).putLong(SerialPort.COM1).array());
        return files;
    }

    /** A range of guest-physical addresses. */
    public record MemoryRange(long start, long sizeBytes) {}

    /** Reports all RAM below 1 MiB as usable, because SeaBIOS itself reserves the areas that it needs. */
    private static byte[] memoryMap(GuestMemory memory, MemoryRange reserved) {
        List<MemoryRegion> regions = memory.regions();
        ByteBuffer map =
                ByteBuffer.allocate((regions.size() + 1) * E820_ENTRY_BYTES).order(ByteOrder.LITTLE_ENDIAN);
        for (MemoryRegion region : regions) {
            map.putLong(region.guestAddress()).putLong(region.sizeBytes()).putInt(MemoryMap.RAM);
        }
        map.putLong(reserved.start()).putLong(reserved.sizeBytes()).putInt(MemoryMap.RESERVED);
        return map.array();
    }

    /** Returns the Open Firmware device paths that SeaBIOS uses for virtio-mmio devices ({@code src/boot.c}). */
    private static byte[] bootOrder(List<VirtioSlot> slots) {
        return slots.stream()
                .map(slot -> String.format(Locale.ROOT, "/virtio-mmio@%016x/channel@0/disk@0,0", slot.address()))
                .collect(Collectors.joining("\n"))
                .getBytes(StandardCharsets.US_ASCII);
    }

    private static ByteBuffer littleEndian(int bytes) {
        return ByteBuffer.allocate(bytes).order(ByteOrder.LITTLE_ENDIAN);
    }
}
