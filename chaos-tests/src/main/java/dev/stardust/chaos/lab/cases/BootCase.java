package dev.stardust.chaos.lab.cases;

import dev.stardust.chaos.lab.LabContext;
import dev.stardust.chaos.lab.LabGuest;
import dev.stardust.chaos.lab.LinuxCase;
import dev.stardust.hypervisor.boot.BootSpec;
import dev.stardust.hypervisor.boot.BootSpec.Protocol;
import dev.stardust.hypervisor.machine.MachineSpec;
import java.nio.file.Path;

/**
 * Boots Debian's kernel with one boot protocol, and checks its memory, clock and serial port. The guest then powers
 * off, reboots or panics.
 */
record BootCase(String name, Protocol protocol, int memoryMib, GuestShutdown end) implements LinuxCase {
    @Override
    public String guestCommands() {
        return """
                echo "clock: $(cat /sys/devices/system/clocksource/clocksource0/current_clocksource)"
                echo "memory: $(sed -n 's/MemTotal: *//p' /proc/meminfo)"
                echo "line: $(cat /proc/cmdline)"
                """
                + end.commands();
    }

    @Override
    public void run(LabContext lab) {
        Path kernel =
                protocol == Protocol.LINUX ? lab.files().bzImage() : lab.files().vmlinux();
        BootSpec boot = new BootSpec(kernel, lab.files().initramfs(), lab.commandLine(), protocol);
        LabGuest guest = lab.start(
                MachineSpec.of("linux", memoryMib, lab.serialLog("linux")).withBoot(boot));
        guest.awaitLine(LinuxGuest.UP);
        lab.note("up after " + guest.machine().statusNow().uptimeMs() + " ms and "
                + guest.machine().statusNow().exits() + " exits");
        LabContext.check(guest.awaitLine("clock: ").endsWith("kvm-clock"), "the guest's clock source is not kvm-clock");
        String memory = guest.awaitLine("memory: ");
        // The kernel reserves part of the memory at boot.
        LabContext.check(
                Long.parseLong(memory.replaceAll("[^0-9]", "")) > memoryMib * 3L / 4 * 1024,
                "the guest should have about " + memoryMib + " MiB, but reports " + memory);
        LabContext.check(
                guest.awaitLine("line: ").equals("line: " + lab.commandLine()),
                "the guest's kernel command line differs from the configured one");
        end.await(guest);
    }
}
