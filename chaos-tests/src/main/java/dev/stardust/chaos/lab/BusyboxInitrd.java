package dev.stardust.chaos.lab;

import dev.stardust.vm.boot.initramfs.CpioWriter;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;

/** Writes an initramfs with BusyBox and the virtio drivers, but no agent. */
public final class BusyboxInitrd {
    private static final List<String> DRIVERS =
            List.of("virtio_pci", "virtio_blk", "virtio_net", "virtio_mem", "virtio_balloon", "virtiofs");
    private static final String INIT =
            """
            #!/bin/busybox sh
            /bin/busybox --install -s /bin
            mount -t proc p /proc; mount -t sysfs s /sys; mount -t devtmpfs d /dev; mount -t tmpfs -o size=1g t /tmp
            for module in %s; do insmod /$module.ko; done
            %s
            """;

    private BusyboxInitrd() {}

    /**
     * Writes the archive.
     *
     * @param script the shell commands that init runs after it has loaded the drivers
     * @param programs static programs for {@code /bin}
     */
    public static void write(LabLinux linux, Path file, String script, Path... programs) throws IOException {
        List<String> modules = linux.modules().loadOrder(DRIVERS);
        try (CpioWriter cpio = new CpioWriter(Files.newOutputStream(file))) {
            for (String name : List.of("bin", "dev", "proc", "sys", "tmp", "mnt")) {
                cpio.directory(name);
            }
            cpio.program("bin/busybox", Files.readAllBytes(linux.busybox()));
            cpio.program(
                    "init", INIT.formatted(String.join(" ", modules), script).getBytes(StandardCharsets.US_ASCII));
            for (Path program : programs) {
                cpio.program("bin/" + program.getFileName(), Files.readAllBytes(program));
            }
            for (String name : modules) {
                cpio.file(name + ".ko", linux.modules().content(name));
            }
        }
    }
}
