package dev.stardust.chaos.lab;

import java.nio.file.Path;
import java.util.List;

/**
 * Builds the QEMU command line of the lab machine, a fully emulated AMD host whose {@code /dev/kvm} behaves as on real
 * hardware. The machine has no network, and only its result disk keeps writes.
 */
final class LabMachine {
    private static final int MEMORY_MIB = 2048;

    /** On a busy host the emulated timer ticks too late for the kernel's check of it, which ends in a panic. */
    private static final String COMMAND_LINE =
            "console=ttyS0 quiet panic=-1 mitigations=off no_timer_check tsc=reliable cryptomgr.notests lab.cases=";

    /** Monitor commands that dump the CPU state. QEMU's monitor shares standard input with the serial port. */
    static final String DUMP_CPU_STATE =
            "\u0001cinfo registers -a\ninfo lapic\ninfo pic\ninfo status\ninfo registers -a\n";

    private LabMachine() {}

    /**
     * The command that runs these cases in a lab machine.
     *
     * @param cpus the number of emulated CPUs, each of which runs on its own thread
     */
    static List<String> command(LabImages images, List<String> cases, int cpus) {
        return List.of(
                "qemu-system-x86_64",
                "-M",
                "q35",
                "-accel",
                "tcg,thread=multi",
                "-cpu",
                "EPYC,+svm,+npt",
                "-smp",
                Integer.toString(cpus),
                "-m",
                Integer.toString(MEMORY_MIB),
                "-kernel",
                images.kernel().toString(),
                "-initrd",
                images.initramfs().toString(),
                "-drive",
                disk(images.base()) + ",snapshot=on",
                "-drive",
                disk(images.work()) + ",snapshot=on",
                "-drive",
                disk(images.result()),
                "-append",
                COMMAND_LINE + String.join(",", cases),
                "-nographic",
                "-no-reboot",
                "-nic",
                "none");
    }

    private static String disk(Path image) {
        return "file=" + image.toString().replace(",", ",,") + ",if=virtio,format=raw";
    }
}
