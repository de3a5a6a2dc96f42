package dev.stardust.hypervisor.machine;

import dev.stardust.hypervisor.kvm.KvmVcpu;
import java.util.ArrayList;
import java.util.List;

/**
 * Controls all vCPU threads of a machine together. Each command is sent to all threads before waiting for any of them.
 */
final class VcpuThreads {
    private final List<VcpuThread> threads = new ArrayList<>();

    /** Starts a parked thread for each vCPU. If one fails to start, the others are stopped. */
    VcpuThreads(String machine, List<KvmVcpu> vcpus, VcpuThread.ExitHandler handler) {
        try {
            for (int id = 0; id < vcpus.size(); id++) {
                threads.add(new VcpuThread(machine, id, vcpus.get(id), handler));
            }
        } catch (RuntimeException | Error e) {
            end();
            throw e;
        }
    }

    void resume() {
        threads.forEach(VcpuThread::resume);
    }

    /** Asks all vCPUs to park and returns immediately. May be called from a vCPU's thread. */
    void askToPark() {
        threads.forEach(VcpuThread::askToPark);
    }

    /**
     * Parks all vCPUs and waits for them. Must not be called from a vCPU's thread.
     *
     * @throws MachineException if a vCPU does not park within 30 s
     */
    void park() {
        askToPark();
        threads.forEach(VcpuThread::awaitParked);
    }

    /** Stops all threads and waits for them to exit. */
    void end() {
        threads.forEach(VcpuThread::askToEnd);
        threads.forEach(VcpuThread::awaitEnd);
    }

    /** Returns the total number of VM exits to user space. */
    long exits() {
        return threads.stream().mapToLong(VcpuThread::exits).sum();
    }
}
