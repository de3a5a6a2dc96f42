package dev.stardust.chaos.check;

import dev.stardust.ops.cli.demo.GuestThread;
import dev.stardust.ops.cli.demo.LocalCluster;
import dev.stardust.ops.cli.demo.LocalCluster.Member;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;

/**
 * A host thread that runs one of a VM's vCPUs, as seen in {@code /proc}.
 *
 * @param host the host's name
 * @param thread the thread
 */
public record RunningVcpu(String host, GuestThread thread) {
    /** System call 16 is ioctl; its second argument is KVM_RUN ({@code linux/kvm.h}). */
    private static final String IOCTL = "16 ";

    private static final String KVM_RUN = " 0xae80 ";

    /** The content of {@code /proc/PID/task/TID/syscall} for a thread that is running. */
    private static final String COMPUTES = "running";

    /**
     * The minimum CPU time between two samples for a QEMU vCPU thread to count as running its guest. The thread also
     * wakes briefly while its VM is paused, and may then stay runnable for a long time.
     */
    private static final long OF_A_GUEST_NS = 1_000_000;

    /** The vCPU threads of a VM on all hosts, also those that are parked. */
    public static List<RunningVcpu> of(LocalCluster cluster, String vm) {
        List<RunningVcpu> found = new ArrayList<>();
        for (Member member : cluster.members()) {
            GuestThread.of(member.data(), vm).forEach(thread -> found.add(new RunningVcpu(member.name(), thread)));
        }
        return found;
    }

    /**
     * Whether the thread is running guest code: inside KVM_RUN, or on a CPU under QEMU's emulation. A parked vCPU waits
     * on a futex instead.
     */
    public boolean inGuest() {
        Path file = Path.of("/proc/" + thread.pid() + "/task/" + thread.tid() + "/syscall");
        try {
            String call = Files.readString(file);
            return (call.startsWith(IOCTL) && call.contains(KVM_RUN)) || (thread.qemu() && call.startsWith(COMPUTES));
        } catch (NoSuchFileException e) {
            return false;
        } catch (IOException e) {
            if (!Files.exists(file)) {
                return false;
            }
            throw new IllegalStateException(
                    "cannot read " + file + " (" + e.getMessage()
                            + "): run as root, or: sudo sysctl kernel.yama.ptrace_scope=0",
                    e);
        }
    }

    /** Whether this thread runs guest code now (KVM), or has run it since the previous sample (QEMU). */
    public boolean ranSince(long computedNs) {
        return thread.qemu() ? computedNs() - computedNs >= OF_A_GUEST_NS : inGuest();
    }

    /** The thread's CPU time so far, or 0 if it has exited. */
    public long computedNs() {
        try {
            String times = Files.readString(Path.of("/proc/" + thread.pid() + "/task/" + thread.tid() + "/schedstat"));
            return Long.parseLong(times.substring(0, times.indexOf(' ')));
        } catch (IOException e) {
            return 0;
        }
    }
}
