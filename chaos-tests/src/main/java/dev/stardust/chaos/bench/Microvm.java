package dev.stardust.chaos.bench;

import dev.stardust.chaos.External;
import dev.stardust.hypervisor.kvm.KvmSystem;
import dev.stardust.hypervisor.kvm.KvmVm;
import java.util.List;

/** Describes QEMU's microvm machine type, which the benchmarks compare Stardust with. */
public final class Microvm {
    public static final String PROGRAM = "qemu-system-x86_64";

    /** The machine options, which the reports quote. Plain {@code -cpu host} makes QEMU abort on some KVM hosts. */
    public static final List<String> MACHINE = List.of(
            "-M",
            "microvm,acpi=off,rtc=off,pit=off,pic=on",
            "-accel",
            "kvm",
            "-cpu",
            "host,-arch-capabilities",
            "-global",
            "virtio-mmio.force-legacy=false");

    private static final int VERSION_TIMEOUT_S = 20;

    private Microvm() {}

    /** The first line of QEMU's version output. */
    public static String version() {
        return External.run(VERSION_TIMEOUT_S, List.of(PROGRAM, "--version"))
                .lines()
                .findFirst()
                .orElse("QEMU");
    }

    /** The guest's TSC frequency, which a microvm guest needs on its command line. */
    public static int tscKhz() {
        try (KvmSystem kvm = KvmSystem.open();
                KvmVm vm = kvm.createVm()) {
            return vm.createVcpu(0).tscKhz();
        }
    }
}
