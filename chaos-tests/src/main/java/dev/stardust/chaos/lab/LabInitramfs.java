package dev.stardust.chaos.lab;

import dev.stardust.chaos.External;
import dev.stardust.vm.boot.initramfs.CpioWriter;
import java.io.BufferedOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;

/** Builds the initramfs of the lab machine and of its guests, from busybox, kernel modules and an init script. */
final class LabInitramfs {
    private static final int BUILD_TIMEOUT_S = 60;

    /** The modules that the lab's kernel loads at boot. */
    private static final List<String> LAB_MODULES = List.of(
            "irqbypass",
            "kvm",
            "kvm_amd",
            "virtio_pci",
            "virtio_blk",
            "tun",
            "bridge",
            "veth",
            "nf_tables",
            "nft_chain_nat",
            "nft_masq",
            "nft_nat",
            "nft_ct",
            "nft_fib_ipv4");

    /** The modules that a guest script can {@code load}, each with its dependencies. */
    private static final List<String> GUEST_MODULES = List.of(
            "nd_e820",
            "nd_pmem",
            "virtio_mmio",
            "virtio_blk",
            "virtio_net",
            "vmw_vsock_virtio_transport",
            "virtio_balloon",
            "virtio_mem",
            "virtio_scsi",
            "sr_mod",
            "isofs",
            "pvpanic_mmio",
            "button",
            "evdev",
            "virtio_console",
            "virtio_rng",
            "virtiofs");

    private final LabLinux linux;

    LabInitramfs(LabLinux linux) {
        this.linux = linux;
    }

    /** Writes the lab machine's initramfs. */
    void writeForLab(Path file) throws IOException {
        writeForLab(file, "lab-init.sh", LAB_MODULES);
    }

    /** Writes a lab machine's initramfs with the given init script and modules. */
    void writeForLab(Path file, String init, List<String> needed) throws IOException {
        try (CpioWriter out = begin(file, init)) {
            List<String> order = linux.modules().loadOrder(needed);
            modules(out, order);
            out.file("m/order", text(String.join("\n", order) + "\n"));
            out.program("bin/load-modules", resource("load-modules.sh"));
        }
    }

    /** Writes the initramfs that the guests of all cases share. */
    void writeForGuests(Path file, List<LinuxCase> cases) throws IOException {
        try (CpioWriter out = begin(file, "guest-init.sh")) {
            modules(out, linux.modules().loadOrder(GUEST_MODULES));
            out.program("bin/vsock", program(file.getParent(), "vsock"));
            StringBuilder needs = new StringBuilder();
            for (String module : GUEST_MODULES) {
                List<String> order = linux.modules().loadOrder(List.of(module));
                needs.append(module)
                        .append(": ")
                        .append(String.join(" ", order))
                        .append('\n');
            }
            out.file("m/needs", text(needs.toString()));
            out.directory("cases");
            for (LinuxCase each : cases) {
                out.file("cases/" + each.name(), text(each.guestCommands()));
            }
        }
    }

    /** Compiles a helper program statically, because the guest has no libraries. */
    private static byte[] program(Path directory, String name) throws IOException {
        Path source = directory.resolve(name + ".c");
        Path program = directory.resolve(name);
        Files.write(source, resource(name + ".c"));
        External.run(
                BUILD_TIMEOUT_S,
                List.of(
                        "gcc",
                        "-static",
                        "-Os",
                        "-Wall",
                        "-Wextra",
                        "-Werror",
                        "-o",
                        program.toString(),
                        source.toString()));
        return Files.readAllBytes(program);
    }

    private CpioWriter begin(Path file, String init) throws IOException {
        CpioWriter out = new CpioWriter(new BufferedOutputStream(Files.newOutputStream(file)));
        for (String directory : List.of("bin", "sbin", "dev", "proc", "sys", "tmp", "m", "etc")) {
            out.directory(directory);
        }
        out.program("bin/busybox", Files.readAllBytes(linux.busybox()));
        out.link("bin/sh", "busybox");
        out.program("init", resource(init));
        return out;
    }

    private static byte[] resource(String name) throws IOException {
        try (InputStream in = LabInitramfs.class.getResourceAsStream(name)) {
            return in.readAllBytes();
        }
    }

    private void modules(CpioWriter out, List<String> names) throws IOException {
        for (String name : names) {
            out.file("m/" + name + ".ko", linux.modules().content(name));
        }
    }

    private static byte[] text(String text) {
        return text.getBytes(StandardCharsets.UTF_8);
    }
}
