package dev.stardust.hypervisor.kvm;

import dev.stardust.hypervisor.memory.MemoryRegion;
import dev.stardust.hypervisor.memory.MemoryRegion.Kind;
import java.lang.ref.Reference;
import java.util.ArrayList;
import java.util.List;
import org.agrona.concurrent.UnsafeBuffer;

/** A handle to a KVM virtual machine. Closing it closes its vCPUs first. */
public final class KvmVm extends KvmFd {
    /** Number of interrupt chips that {@link #getIrqchip} accepts: two PICs and the IOAPIC. */
    public static final int IRQCHIPS = 3;

    private static final int LOG_DIRTY_PAGES = 1;
    private static final int READ_ONLY = 2;
    private static final int PIT_WITH_PORT_61 = 1;
    private static final int DATAMATCH = 1;
    private static final int DEASSIGN = 4;

    private final int runSize;
    private final int[] msrIndices;
    private final List<KvmVcpu> vcpus = new ArrayList<>();

    KvmVm(int fd, int runSize, int[] msrIndices) {
        super(fd);
        this.runSize = runSize;
        this.msrIndices = msrIndices;
    }

    /**
     * Reserves the guest-physical pages that KVM needs for real mode on Intel CPUs: three for the TSS and one for the
     * identity map.
     */
    public void setTssAddress(long tssAddress, long identityMapAddress) {
        UnsafeBuffer address = struct(Long.BYTES);
        address.putLong(0, identityMapAddress);
        call(KvmIoctl.KVM_SET_IDENTITY_MAP_ADDR, address);
        call(KvmIoctl.KVM_SET_TSS_ADDR, tssAddress);
    }

    /**
     * Creates or changes a memory slot. An empty region deletes the slot.
     *
     * @param region the memory behind the slot; it must stay mapped until the VM is closed
     * @param logDirty whether the kernel tracks the pages that the guest writes
     */
    public void setMemory(int slot, MemoryRegion region, boolean logDirty) {
        int flags = (region.kind() == Kind.ROM ? READ_ONLY : 0) | (logDirty ? LOG_DIRTY_PAGES : 0);
        UnsafeBuffer struct = struct(KvmStructs.KvmUserspaceMemoryRegion.SIZE);
        struct.putInt(KvmStructs.KvmUserspaceMemoryRegion.SLOT, slot);
        struct.putInt(KvmStructs.KvmUserspaceMemoryRegion.FLAGS, flags);
        struct.putLong(KvmStructs.KvmUserspaceMemoryRegion.GUEST_PHYS_ADDR, region.guestAddress());
        struct.putLong(KvmStructs.KvmUserspaceMemoryRegion.MEMORY_SIZE, region.sizeBytes());
        struct.putLong(KvmStructs.KvmUserspaceMemoryRegion.USERSPACE_ADDR, region.address());
        call(KvmIoctl.KVM_SET_USER_MEMORY_REGION, struct);
    }

    /**
     * Fetches the slot's dirty bitmap and atomically clears it in the kernel.
     *
     * @param bitmap native memory with one bit per page starting at {@code offset}, rounded up to 8 bytes
     */
    public void getDirtyLog(int slot, UnsafeBuffer bitmap, int offset) {
        UnsafeBuffer log = struct(KvmStructs.KvmDirtyLog.SIZE);
        log.putInt(KvmStructs.KvmDirtyLog.SLOT, slot);
        log.putLong(KvmStructs.KvmDirtyLog.DIRTY_BITMAP, bitmap.addressOffset() + offset);
        try {
            call(KvmIoctl.KVM_GET_DIRTY_LOG, log);
        } finally {
            Reference.reachabilityFence(bitmap);
        }
    }

    /** Creates the in-kernel PICs and IOAPIC. Each vCPU created afterwards has a local APIC. */
    public void createIrqchip() {
        call(KvmIoctl.KVM_CREATE_IRQCHIP, 0);
    }

