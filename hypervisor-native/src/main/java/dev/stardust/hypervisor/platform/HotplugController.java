package dev.stardust.hypervisor.platform;

/**
 * The registers through which the guest's ACPI code learns of added and removed hardware. Each is a 32-bit mask of
 * slots or vCPUs. Thread-safe.
 *
 * <pre>
 *   +0   occupied device slots
 *   +4   present vCPUs
 *   +8   added vCPUs; a read clears it
 *   +12  vCPUs to eject; a read clears it, and a write reports ejected vCPUs
 * </pre>
 */
public final class HotplugController implements BusDevice {
    public static final int BASE = 0x620;
    public static final int PORTS = 16;

    static final int SLOTS = 0;
    static final int CPUS = 4;
    static final int INSERTED = 8;
    static final int EJECT = 12;

    private final Runnable notifyGuest;
    private int slots;
    private int cpus;
    private int inserted;
    private int unreadEjects;

    /** The vCPUs that the guest may eject. */
    private int removing;

    public HotplugController(int cpus, int slots, Runnable notifyGuest) {
        this.cpus = cpus;
        this.slots = slots;
        this.notifyGuest = notifyGuest;
    }

    @Override
    public synchronized long read(long offset, int width) {
        if (width != Integer.BYTES) {
            return 0;
        }
        int value = 0;
        switch ((int) offset) {
            case SLOTS -> value = slots;
            case CPUS -> value = cpus;
            case INSERTED -> {
                value = inserted;
                inserted = 0;
            }
            case EJECT -> {
                value = unreadEjects;
                unreadEjects = 0;
            }
            default -> {}
        }
        return Integer.toUnsignedLong(value);
    }

    @Override
    public synchronized void write(long offset, int width, long value) {
        if (offset == EJECT && width == Integer.BYTES) {
            cpus &= ~((int) value & removing);
            offerCpus((int) value); // A vCPU that was ejected too late, or without a request, stays present.
        }
    }

    /** Notifies the guest of the present vCPUs in a mask. */
    public synchronized void offerCpus(int mask) {
        if ((mask & cpus) != 0) {
            inserted |= mask & cpus;
            notifyGuest.run();
        }
    }

    public synchronized void addCpu(int cpu) {
        cpus |= 1 << cpu;
        offerCpus(1 << cpu);
    }

    /** Asks the guest to eject a vCPU, which it may do until {@link #endEject}. */
    public synchronized void requestEject(int cpu) {
        removing = 1 << cpu;
        unreadEjects = removing;
        notifyGuest.run();
    }

    public synchronized void endEject() {
        removing = 0;
        unreadEjects = 0;
    }

    public synchronized void addSlot(int slot) {
        slots |= 1 << slot;
        notifyGuest.run();
    }

    public synchronized void removeSlot(int slot) {
        slots &= ~(1 << slot);
    }

    public synchronized boolean hasCpu(int cpu) {
        return (cpus & (1 << cpu)) != 0;
    }

    public synchronized int cpus() {
        return cpus;
    }

    public synchronized int slots() {
        return slots;
    }

    public synchronized int insertedCpus() {
        return inserted;
    }
}
