package dev.stardust.chaos.check;

import dev.stardust.ops.demo.GuestThread;
import dev.stardust.ops.demo.LocalCluster;
import dev.stardust.ops.demo.LocalCluster.Member;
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

    /** What the kernel says of a thread that is in no system call. */
    private static final String COMPUTES = "running";

    /**
     * What a vCPU thread of QEMU's computes between two looks at least when it runs its guest. It also wakes up for a moment
     * while its machine stands still, and may then wait long for a processor.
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
     * Whether the thread runs the guest's code: it is inside KVM_RUN, or computes where QEMU translates the code. A parked
     * vCPU waits in a futex instead.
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

    /** Whether the guest's code ran on this thread: now on KVM, since the last look where QEMU translates it. */
    public boolean ranSince(long computedNs) {
        return thread.qemu() ? computedNs() - computedNs >= OF_A_GUEST_NS : inGuest();
    }

    /** How long the thread computed so far; 0 when it is gone. */
    public long computedNs() {
        try {
            String times = Files.readString(Path.of("/proc/" + thread.pid() + "/task/" + thread.tid() + "/schedstat"));
            return Long.parseLong(times.substring(0, times.indexOf(' ')));
        } catch (IOException e) {
            return 0;
        }
    }
}