    /**
     * Creates the in-kernel 8254 interval timer and its port 0x61. Call this after {@link #createIrqchip}. The timer
     * uses a kernel thread.
     */
    public void createPit() {
        UnsafeBuffer config = struct(KvmStructs.KvmPitConfig.SIZE);
        config.putInt(KvmStructs.KvmPitConfig.FLAGS, PIT_WITH_PORT_61);
        call(KvmIoctl.KVM_CREATE_PIT2, config);
    }

    public KvmVcpu createVcpu(int id) {
        KvmVcpu vcpu = new KvmVcpu(call(KvmIoctl.KVM_CREATE_VCPU, id), runSize, msrIndices);
        vcpus.add(vcpu);
        return vcpu;
    }

    /** Returns a handle to one input line of the interrupt controllers. */
    public KvmIrqLine irqLine(int gsi) {
        return new KvmIrqLine(this, gsi);
    }

    /** Registers an eventfd that raises an edge-triggered interrupt on the given line. */
    public void addIrqfd(int eventFd, int gsi) {
        UnsafeBuffer irqfd = struct(KvmStructs.KvmIrqfd.SIZE);
        irqfd.putInt(KvmStructs.KvmIrqfd.FD, eventFd);
        irqfd.putInt(KvmStructs.KvmIrqfd.GSI, gsi);
        call(KvmIoctl.KVM_IRQFD, irqfd);
    }

    /**
     * Registers an eventfd that is signalled when the guest writes a given value to an MMIO address. Such a write does
     * not exit to user space.
     *
     * @param length the size of the write in bytes
     * @param value the value to match
     */
    public void addIoeventfd(int eventFd, long address, int length, long value) {
        ioeventfd(eventFd, address, length, value, DATAMATCH);
    }

    /** Undoes {@link #addIoeventfd}. Unlike an irqfd, an ioeventfd stays registered when it is closed. */
    public void removeIoeventfd(int eventFd, long address, int length, long value) {
        ioeventfd(eventFd, address, length, value, DATAMATCH | DEASSIGN);
    }

    private void ioeventfd(int eventFd, long address, int length, long value, int flags) {
        UnsafeBuffer ioeventfd = struct(KvmStructs.KvmIoeventfd.SIZE);
        ioeventfd.putLong(KvmStructs.KvmIoeventfd.DATAMATCH, value);
        ioeventfd.putLong(KvmStructs.KvmIoeventfd.ADDR, address);
        ioeventfd.putInt(KvmStructs.KvmIoeventfd.LEN, length);
        ioeventfd.putInt(KvmStructs.KvmIoeventfd.FD, eventFd);
        ioeventfd.putInt(KvmStructs.KvmIoeventfd.FLAGS, flags);
        call(KvmIoctl.KVM_IOEVENTFD, ioeventfd);
    }

    /** Returns the VM's {@code kvm_clock_data}. */
    public UnsafeBuffer getClock() {
        UnsafeBuffer clock = struct(KvmStructs.KvmClockData.SIZE);
        call(KvmIoctl.KVM_GET_CLOCK, clock);
        return clock;
    }

    /** Sets the VM's clock, in nanoseconds since it was started. */
    public void setClock(long nanoseconds) {
        UnsafeBuffer clock = struct(KvmStructs.KvmClockData.SIZE);
        clock.putLong(KvmStructs.KvmClockData.CLOCK, nanoseconds);
        call(KvmIoctl.KVM_SET_CLOCK, clock);
    }

    /** Returns the {@code kvm_irqchip} state of chip 0, 1 or 2. */
    public UnsafeBuffer getIrqchip(int chip) {
        UnsafeBuffer state = struct(KvmStructs.KvmIrqchip.SIZE);
        state.putInt(KvmStructs.KvmIrqchip.CHIP_ID, chip);
        call(KvmIoctl.KVM_GET_IRQCHIP, state);
        return state;
    }

    /** Restores the {@code kvm_irqchip} state of the chip that the structure identifies. */
    public void setIrqchip(UnsafeBuffer state) {
        call(KvmIoctl.KVM_SET_IRQCHIP, state);
    }

    @Override
    public void close() {
        vcpus.forEach(KvmVcpu::close);
        super.close();
    }
}
