package dev.stardust.hypervisor.machine;

import dev.stardust.hypervisor.kvm.KvmException;
import dev.stardust.hypervisor.kvm.KvmVcpu;
import dev.stardust.hypervisor.kvm.RegisterDump;
import dev.stardust.hypervisor.kvm.VcpuExit;
import dev.stardust.hypervisor.platform.Bus;
import dev.stardust.hypervisor.platform.PanicPort;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Handles a vCPU's VM exits. Port and MMIO accesses go to the device buses, and fatal exits stop the machine. Handling
 * an access does not allocate.
 */
final class ExitDispatcher implements VcpuThread.ExitHandler {
    /** Is notified, on the vCPU's thread, when the guest stops. */
    interface StopListener {
        /** The guest powered off or asked for a reset. */
        void ended(String reason);

        /** The guest failed and cannot continue. */
        void failed(String reason);
    }

    private static final Logger LOG = LoggerFactory.getLogger(ExitDispatcher.class);

    private final Bus ports;
    private final Bus memory;
    private final StopListener end;

    /** The reason for stopping, once a device has requested a stop. Any vCPU thread may set it. */
    private volatile String ended;

    private volatile String failed;

    ExitDispatcher(Bus ports, Bus memory, StopListener end) {
        this.ports = ports;
        this.memory = memory;
        this.end = end;
    }

    /** Records that the guest requested a reset. Called on the vCPU's thread, like the next two methods. */
    void reset() {
        ended = MachineStatus.RESET;
    }

    /** The guest powered off. */
    void powerOff() {
        ended = "guest powered off";
    }

    /**
     * Records a guest kernel panic. If the guest has a crash kernel, the machine keeps running so that it can take
     * over.
     */
    void panic(PanicPort.Event event) {
        if (event == PanicPort.Event.PANICKED) {
            failed = MachineStatus.PANIC;
        }
    }

    @Override
    public boolean handle(KvmVcpu vcpu) {
        VcpuExit exit = vcpu.exit();
        switch (exit.kind()) {
            case IO -> portAccess(exit);
            case MMIO -> memoryAccess(exit);
            case INTR -> {}
            case HLT, SHUTDOWN, FAIL_ENTRY, INTERNAL_ERROR, SYSTEM_EVENT, OTHER -> {
                failed(reason(vcpu, exit.describe()));
                return false;
            }
        }
        if (failed != null) {
            end.failed(failed);
            return false;
        }
        if (ended != null) {
            end.ended(ended);
            return false;
        }
        return true;
    }

    @Override
    public void failed(String reason) {
        end.failed(reason);
    }

    private void portAccess(VcpuExit exit) {
        int port = exit.ioPort();
        int width = exit.ioWidth();
        int count = exit.ioCount();
        if (exit.ioIsWrite()) {
            for (int i = 0; i < count; i++) {
                ports.write(port, width, exit.ioValue(i));
            }
        } else {
            for (int i = 0; i < count; i++) {
                exit.ioAnswer(i, ports.read(port, width));
            }
        }
    }

    private void memoryAccess(VcpuExit exit) {
        long address = exit.mmioAddress();
        int width = exit.mmioWidth();
        if (exit.mmioIsWrite()) {
            memory.write(address, width, exit.mmioValue());
        } else {
            exit.mmioAnswer(memory.read(address, width));
        }
    }

    /** Describes a fatal exit and its instruction pointer, and logs all registers. */
    private static String reason(KvmVcpu vcpu, String exit) {
        try {
            RegisterDump registers = RegisterDump.of(vcpu);
            String reason = exit + " at rip 0x" + Long.toHexString(registers.rip());
            LOG.warn("{}: {}", reason, registers.text());
            return reason;
        } catch (KvmException e) {
            String reason = exit + " at rip unknown (" + e.getMessage() + ")";
            LOG.warn("{}", reason);
            return reason;
        }
    }
}
