package dev.stardust.vm.worker.qemu;

import dev.stardust.cluster.retry.RetryPolicy;
import dev.stardust.hypervisor.boot.BootSpec;
import dev.stardust.hypervisor.machine.MachineSpec;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Waits until a QEMU guest's firmware has finished loading a directly booted kernel. The firmware reads the kernel from
 * QEMU in pieces. A saved state does not include the kernel, so a guest that was saved earlier could never finish
 * booting after a restore.
 */
final class KernelHandover {
    private static final Logger LOG = LoggerFactory.getLogger(KernelHandover.class);

    /** Loading normally takes under a second. This limit is below every worker request timeout. */
    private static final long LONGEST_S = 10;

    private static final long COMMAND_MS = 10_000;

    private static final Pattern EIP = Pattern.compile("\\bEIP=(\\p{XDigit}{8})\\b");
    private static final Pattern CR0 = Pattern.compile("\\bCR0=(\\p{XDigit}{8})\\b");
    private static final long PAGING = 1L << 31;
    private static final long MIB = 1 << 20;

    private KernelHandover() {}

    /** Waits until a running guest has left its firmware. Returns immediately unless a kernel was booted directly. */
    static void await(MachineSpec machine, Monitor monitor) {
        if (machine.boot() == null || machine.boot().protocol() == BootSpec.Protocol.BIOS) {
            return;
        }
        if (!RetryPolicy.FAST
                .withinSeconds(LONGEST_S)
                .await(() -> !isFirmware(monitor.executeHmp("info registers", COMMAND_MS), machine.memoryMib()))) {
            LOG.warn(
                    "VM {} appears to be still in its firmware after {} s: if it hangs after a migration or"
                            + " restore, restart it",
                    machine.name(),
                    LONGEST_S);
        }
    }

    /**
     * Firmware runs without paging, either below 1 MiB or at the top of the RAM below 4 GiB. Large guests have at least
     * 2 GiB of RAM in that range.
     *
     * @param registers as QEMU prints them; 64-bit code has no EIP
     */
    static boolean isFirmware(String registers, int memoryMib) {
        Matcher eip = EIP.matcher(registers);
        Matcher cr0 = CR0.matcher(registers);
        if (!eip.find() || !cr0.find() || (Long.parseLong(cr0.group(1), 16) & PAGING) != 0) {
            return false;
        }
        long at = Long.parseLong(eip.group(1), 16);
        return at < MIB || at >= Math.min(memoryMib, 2048) * MIB / 2;
    }
}
