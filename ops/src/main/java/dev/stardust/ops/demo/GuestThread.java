package dev.stardust.ops.demo;

import dev.stardust.vm.layout.DataLayout;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;

/**
 * The thread that runs a VM's first vCPU, as the kernel shows it: one of a worker on KVM, else one of a QEMU.
 *
 * @param pid its process
 * @param tid the thread
 * @param qemu whether the process is a QEMU
 */
public record GuestThread(int pid, int tid, boolean qemu) {
    /** {@code comm} of proc(5) holds 15 bytes. */
    private static final int COMM_LENGTH = 15;

    private static final String OF_QEMU = "CPU 0/";

    /** Those of a VM on the host with that data folder, also where the vCPU stands still. */
    public static List<GuestThread> of(Path data, String vm) {
        String wanted = "vcpu0-" + vm;
        String comm = wanted.substring(0, Math.min(COMM_LENGTH, wanted.length()));
        List<GuestThread> found = new ArrayList<>();
        for (ProcessTable.Found worker : ProcessTable.of(LocalCluster.WORKER_MAIN, data)) {
            ProcessTable.threads(worker.pid()).forEach((tid, name) -> {
                if (name.equals(comm)) {
                    found.add(new GuestThread(worker.pid(), tid, false));
                }
            });
        }
        for (int pid : ProcessTable.inFolder("qemu-system", DataLayout.vms(data).resolve(vm))) {
            ProcessTable.threads(pid).forEach((tid, name) -> {
                if (name.startsWith(OF_QEMU)) {
                    found.add(new GuestThread(pid, tid, true));
                }
            });
        }
        return found;
    }
}
