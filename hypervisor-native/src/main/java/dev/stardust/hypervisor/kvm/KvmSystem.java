package dev.stardust.hypervisor.kvm;

import java.nio.file.Files;
import java.nio.file.Path;
import org.agrona.concurrent.UnsafeBuffer;

/**
 * A handle to {@code /dev/kvm} that reports the host's KVM capabilities and creates VMs. The VMs stay usable after this
 * handle is closed.
 */
public final class KvmSystem extends KvmFd {
    private static final Path DEVICE = Path.of("/dev/kvm");
    private static final int API_VERSION = 12;
    private static final int MAX_CPUID_ENTRIES = 256;
    private static final int MAX_MSRS = 1024;
    private static final int CAP_TSC_DEADLINE_TIMER = 72;
    private static final int TSC_DEADLINE = 1 << 24;

    /** The {@code KVM_CAP_*} capabilities that this VMM requires. */
    private enum RequiredCapability {
        IRQCHIP(0),
        USER_MEMORY(3),
        SET_TSS_ADDR(4),
        EXT_CPUID(7),
        MP_STATE(14),
        IRQFD(32),
        SET_IDENTITY_MAP_ADDR(37),
        ADJUST_CLOCK(39),
        VCPU_EVENTS(41),
        IOEVENTFD(36),
        DEBUGREGS(50),
        XSAVE(55),
        XCRS(56),
        GET_TSC_KHZ(61),
        IMMEDIATE_EXIT(136),
        SREGS2(200);

        private final int number;

        RequiredCapability(int number) {
            this.number = number;
        }
    }

    private static KvmSystem shared;

    /** A system property for lab machines, whose emulated CPU needs it: see the pitfalls in the package {@code chaos.lab}. */
    private static final String NO_PV_EOI = "stardust.kvm.no-pv-eoi";

    private static final int KVM_FEATURES = 0x4000_0001;
    private static final int PV_EOI = 1 << 6;

    private final int runSize;
    private final int[] msrIndices;
    private final Cpuid supportedCpuid;

    private KvmSystem(int fd) {
        super(fd);
        try {
            int version = call(KvmIoctl.KVM_GET_API_VERSION, 0);
            if (version != API_VERSION) {
                throw new KvmException(
                        "KVM has API version " + version + ", but Stardust requires version " + API_VERSION, 0);
            }
            for (RequiredCapability need : RequiredCapability.values()) {
                if (call(KvmIoctl.KVM_CHECK_EXTENSION, need.number) == 0) {
                    throw new KvmException(
                            "this host's KVM lacks KVM_CAP_" + need + ". Upgrade the host to Linux 5.14 or newer", 0);
                }
            }
            runSize = call(KvmIoctl.KVM_GET_VCPU_MMAP_SIZE, 0);
            msrIndices = askMsrIndices();
            supportedCpuid = askSupportedCpuid();
        } catch (KvmException e) {
            close();
            throw e;
        }
    }

    /**
     * Opens {@code /dev/kvm} and checks the required capabilities.
     *
     * @throws KvmException if KVM is missing, inaccessible or too old; the message gives the fix
     */
    public static KvmSystem open() {
        return open(DEVICE);
    }

    /**
     * Returns whether this process has permission to open {@code /dev/kvm}. Does not open it or check its capabilities.
     */
    public static boolean mayBeOpened() {
        return Files.isReadable(DEVICE) && Files.isWritable(DEVICE);
    }

    static KvmSystem open(Path device) {
        return new KvmSystem(KvmDevice.open(device));
    }

    /**
     * Returns the instance shared by all machines of this process, which is never closed. Sharing it avoids repeating
     * the capability queries, which would slow down each VM start. Opens the device on the first successful call, and
     * throws like {@link #open}.
     */
    public static synchronized KvmSystem shared() {
        if (shared == null) {
            shared = open();
        }
        return shared;
    }

    /** Creates an empty VM. */
    public KvmVm createVm() {
        return new KvmVm(call(KvmIoctl.KVM_CREATE_VM, 0), runSize, msrIndices);
    }

    /** Returns the CPUID leaves that KVM can offer on this host to a guest with a local APIC. */
    public Cpuid supportedCpuid() {
        return supportedCpuid;
    }

    /** Returns the features that this host offers to guests. */
    public CpuFeatureSet offeredFeatures() {
        UnsafeBuffer msr = MsrList.single(MsrList.ARCH_CAPABILITIES, 0);
        call(KvmIoctl.KVM_GET_MSRS, msr); // The value stays zero if KVM lacks the register.
        return supportedCpuid.features().allowed().withCapabilities(MsrList.firstValue(msr));
    }

    private Cpuid askSupportedCpuid() {
        UnsafeBuffer list = struct(KvmStructs.KvmCpuid2.ENTRIES + MAX_CPUID_ENTRIES * KvmStructs.KvmCpuidEntry2.SIZE);
        list.putInt(KvmStructs.KvmCpuid2.NENT, MAX_CPUID_ENTRIES);
        call(KvmIoctl.KVM_GET_SUPPORTED_CPUID, list);
        Cpuid supported = Cpuid.copyOf(list);
        // KVM omits this bit because it requires an in-kernel local APIC. Our machines always have one.
        int deadline = call(KvmIoctl.KVM_CHECK_EXTENSION, CAP_TSC_DEADLINE_TIMER) != 0 ? TSC_DEADLINE : 0;
        int hidden = Boolean.getBoolean(NO_PV_EOI) ? PV_EOI : 0;
        return supported.map(leaf -> switch (leaf.function()) {
            case 1 -> leaf.with(leaf.eax(), leaf.ebx(), leaf.ecx() | deadline, leaf.edx());
            case KVM_FEATURES -> leaf.masked(~hidden, -1, -1, -1);
            default -> leaf;
        });
    }

    /** Returns the indices of the MSRs that belong to a vCPU's state. */
    private int[] askMsrIndices() {
        UnsafeBuffer list = struct(KvmStructs.KvmMsrList.INDICES + MAX_MSRS * Integer.BYTES);
        list.putInt(KvmStructs.KvmMsrList.NMSRS, MAX_MSRS);
        call(KvmIoctl.KVM_GET_MSR_INDEX_LIST, list);
        int[] indices = new int[list.getInt(KvmStructs.KvmMsrList.NMSRS)];
        for (int i = 0; i < indices.length; i++) {
            indices[i] = list.getInt(KvmStructs.KvmMsrList.INDICES + i * Integer.BYTES);
        }
        return indices;
    }
}
