package dev.stardust.hypervisor.machine;

import dev.stardust.hypervisor.kvm.KvmVcpu;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.locks.Condition;
import java.util.concurrent.locks.ReentrantLock;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The thread that runs one vCPU. The thread is either running or parked, and other threads control it through commands.
 * A parked thread is outside KVM_RUN, with the vCPU at an instruction boundary.
 *
 * <p>No command can be lost. The sender sets the command, then sets {@code immediate_exit}, then sends the signal. A
 * thread that has not yet entered KVM_RUN sees {@code immediate_exit}, and a thread inside it is interrupted. Only the
 * vCPU thread clears {@code immediate_exit}. It does so under the command lock, and only if the current command is to
 * run.
 */
final class VcpuThread {
    /** Handles a vCPU's VM exits on the vCPU's thread. */
    interface ExitHandler {
        /**
         * Handles the exit that {@code vcpu.exit()} describes.
         *
         * @return whether the vCPU may continue
         */
        boolean handle(KvmVcpu vcpu);

        /** Called when the vCPU has failed and cannot continue. */
        void failed(String reason);
    }

    private enum Command {
        PARK,
        RUN,
        END
    }

    private static final Logger LOG = LoggerFactory.getLogger(VcpuThread.class);
    private static final long STACK_BYTES = 256 << 10;
    private static final int MAX_NAME = 15;
    private static final long PARK_TIMEOUT_NS = TimeUnit.SECONDS.toNanos(30);

    private final KvmVcpu vcpu;
    private final ExitHandler handler;
    private final Thread thread;
    private final ReentrantLock lock = new ReentrantLock();
    private final Condition changed = lock.newCondition();

    /** Held by the thread during KVM_RUN. */
    private final Semaphore inGuest = new Semaphore(1);

    /** Passed on the way to {@link #inGuest}, so that the thread cannot overtake a caller of {@link #block}. */
    private final Semaphore turnstile = new Semaphore(1);

    private volatile Command command = Command.PARK;
    private boolean parked = true;
    private volatile int tid;
    private final AtomicLong exits = new AtomicLong();

    VcpuThread(String machine, int id, KvmVcpu vcpu, ExitHandler handler) {
        this.vcpu = vcpu;
        this.handler = handler;
        String name = "vcpu" + id + "-" + machine;
        thread = new Thread(null, this::main, name.substring(0, Math.min(name.length(), MAX_NAME)), STACK_BYTES);
        thread.setDaemon(true);
        thread.start();
    }

    /** Lets the vCPU run. */
    void resume() {
        sendCommand(Command.RUN);
    }

    /** Asks the vCPU to park and returns immediately. Thread-safe. A later resume cancels the request. */
    void askToPark() {
        lock.lock();
        try {
            if (command == Command.RUN) {
                sendCommand(Command.PARK);
            }
        } finally {
            lock.unlock();
        }
    }

    /**
     * Waits until the vCPU is parked. Must not be called from the vCPU's own thread.
     *
     * @throws MachineException if the vCPU does not park within 30 s
     */
    void awaitParked() {
        lock.lock();
        try {
            awaitParkedLocked();
        } finally {
            lock.unlock();
        }
    }

    private void awaitParkedLocked() {
        boolean interrupted = false;
        long left = PARK_TIMEOUT_NS;
        while (!parked && left > 0) {
            try {
                left = changed.awaitNanos(left);
            } catch (InterruptedException e) {
                interrupted = true;
            }
        }
        if (interrupted) {
            Thread.currentThread().interrupt();
        }
        if (!parked) {
            throw new MachineException("vCPU thread " + thread.getName() + " did not pause within 30 s");
        }
    }

    /**
     * Keeps the thread out of KVM_RUN until {@link #unblock}. Unlike parking, this does not wait for the exit handler,
     * so the caller may hold a device's lock.
     */
    void block() {
        turnstile.acquireUninterruptibly();
        lock.lock();
        try {
            kick();
        } finally {
            lock.unlock();
        }
        inGuest.acquireUninterruptibly();
    }

    void unblock() {
        inGuest.release();
        turnstile.release();
    }

    /** Asks the thread to exit and returns immediately. */
    void askToEnd() {
        sendCommand(Command.END);
    }

    /** Waits for the thread to exit after {@link #askToEnd}. */
    void awaitEnd() {
        boolean interrupted = false;
        while (thread.isAlive()) {
            try {
                thread.join();
            } catch (InterruptedException e) {
                interrupted = true;
            }
        }
        if (interrupted) {
            Thread.currentThread().interrupt();
        }
    }

    /** Exits to user space so far. */
    long exits() {
        return exits.get();
    }

    private void sendCommand(Command next) {
        lock.lock();
        try {
            command = next;
            if (next == Command.RUN) {
                changed.signalAll();
                return;
            }
            kick();
            changed.signalAll();
        } finally {
            lock.unlock();
        }
    }

    private void kick() {
        vcpu.requestExit();
        if (!parked) {
            KickSignal.send(tid);
        }
    }

    private void main() {
        tid = KickSignal.currentThread();
        while (awaitRun()) {
            try {
                runUntilParked();
            } catch (RuntimeException | Error e) {
                LOG.error("vCPU thread {} failed", thread.getName(), e);
                parkMyself();
                handler.failed(e.getMessage());
            }
        }
    }

    /** Parks until the next command. Returns true to run, or false to exit. */
    private boolean awaitRun() {
        lock.lock();
        try {
            parked = true;
            changed.signalAll();
            while (command == Command.PARK) {
                changed.awaitUninterruptibly();
            }
            if (command == Command.END) {
                return false;
            }
            vcpu.clearExitRequest();
            parked = false;
            return true;
        } finally {
            lock.unlock();
        }
    }

    private void runUntilParked() {
        while (command == Command.RUN) {
            if (!enterGuest()) {
                clearStaleExitRequest();
            } else if (!handleExit()) {
                parkMyself();
            }
        }
        completePendingIo();
    }

    private boolean enterGuest() {
        turnstile.acquireUninterruptibly();
        inGuest.acquireUninterruptibly();
        turnstile.release();
        try {
            return vcpu.run();
        } finally {
            inGuest.release();
        }
    }

    private boolean handleExit() {
        exits.lazySet(exits.getPlain() + 1); // Only this thread writes the counter.
        return handler.handle(vcpu);
    }

    /**
     * Lets the kernel complete a handled PIO or MMIO exit without running more guest code. Until then, the registers
     * are not at an instruction boundary. A multi-part access exits once per part.
     */
    private void completePendingIo() {
        vcpu.requestExit();
        while (enterGuest()) {
            handleExit();
        }
    }

    /**
     * Clears the exit request of {@link #block}, or of a PARK that was replaced by RUN before this thread saw it.
     * Otherwise the vCPU could not enter the guest.
     */
    private void clearStaleExitRequest() {
        lock.lock();
        try {
            if (command == Command.RUN) {
                vcpu.clearExitRequest();
            }
        } finally {
            lock.unlock();
        }
    }

    /** Parks the vCPU after the guest has stopped, unless another command arrived in the meantime. */
    private void parkMyself() {
        lock.lock();
        try {
            if (command == Command.RUN) {
                command = Command.PARK;
            }
        } finally {
            lock.unlock();
        }
    }

    /** Returns the kernel's id of the thread, or 0 until it has started. */
    int tid() {
        return tid;
    }
}
