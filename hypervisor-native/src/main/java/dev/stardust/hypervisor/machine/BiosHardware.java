package dev.stardust.hypervisor.machine;

import dev.stardust.hypervisor.boot.BiosRom;
import dev.stardust.hypervisor.boot.BootSpec.Protocol;
import dev.stardust.hypervisor.kvm.KvmVm;
import dev.stardust.hypervisor.platform.Bus;
import dev.stardust.hypervisor.platform.FirmwareConfig;
import dev.stardust.hypervisor.platform.PmRegisters;
import dev.stardust.hypervisor.platform.ResetControl;

/**
 * The extra hardware of a machine that boots from a BIOS: the ROM, an interval timer, the firmware configuration device
 * (fw_cfg), the reset control register and the fixed ACPI registers.
 */
final class BiosHardware {
    private final BiosRom rom;

    private BiosHardware(BiosRom rom) {
        this.rom = rom;
    }

    /**
     * Opens the BIOS ROM and adds it to {@code resources}, so that it is closed after the VM. Returns null if the
     * machine does not boot from a BIOS.
     */
    static BiosHardware of(MachineSpec spec, Resources resources) {
        boolean wanted = spec.boot() != null && spec.boot().protocol() == Protocol.BIOS;
        return wanted ? new BiosHardware(resources.add(BiosRom.open(spec.boot().kernel()))) : null;
    }

    /** Adds the parts that KVM implements: the ROM slot and the timer. The interrupt chips must already exist. */
    void plugInto(KvmVm vm) {
        vm.setMemory(MemorySlots.ROM, rom.region(), false);
        vm.createPit();
    }

    /** Adds the port I/O devices that this VMM emulates. */
    static void plugInto(Bus ports, FirmwareConfig config, ExitDispatcher exits) {
        ports.add(FirmwareConfig.BASE, FirmwareConfig.PORTS, config);
        ports.add(ResetControl.BASE, ResetControl.PORTS, new ResetControl(exits::reset));
        ports.add(PmRegisters.BASE, PmRegisters.PORTS, new PmRegisters(exits::powerOff));
    }
}
