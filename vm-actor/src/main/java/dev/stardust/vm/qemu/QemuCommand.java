package dev.stardust.vm.qemu;

import dev.stardust.hypervisor.boot.BootLoader;
import dev.stardust.hypervisor.boot.BootSpec;
import dev.stardust.hypervisor.kvm.CpuTemplate;
import dev.stardust.hypervisor.machine.MachineException;
import dev.stardust.hypervisor.machine.MachineSpec;
import dev.stardust.hypervisor.memory.MemoryLayout;
import dev.stardust.hypervisor.ratelimit.Rate;
import dev.stardust.hypervisor.ratelimit.RateLimit;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Collectors;

/** The command line of QEMU for a machine. Sockets are named without their folder, which QEMU runs in. */
final class QemuCommand {
    /** Of Debian's package qemu-system-x86. */
    static final String PROGRAM = "qemu-system-x86_64";

    /** The port of the guest's agent; docs/internals/formats-agent.md. */
    static final String AGENT_PORT = "dev.stardust.agent";

    static final String MONITOR_SOCKET = "qmp.sock";
    static final String SERIAL_SOCKET = "serial.sock";
    static final String DISK_SOCKET = "nbd.sock";
    static final String STATE_SOCKET = "state.sock";
    /** Another one: QEMU deletes the one that it listened at only after it has told that it has the state. */
    static final String SAVED_SOCKET = "saved.sock";

    /** Where the node reaches the guest's agent. */
    static final String AGENT_SOCKET = "agent.sock";

    /** The object that RAM is in, and so QEMU's name of that block in a state. */
    static final String RAM = "ram";

    /** RAM from this size on has but a part of it below 4 GiB. */
    private static final long LEAST_SPLIT_BYTES = 0xb000_0000L;

    private static final long SPLIT_LOW_BYTES = 2L << 30;

    private final QemuSpec spec;
    private final List<String> words = new ArrayList<>();

    private QemuCommand(QemuSpec spec) {
        this.spec = spec;
    }

    /**
     * The words behind the program's name.
     *
     * @param type which of its machines QEMU is to make
     * @param memory the file that RAM is in; null on other systems than Linux, where QEMU keeps it to itself
     * @param incoming whether the machine waits for a state
     */
    static List<String> of(QemuSpec spec, Accelerator accelerator, String type, String memory, boolean incoming) {
        QemuCommand command = new QemuCommand(spec);
        command.base(accelerator, type, memory);
        command.boot();
        command.consoles();
        command.disks();
        command.others();
        if (incoming) {
            command.add("-incoming", "defer");
        }
        return command.words;
    }

    /** Where this machine has its RAM, which is in its file without a gap (QEMU's hw/i386/pc_q35.c). */
    static MemoryLayout memoryLayout(MachineSpec machine) {
        long bytes = (long) machine.memoryMib() << 20;
        return MemoryLayout.split(bytes, bytes < LEAST_SPLIT_BYTES ? bytes : SPLIT_LOW_BYTES);
    }

    static String diskExport(int index) {
        return "disk-" + index;
    }

    private void add(String... more) {
        words.addAll(List.of(more));
    }

    private void base(Accelerator accelerator, String type, String memory) {
        MachineSpec machine = spec.machine();
        add("-name", machine.name() + ",debug-threads=on", "-nodefaults", "-no-user-config", "-display", "none");
        if (memory != null) {
            add("-sandbox", "on,obsolete=deny,elevateprivileges=deny,spawn=deny,resourcecontrol=deny");
        }
        // The guest is over when it asks for a reset, as on KVM.
        add("-no-reboot", "-S", "-vga", "none");
        add("-machine", type + (memory == null ? "" : ",memory-backend=" + RAM) + ",vmport=off,smm=off");
        String room = ",tb-size=" + Accelerator.translationMib(machine.memoryMib());
        add("-accel", accelerator.option() + (accelerator == Accelerator.TCG ? room : ""));
        add("-cpu", cpu(machine.cpu(), accelerator), "-smp", Integer.toString(machine.vcpus()));
        add("-m", machine.memoryMib() + "M");
        if (memory != null) {
            add(
                    "-object",
                    // Not with other machines: a clone keeps what it writes to itself, see preload.c.
                    "memory-backend-file,id=" + RAM + ",size=" + machine.memoryMib() + "M,mem-path=" + escaped(memory)
                            + ",share=on");
        }
        add("-chardev", "socket,id=monitor,path=" + MONITOR_SOCKET, "-mon", "chardev=monitor,mode=control");
    }

