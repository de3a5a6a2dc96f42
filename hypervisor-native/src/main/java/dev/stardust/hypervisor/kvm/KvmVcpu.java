package dev.stardust.hypervisor.kvm;

import dev.stardust.hypervisor.libc.Errno;
import dev.stardust.hypervisor.libc.Libc;
import dev.stardust.hypervisor.libc.MappedMemory;
import org.agrona.concurrent.UnsafeBuffer;

/**
 * A handle to a KVM vCPU. Only one thread at a time may call it, except for {@link #requestExit()}, which is
 * thread-safe.
 */
public final class KvmVcpu extends KvmFd {
    /** A value that a guest reaches only after decades. */
    private static final long DISTANT_TSC = 1L << 62;

    // Intel SDM volume 4, table 2-2.
    private static final int MISC_ENABLE = 0x1a0;
    private static final long FAST_STRINGS = 1;
    private static final int MTRR_DEFAULT_TYPE = 0x2ff;
    private static final long MTRR_ON = 1 << 11;
    private static final long WRITE_BACK = 6;

    /** The TSC frequency difference that KVM itself tolerates. */
    private static final int TSC_TOLERANCE_PPM = 250;

    private final int[] msrIndices;
    private final MappedMemory runPages;
    private final UnsafeBuffer run;
    private final VcpuExit exit;

    KvmVcpu(int fd, int runSize, int[] msrIndices) {
        super(fd);
        this.msrIndices = msrIndices;
        runPages = MappedMemory.shared(fd, runSize);
        run = new UnsafeBuffer(runPages.address(), runSize);
        exit = new VcpuExit(run);
    }

    /**
     * Runs the guest until the next VM exit. KVM first completes the I/O of the previous exit.
     *
     * @return true if {@link #exit()} describes a new exit; false if a signal or {@link #requestExit()} interrupted
     *     the run, or if the vCPU is waiting to be started by another vCPU
     * @throws KvmException if the kernel refuses to run the vCPU
     */
    public boolean run() {
        if (Libc.C.ioctl(fd(), KvmIoctl.KVM_RUN.number(), 0) >= 0) {
            return true;
        }
        int errno = Libc.errno();
        if (errno == Errno.EINTR || errno == Errno.EAGAIN) {
            return false;
        }
        throw new KvmException("KVM_RUN failed: " + Errno.text(errno), errno);
    }

    /** Returns the exit that ended the last {@link #run()}. */
    public VcpuExit exit() {
        return exit;
    }

    /** Makes {@link #run()} return immediately until {@link #clearExitRequest()} is called. Thread-safe. */
    public void requestExit() {
        run.putByteVolatile(KvmRunLayout.IMMEDIATE_EXIT, (byte) 1);
    }

    /** Cancels {@link #requestExit()}. */
    public void clearExitRequest() {
        run.putByteVolatile(KvmRunLayout.IMMEDIATE_EXIT, (byte) 0);
    }

    /** Sets the vCPU's CPUID leaves. Must be called before the first run. */
    public void setCpuid(Cpuid cpuid) {
        call(KvmIoctl.KVM_SET_CPUID2, cpuid.struct());
    }

    /**
     * Notifies the guest that it was paused, so that its watchdogs do not fire. Has no effect if the guest does not use
     * kvm-clock.
     */
    public void tellPaused() {
        if (Libc.C.ioctl(fd(), KvmIoctl.KVM_KVMCLOCK_CTRL.number(), 0) < 0 && Libc.errno() != Errno.EINVAL) {
            throw new KvmException("KVM_KVMCLOCK_CTRL failed: " + Errno.text(Libc.errno()), Libc.errno());
        }
    }

    /** Returns the guest's TSC frequency in kHz. */
    public int tscKhz() {
        return call(KvmIoctl.KVM_GET_TSC_KHZ, 0);
    }

    /**
     * Sets the guest's TSC to its saved frequency, unless this host's frequency is already within normal oscillator
     * tolerance.
     *
     * @param khz the saved frequency, or 0 if unknown
     * @return false if the frequency could not be set, which is harmless for a guest that uses kvm-clock
     */
    public boolean keepTscKhz(int khz) {
        try {
            int own = khz == 0 ? 0 : tscKhz();
            if (Math.abs((long) khz - own) * 1_000_000 > (long) own * TSC_TOLERANCE_PPM) {
                call(KvmIoctl.KVM_SET_TSC_KHZ, khz);
            }
            return true;
        } catch (KvmException e) {
            return false;
        }
    }

    /** Fills a structure with a {@code KVM_GET_*} ioctl. The structure must have the size that the ioctl expects. */
    public void get(KvmIoctl request, UnsafeBuffer struct) {
        call(request, struct);
    }

    /** Passes a structure to a {@code KVM_SET_*} ioctl. The structure must have the size that the ioctl expects. */
    public void set(KvmIoctl request, UnsafeBuffer struct) {
        call(request, struct);
    }

    /** Returns a {@code kvm_msrs} with every readable MSR of the vCPU's state. */
    public UnsafeBuffer getMsrs() {
        return new MsrList(this, msrIndices).read();
    }

    /**
     * Restores saved MSRs.
     *
     * @throws KvmException if KVM rejects an MSR that the guest may need
     */
    public void setMsrs(UnsafeBuffer msrs) {
        MsrRestore.put(msrs, new MsrRestore.Access() {
            @Override
            public int get(UnsafeBuffer some) {
                return call(KvmIoctl.KVM_GET_MSRS, some);
            }

            @Override
            public int set(UnsafeBuffer some) {
                return call(KvmIoctl.KVM_SET_MSRS, some);
            }
        });
    }

    /**
     * Sets the MSRs that PC firmware normally sets. Without them, Linux treats string instructions as slow and does not
     * use the page attribute table. If KVM rejects them, its defaults remain.
     */
    public void setFirmwareMsrs() {
        UnsafeBuffer misc = MsrList.single(MISC_ENABLE, 0);
        if (call(KvmIoctl.KVM_GET_MSRS, misc) == 1) {
            call(KvmIoctl.KVM_SET_MSRS, MsrList.single(MISC_ENABLE, MsrList.firstValue(misc) | FAST_STRINGS));
        }
        call(KvmIoctl.KVM_SET_MSRS, MsrList.single(MTRR_DEFAULT_TYPE, MTRR_ON | WRITE_BACK));
    }

    /**
     * Sets the register from which the guest learns which mitigations it can skip. KVM may ignore this for a guest whose
     * CPUID lacks the register.
     */
    public void setCapabilities(CpuFeatureSet features) {
        call(KvmIoctl.KVM_SET_MSRS, MsrList.single(MsrList.ARCH_CAPABILITIES, features.capabilities()));
    }

    /**
     * Makes KVM honour the next write to the TSC. Linux 6.1 ignores a value within a second of the VM's current TSC, because it
     * takes the write as a request to synchronize vCPUs. Call it only for the first vCPU, so that the others do synchronize with
     * that one.
     */
    public void prepareTscRestore() {
        call(KvmIoctl.KVM_SET_MSRS, MsrList.single(MsrRestore.TSC, DISTANT_TSC));
    }

    @Override
    public void close() {
        runPages.close();
        super.close();
    }
}
