package dev.stardust.hypervisor.virtio;

import static dev.stardust.hypervisor.virtio.MmioRegisters.*;

import dev.stardust.hypervisor.libc.EventFd;
import dev.stardust.hypervisor.memory.GuestFaultException;
import dev.stardust.hypervisor.memory.GuestMemory;
import dev.stardust.hypervisor.metrics.Counter;
import dev.stardust.hypervisor.platform.BusDevice;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.locks.ReentrantLock;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The virtio-mmio transport, which exposes a virtio device through memory-mapped registers (virtio 1.2, section 4.2,
 * version 2). vCPU threads access the registers, and a {@link QueueWorker} serves the queues. If the driver violates
 * the protocol, the device sets {@code DEVICE_NEEDS_RESET} and stops until it is reset.
 *
 * <p>A new transport is paused and serves nothing until {@link #resume()}.
 */
public final class MmioTransport implements BusDevice, AutoCloseable {
    /** The size of the register area in guest-physical address space. */
    public static final int SIZE = 0x1000;

    /** The notification register's offset. A 4-byte write of a queue's index to it must signal {@link #notifyFd}. */
    public static final int NOTIFY_OFFSET = QUEUE_NOTIFY;

    private static final Logger LOG = LoggerFactory.getLogger(MmioTransport.class);
    private static final int REGISTER_WIDTH = 4;

    private static final int DRIVER_BITS = STATUS_BITS & ~NEEDS_RESET;

    private final VirtioDevice device;
    private final GuestMemory memory;
    private final EventFd interrupt;
    private final FaultListener faults;
    private final VirtQueue[] queues;
    private final EventFd[] notifyFds;
    private final ServedQueue[] served;
    private final List<Wakeup> wakeups;

    /**
     * Held while serving requests and while changing the state that they depend on. It is fair, so that serving cannot
     * starve other threads.
     */
    private final ReentrantLock lock = new ReentrantLock(true);

    private final IoScheduler tasks = new IoScheduler(this::taskFinished);

    /** Whether the device has started a task since the last drain. */
    private boolean unsettled;

    /** The number of threads that wait for the device's tasks. No queue is served meanwhile. */
    private int draining;

    private final FeatureRegisters features;
    private final AtomicBits status = new AtomicBits();
    private final AtomicBits interruptStatus = new AtomicBits();
    private final Counter faultCount = new Counter();
    private volatile String lastFault = "";
    private final AtomicInteger configGeneration = new AtomicInteger();
    private boolean paused = true;
    private boolean closed;
    private int queueSel;

    /**
     * Creates a transport in its power-on state.
     *
     * @param interrupt signalled to interrupt the driver; the caller closes it
     * @param faults notified when the device stops because of a fault
     */
    public MmioTransport(VirtioDevice device, GuestMemory memory, EventFd interrupt, FaultListener faults) {
        this.device = device;
        this.memory = memory;
        this.interrupt = interrupt;
        this.faults = faults;
        features = new FeatureRegisters(device.features() | VirtioFeatures.OFFERED);
        queues = new VirtQueue[device.queueCount()];
        notifyFds = new EventFd[queues.length];
        int longest = 0;
        for (int i = 0; i < queues.length; i++) {
            queues[i] = new VirtQueue(memory, device.queueMaxSize(i));
            notifyFds[i] = new EventFd();
            longest = Math.max(longest, device.queueMaxSize(i));
        }
        DescriptorChain chain = new DescriptorChain(memory, longest);
        served = new ServedQueue[queues.length];
        for (int i = 0; i < queues.length; i++) {
            int queue = i;
            served[i] = new ServedQueue(queues[i], notifyFds[i], chain, lock, task -> start(queue, task));
        }
        device.attach(new Host());
        wakeups = device.wakeups();
    }

    private final class Host implements DeviceHost {
        @Override
        public void configChanged() {
            configGeneration.incrementAndGet();
            if (status.has(DRIVER_OK)) {
                raise(INTERRUPT_CONFIG_CHANGE);
            }
        }

        @Override
        public void wake(int queue) {
            notifyFds[queue].signal();
        }

        @Override
        public GuestMemory memory() {
            return memory;
        }

        @Override
        public RemoteQueue queue(int queue) {
            return queues[queue].ready() ? queues[queue].remote(notifyFds[queue]) : null;
        }

        @Override
        public void interrupt() {
            raise(INTERRUPT_USED_BUFFER);
        }
    }

    /** Returns whether another process reads {@link #notifyFd}. */
    boolean servedElsewhere() {
        return device.servedElsewhere();
    }

    /** Returns the device's own descriptors that trigger serving a queue. */
    List<Wakeup> wakeups() {
        return wakeups;
    }

    /** Returns whether the device is stopped until its driver resets it. */
    public boolean stopped() {
        return status.has(NEEDS_RESET);
    }

    /** Returns whether a driver uses the device or is setting it up. */
    boolean hasDriver() {
        return (status.get() & (MmioRegisters.DRIVER | DRIVER_OK)) != 0 && !status.has(FAILED);
    }

    /** Returns the number of protocol violations by the driver. */
    public long faults() {
        return faultCount.get();
    }

    /** Returns the driver's most recent protocol violation, or an empty string. */
    public String lastFault() {
        return lastFault;
    }

    /** Number of queues. */
    public int queueCount() {
        return queues.length;
    }

    /** Returns the eventfd that is signalled when the driver adds requests to a queue. The transport owns it. */
    public EventFd notifyFd(int queue) {
        return notifyFds[queue];
    }

    @Override
    public long read(long offset, int width) {
        if (offset >= CONFIG) {
            return device.readConfig(offset - CONFIG, width);
        }
        if (width != REGISTER_WIDTH || offset < 0) {
            return 0;
        }
        return Integer.toUnsignedLong(readRegister((int) offset));
    }

    @Override
    public void write(long offset, int width, long value) {
        if (offset >= CONFIG) {
            device.writeConfig(offset - CONFIG, width, value);
        } else if (width == REGISTER_WIDTH && offset >= 0) {
            writeRegister((int) offset, (int) value);
        }
    }

    private int readRegister(int register) {
        // Interrupt handlers read these two registers, so they must not block on an in-flight request.
        if (register == INTERRUPT_STATUS) {
            return interruptStatus.get();
        }
        if (register == STATUS) {
            return status.get();
        }
        if (register == CONFIG_GENERATION) {
            return configGeneration.get();
        }
        if (register >= SHM_LEN_LOW && register <= SHM_BASE_HIGH) {
            return -1; // no shared memory regions
        }
        lock.lock();
        try {
            return switch (register) {
                case MAGIC_VALUE -> MAGIC;
                case VERSION -> MODERN;
                case DEVICE_ID -> device.deviceId();
                case VENDOR_ID -> VENDOR;
                case DEVICE_FEATURES -> features.readDevice();
                case QUEUE_NUM_MAX -> hasQueue() ? queues[queueSel].maxSize() : 0;
                case QUEUE_READY -> hasQueue() && queues[queueSel].ready() ? 1 : 0;
                default -> 0;
            };
        } finally {
            lock.unlock();
        }
    }

    private void writeRegister(int register, int value) {
        if (register == QUEUE_NOTIFY) {
            if (value >= 0 && value < notifyFds.length) {
                notifyFds[value].signal();
            }
            return;
        }
        if (register == INTERRUPT_ACK) {
            interruptStatus.clear(value);
            return;
        }
        lock.lock();
        try {
            switch (register) {
                case DEVICE_FEATURES_SEL -> features.selectDevice(value);
                case DRIVER_FEATURES_SEL -> features.selectDriver(value);
                case DRIVER_FEATURES -> writeDriverFeatures(value);
                case QUEUE_SEL -> queueSel = value;
                case QUEUE_READY -> writeQueueReady(value);
                case STATUS -> writeStatus(value);
                default -> {
                    if (hasQueue()) {
                        queues[queueSel].writeSetup(register, value);
                    }
                }
            }
        } finally {
            lock.unlock();
        }
    }

    private void writeDriverFeatures(int value) {
        if (!status.has(FEATURES_OK)) {
            features.writeDriver(value);
        }
    }

    private boolean hasQueue() {
        return queueSel >= 0 && queueSel < queues.length;
    }

    private void writeQueueReady(int value) {
        if (!hasQueue()) {
            return;
        }
        VirtQueue queue = queues[queueSel];
        if (value != 1) {
            if (queue.ready()) {
                drain();
            }
            queue.disable();
        } else if (!queue.ready() && !status.has(NEEDS_RESET)) {
            try {
                queue.enable();
            } catch (VirtioFaultException e) {
                fault("queue " + queueSel + ": " + e.getMessage());
            }
        }
    }

    /** Status bits are only added, until the driver writes zero. A bit that is not allowed yet is ignored. */
    private void writeStatus(int value) {
        if (value == 0) {
            reset();
            return;
        }
        int added = value & DRIVER_BITS & ~status.get();
        if ((added & FEATURES_OK) != 0 && !features.acceptable()) {
            added &= ~FEATURES_OK;
        }
        if ((added & DRIVER_OK) != 0 && !status.has(FEATURES_OK)) {
            added &= ~DRIVER_OK;
        }
        if ((added & DRIVER_OK) != 0) {
            activate();
        }
        status.set(added);
        if ((added & DRIVER_OK) != 0) {
            kickAll();
        }
    }

    private void activate() {
        for (VirtQueue queue : queues) {
            queue.useFeatures(features.driver());
        }
        device.activate(features.driver());
    }

    private void reset() {
        drain();
        device.reset();
        for (VirtQueue queue : queues) {
            queue.reset();
        }
        features.reset();
        queueSel = 0;
        interruptStatus.replace(0);
        status.replace(0);
    }

    private void kickAll() {
        for (EventFd notify : notifyFds) {
            notify.signal();
        }
    }

    private void raise(int bit) {
        interruptStatus.set(bit);
        interrupt.signal();
    }

    private void fault(String message) {
        if (status.set(NEEDS_RESET)) {
            faultCount.increment();
            lastFault = message;
            if (status.has(DRIVER_OK)) {
                raise(INTERRUPT_CONFIG_CHANGE);
            }
            faults.onFault("virtio device " + device.deviceId() + " stopped until its driver resets it: " + message);
        }
    }

    /** Serves a queue's pending requests. The worker calls this when the queue is notified. */
    void serve(int queue) {
        lock.lock();
        try {
            if (closed) {
                return;
            }
            if (!device.servedElsewhere()) {
                notifyFds[queue].drain();
            }
            serveIfRunning(queue);
        } finally {
            lock.unlock();
        }
    }

    private void serveIfRunning(int queue) {
        if (!paused
                && draining == 0
                && queues[queue].ready()
                && (status.get() & (DRIVER_OK | NEEDS_RESET | FAILED)) == DRIVER_OK) {
            runTurn(queue, false);
        }
    }

    /** Selects whether tasks run on I/O threads, or on the thread that calls {@link #serve}. */
    void useThreads(boolean on) {
        tasks.useThreads(on);
    }

    private void start(int queue, IoTask task) {
        unsettled = true;
        task.prepare(queue);
        tasks.start(task);
    }

    /** Completes the request on its I/O thread if possible, which saves waking the worker. */
    private void taskFinished(int queue) {
        if (lock.hasQueuedThreads() || !lock.tryLock()) {
            notifyFds[queue].signal();
            return;
        }
        try {
            serveIfRunning(queue);
        } finally {
            lock.unlock();
        }
    }

    /** Leaves no request in flight. It releases the lock while it waits, or the shared worker would wait too. */
    private void drain() {
        if (!tasks.isIdle()) {
            draining++;
            lock.unlock();
            try {
                tasks.drain();
            } finally {
                lock.lock();
                draining--;
            }
            unsettled = true; // Another drain may have finished first, and its notifications were ignored.
        }
        if (unsettled && !closed) {
            unsettled = false;
            for (int queue = 0; queue < queues.length; queue++) {
                runTurn(queue, true);
            }
            kickAll();
        }
    }

    private void runTurn(int index, boolean settles) {
        ServedQueue turn = served[index];
        try {
            turn.beginTurn();
            if (settles) {
                device.settle(index, turn);
            } else {
                device.serve(index, turn);
            }
            if (turn.interrupts()) {
                raise(INTERRUPT_USED_BUFFER);
            }
        } catch (VirtioFaultException | GuestFaultException e) {
            fault("queue " + index + ": " + e.getMessage());
        } catch (RuntimeException | InternalError e) {
            // InternalError is how the JVM reports that mapped memory could not be read, as on a truncated base file.
            LOG.error("virtio device {} failed", device.deviceId(), e);
            fault("queue " + index + ": internal error: " + e);
        }
    }

    /** Waits for in-flight requests and stops serving until {@link #resume()}. Idempotent. */
    public void pause() {
        lock.lock();
        try {
            paused = true;
            drain();
        } finally {
            lock.unlock();
        }
    }

    /** Resumes serving, starting with requests that were queued during the pause or before a restore. */
    public void resume() {
        lock.lock();
        try {
            paused = false;
            kickAll();
            if (device.servedElsewhere() && status.has(DRIVER_OK)) {
                raise(INTERRUPT_USED_BUFFER); // Completions during the pause raised no interrupt.
            }
            if (interruptStatus.get() != 0) {
                // An interrupt that was in flight during the save may be lost. A spurious one is harmless.
                interrupt.signal();
            }
        } finally {
            lock.unlock();
        }
    }

    /**
     * Returns the state of the transport, its queues and its device.
     *
     * @throws IllegalStateException if the transport is not paused
     */
    public byte[] save() {
        lock.lock();
        try {
            requirePaused();
            TransportState state = new TransportState(
                    device.deviceId(),
                    status.get(),
                    interruptStatus.get(),
                    features.driver(),
                    features.deviceSelect(),
                    features.driverSelect(),
                    queueSel,
                    Arrays.stream(queues).map(VirtQueue::save).toArray(TransportState.Queue[]::new),
                    device.save());
            return state.toBytes();
        } finally {
            lock.unlock();
        }
    }

    /**
     * Restores a state from {@link #save}, which may come from another process. The transport must be paused.
     *
     * @throws IllegalArgumentException if the state is corrupt or belongs to a different device; the transport is
     *     then reset
     */
    public void restore(byte[] bytes) {
        lock.lock();
        try {
            requirePaused();
            reset();
            TransportState state = TransportState.parse(bytes);
            try {
                apply(state);
            } catch (VirtioFaultException | IllegalArgumentException e) {
                reset();
                throw new IllegalArgumentException(
                        "cannot restore virtio device " + device.deviceId() + ": " + e.getMessage(), e);
            }
        } finally {
            lock.unlock();
        }
    }

    private void apply(TransportState state) {
        if (state.deviceId() != device.deviceId() || state.queues().length != queues.length) {
            throw new IllegalArgumentException("the saved state is for device type " + state.deviceId() + " with "
                    + state.queues().length + " queues, but this device is of type " + device.deviceId() + " with "
                    + queues.length + " queues");
        }
        features.restore(state.driverFeatures(), state.deviceFeaturesSel(), state.driverFeaturesSel());
        if ((state.status() & FEATURES_OK) != 0 && !features.acceptable()) {
            throw new IllegalArgumentException("the guest driver uses features 0x" + Long.toHexString(features.driver())
                    + ", but this device offers 0x" + Long.toHexString(features.offered()));
        }
        if ((state.status() & ~ACKNOWLEDGE) == 0) {
            device.restoreUnused(state.device());
        } else {
            device.restore(state.device());
        }
        for (int i = 0; i < queues.length; i++) {
            queues[i].restore(state.queues()[i]);
        }
        queueSel = state.queueSel();
        if ((state.status() & DRIVER_OK) != 0) {
            activate();
        }
        interruptStatus.replace(state.interruptStatus());
        status.replace(state.status());
    }

    private void requirePaused() {
        if (!paused) {
            throw new IllegalStateException("the device is not paused");
        }
    }

    /**
     * Waits for in-flight requests, and closes the device and the notification descriptors. Detach the transport from
     * its worker first.
     */
    @Override
    public void close() {
        pause();
        lock.lock();
        try {
            if (!closed) {
                closed = true;
                device.close();
                for (EventFd notify : notifyFds) {
                    notify.close();
                }
            }
        } finally {
            lock.unlock();
        }
    }
}
