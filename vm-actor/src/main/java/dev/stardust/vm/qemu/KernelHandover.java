package dev.stardust.vm.qemu;

import dev.stardust.hypervisor.boot.BootSpec;
import dev.stardust.hypervisor.machine.MachineSpec;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The first moments of a guest that is started from a kernel: its firmware reads that from QEMU, piece by piece. No state has those
 * pieces, and a QEMU that takes a state has no kernel, so a guest that is saved before they are over would never boot there.
 */
final class KernelHandover {
    private static final Logger LOG = LoggerFactory.getLogger(KernelHandover.class);

    /** They take a fraction of a second. This is less than any who asks a worker waits for it. */
    private static final long LONGEST_S = 10;

    private static final long LOOK_MS = 5;
    private static final long COMMAND_MS = 10_000;

    private static final Pattern EIP = Pattern.compile("\\bEIP=(\\p{XDigit}{8})\\b");
    private static final Pattern CR0 = Pattern.compile("\\bCR0=(\\p{XDigit}{8})\\b");
    private static final long PAGING = 1L << 31;
    private static final long MIB = 1 << 20;

    private KernelHandover() {}

    /** Returns when they are over for a guest that runs; at once for one that was not started from a kernel. */
    static void await(MachineSpec machine, Monitor monitor) {
        if (machine.boot() == null || machine.boot().protocol() == BootSpec.Protocol.BIOS) {
            return;
        }
        long endNs = System.nanoTime() + TimeUnit.SECONDS.toNanos(LONGEST_S);
        while (isFirmware(monitor.tell("info registers", COMMAND_MS), machine.memoryMib())) {
            if (System.nanoTime() - endNs > 0) {
                LOG.warn(
                        "VM {} seems to be in its firmware after {} s: if it hangs once it is moved or restored, stop and start it",
                        machine.name(),
                        LONGEST_S);
                return;
            }
            LockSupport.parkNanos(TimeUnit.MILLISECONDS.toNanos(LOOK_MS));
        }
    }

    /**
     * Firmware does without paging, and runs below 1 MiB or at the top of the RAM below 4 GiB, of which there are 2 GiB at least where
     * there is more.
     *
     * @param registers as QEMU prints them; in 64-bit code there is no EIP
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
