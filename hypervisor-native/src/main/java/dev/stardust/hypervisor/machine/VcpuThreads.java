package dev.stardust.hypervisor.machine;

import dev.stardust.hypervisor.kvm.KvmVcpu;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.BooleanSupplier;

/**
 * Controls all vCPU threads of a machine together. Each command is sent to all threads before waiting for any of them.
 */
final class VcpuThreads {
    private final String machine;
    private final VcpuThread.ExitHandler handler;
    private final Map<Integer, VcpuThread> byId = new ConcurrentHashMap<>();
    private final Collection<VcpuThread> threads = byId.values();
    private final AtomicLong exitsOfRemoved = new AtomicLong();

    VcpuThreads(String machine, VcpuThread.ExitHandler handler) {
        this.machine = machine;
        this.handler = handler;
    }

    /** Starts a parked thread for a vCPU. */
    synchronized void add(int id, KvmVcpu vcpu) {
        byId.put(id, new VcpuThread(machine, id, vcpu, handler));
    }

    /** Stops the thread of a vCPU and waits for it to exit. */
    void remove(int id) {
        VcpuThread thread = byId.get(id);
        thread.askToEnd();
        thread.awaitEnd();
        byId.remove(id);
        exitsOfRemoved.addAndGet(thread.exits());
    }

    /** Runs a task while no vCPU executes guest code, and returns its result. */
    synchronized boolean outsideGuest(BooleanSupplier task) {
        List<VcpuThread> all = List.copyOf(threads);
        all.forEach(VcpuThread::block);
        try {
            return task.getAsBoolean();
        } finally {
            all.forEach(VcpuThread::unblock);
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
        return exitsOfRemoved.get()
                + threads.stream().mapToLong(VcpuThread::exits).sum();
    }

    List<Integer> tids() {
        return threads.stream().map(VcpuThread::tid).toList();
    }
}
