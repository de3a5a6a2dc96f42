package dev.stardust.ops.cli.demo;

import dev.stardust.ops.setup.local.LocalNode;
import dev.stardust.vm.platform.DataLayout;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;

/**
 * The host thread that runs a VM's first vCPU, found in {@code /proc}. It belongs to a Stardust worker or to a QEMU
 * process.
 *
 * @param pid the process id
 * @param tid the thread id
 * @param qemu whether the process is QEMU
 */
public record GuestThread(int pid, int tid, boolean qemu) {
    /** {@code comm} of proc(5) holds 15 bytes. */
    private static final int COMM_LENGTH = 15;

    private static final String OF_QEMU = "CPU 0/";

    /** Finds the threads of a VM on the host with this data directory, including those of a paused VM. */
    public static List<GuestThread> of(Path data, String vm) {
        String wanted = "vcpu0-" + vm;
        String comm = wanted.substring(0, Math.min(COMM_LENGTH, wanted.length()));
        List<GuestThread> found = new ArrayList<>();
        for (ProcessTable.Found worker : ProcessTable.of(LocalNode.WORKER_MAIN, data)) {
            ProcessTable.threads(worker.pid()).forEach((tid, name) -> {
                if (name.equals(comm)) {
                    found.add(new GuestThread(worker.pid(), tid, false));
                }
            });
        }
        for (int pid :
                ProcessTable.inDirectory("qemu-system", DataLayout.vms(data).resolve(vm))) {
            ProcessTable.threads(pid).forEach((tid, name) -> {
                if (name.startsWith(OF_QEMU)) {
                    found.add(new GuestThread(pid, tid, true));
                }
            });
        }
        return found;
    }
}