    /** Named models, which are the same everywhere: what a host's own CPU has would bind a guest to it. */
    private static String cpu(CpuTemplate template, Accelerator accelerator) {
        if (template == CpuTemplate.X86_64_V3) {
            return "Haswell-noTSX,-pcid,-tsc-deadline,-invpcid,-spec-ctrl";
        }
        return accelerator == Accelerator.KVM && template == CpuTemplate.HOST ? "host,migratable=on" : "Nehalem-v1";
    }

    private void boot() {
        BootSpec boot = spec.machine().boot();
        if (boot == null) {
            return;
        }
        if (boot.protocol() == BootSpec.Protocol.BIOS) {
            add("-boot", "order=dc");
            return;
        }
        add("-kernel", boot.kernel().toString(), "-append", boot.commandLine());
        if (boot.initrd() != null) {
            add("-initrd", boot.initrd().toString());
        } else if (!boot.modules().isEmpty()) {
            BootLoader.requireTakesModules(boot.kernel()); // Else QEMU would take them for an initrd.
            // They lie in the folder that it runs in, whose path may have the blank that ends a name here.
            add(
                    "-initrd",
                    boot.modules().stream()
                            .map(module -> escaped(module.path().getFileName() + " " + module.commandLine()))
                            .collect(Collectors.joining(",")));
        }
    }

    private void consoles() {
        add("-chardev", "socket,id=serial,path=" + SERIAL_SOCKET, "-serial", "chardev:serial");
        add("-device", "virtio-serial-pci,id=serial-bus,max_ports=4");
        add("-chardev", "socket,id=agent,path=" + AGENT_SOCKET + ",server=on,wait=off");
        add("-device", "virtserialport,bus=serial-bus.0,nr=1,chardev=agent,name=" + AGENT_PORT);
    }

    private void disks() {
        List<MachineSpec.Disk> disks = spec.machine().disks();
        for (int i = 0; i < disks.size(); i++) {
            MachineSpec.Disk disk = disks.get(i);
            String node = diskExport(i);
            blockdev(node, disk.readOnly());
            String drive = limited(node, disk.limit());
            add(
                    "-device",
                    "virtio-blk-pci,drive=" + drive + ",serial=" + disk.serial() + ",num-queues=1,rerror=enospc");
        }
        for (QemuPart drive : spec.drives()) {
            blockdev(drive.name(), true);
            words.addAll(drive.words());
        }
    }

    private void blockdev(String export, boolean readOnly) {
        add(
                "-blockdev",
                "driver=nbd,node-name=" + export + ",server.type=unix,server.path=" + DISK_SOCKET + ",export=" + export
                        + ",read-only=" + (readOnly ? "on" : "off") + ",discard=unmap");
    }

    private String limited(String node, RateLimit limit) {
        if (limit.equals(RateLimit.NONE)) {
            return node;
        }
        StringBuilder group = new StringBuilder("throttle-group,id=limit-").append(node);
        append(group, "x-bps-total", limit.bytes());
        append(group, "x-iops-total", limit.operations());
        add("-object", group.toString());
        String filter = node + "-limited";
        add("-blockdev", "driver=throttle,node-name=" + filter + ",throttle-group=limit-" + node + ",file=" + node);
        return filter;
    }

    private static void append(StringBuilder group, String option, Rate rate) {
        if (rate.perSecond() > 0) {
            group.append(',').append(option).append('=').append(rate.perSecond());
        }
    }

    private void others() {
        spec.parts().stream().filter(part -> part.drive() == null).forEach(part -> words.addAll(part.words()));
        // Linux tells of its panics there.
        add("-device", "pvpanic,events=1");
    }

    /** QEMU takes a comma in a value when it is there twice. */
    static String escaped(String value) {
        if (value.indexOf('\n') >= 0) {
            throw new MachineException("the path " + value + " has a line break, which QEMU cannot take");
        }
        return value.replace(",", ",,");
    }
}
