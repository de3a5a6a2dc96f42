package dev.stardust.chaos.lab;

import dev.stardust.hypervisor.boot.Elf64;
import dev.stardust.hypervisor.boot.LongMode;
import dev.stardust.hypervisor.kvm.KvmException;
import dev.stardust.hypervisor.kvm.KvmSystem;
import dev.stardust.hypervisor.kvm.KvmVcpu;
import dev.stardust.hypervisor.kvm.KvmVm;
import dev.stardust.hypervisor.kvm.VcpuExit;
import dev.stardust.hypervisor.memory.GuestMemory;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.regex.Pattern;

/**
 * Detects whether this host's KVM can run an unmodified Linux. Without hardware virtualization, KVM emulates guest
 * kernel code and does not support every instruction.
 */
public final class HostKvm {
    private static final Pattern CPU_VIRTUALIZES = Pattern.compile("(?m)^flags\\s*:.*\\b(svm|vmx)\\b");
    private static final long MEMORY_BYTES = 2 << 20;
    private static final long START = Elf64.LOAD_START;
    private static final int PORT = 0x10;

    /** lock cmpxchg16b (%rsp); out %al, $PORT. Linux's allocator requires the first instruction. */
    private static final byte[] CODE = {(byte) 0xf0, 0x48, 0x0f, (byte) 0xc7, 0x0c, 0x24, (byte) 0xe6, PORT};

    private HostKvm() {}

    /** Whether this host's KVM can run an unmodified Linux. */
    public static boolean runsLinux() throws IOException {
        return cpuVirtualizes(Files.readString(Path.of("/proc/cpuinfo"))) && runsWideExchange();
    }

    /** Whether this {@code /proc/cpuinfo} text shows AMD-V or Intel VT-x. */
    static boolean cpuVirtualizes(String cpuinfo) {
        return CPU_VIRTUALIZES.matcher(cpuinfo).find();
    }

    /** Whether guest kernel code can execute cmpxchg16b. */
    static boolean runsWideExchange() {
        try (KvmSystem kvm = KvmSystem.open();
                GuestMemory memory = GuestMemory.create(MEMORY_BYTES);
                KvmVm vm = kvm.createVm()) {
            vm.setMemory(0, memory.regions().get(0), false);
            memory.write(START, CODE);
            KvmVcpu vcpu = vm.createVcpu(0);
            vcpu.setCpuid(kvm.supportedCpuid().forVcpu(0, 1));
            LongMode.prepare(memory, START, 0).applyTo(vcpu);
            return vcpu.run()
                    && vcpu.exit().kind() == VcpuExit.Kind.IO
                    && vcpu.exit().ioPort() == PORT;
        } catch (KvmException e) {
            return false;
        }
    }
}
