package dev.stardust.chaos.bench.density;

import dev.stardust.chaos.External;
import dev.stardust.chaos.Teardown;
import dev.stardust.chaos.bench.Timings;
import dev.stardust.chaos.lab.BusyboxInitrd;
import dev.stardust.chaos.lab.LabCache;
import dev.stardust.chaos.lab.LabLinux;
import dev.stardust.chaos.report.GuestRunner;
import dev.stardust.chaos.report.Report;
import dev.stardust.chaos.report.ReportTable;
import dev.stardust.chunk.format.ArchiveImage;
import dev.stardust.chunk.format.Ext4;
import dev.stardust.vm.spec.driver.Accelerator;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;

/** Measures the host memory of Debian VMs that serve pages, beside plain QEMUs with the same kernel and files. */
final class LinuxMemoryPart {
    private static final int SETTLE_S = 8;
    private static final int READ_MIB = 100;

    private static final String PLAIN_INIT =
            """
            ip addr add 10.0.2.15/24 dev eth0; ip link set eth0 up; ip link set lo up; hostname localhost
            mount -t ext4 /dev/vda /mnt; echo 127.0.0.1 localhost >/mnt/etc/hosts; : >/mnt/etc/resolv.conf
            exec switch_root /mnt /usr/bin/env\s"""
                    + WebServer.COMMAND;

    private LinuxMemoryPart() {}

    static void measure(DensityNode node, int vms, Report report) throws IOException {
        report.add("## Debian VMs of " + WebServer.MEMORY_MIB + " MiB that serve pages with Python");
        node.importDebian();
        ReportTable table = Footprint.table();
        double plainMib = plainQemus(node, Math.max(1, vms / 4), table);
        DensityNode.settle(SETTLE_S);
        Footprint before = Footprint.of(node.processes());
        List<WebServer> servers = new ArrayList<>();
        for (int i = 0; i < vms; i++) {
            servers.add(node.serve("web-" + i));
        }
        DensityNode.settle(SETTLE_S);
        servers.forEach(WebServer::fetchPage);
        Footprint after = Footprint.of(node.processes());
        node.requireRunning(vms);
        report.add(table.row(after.row("Stardust, with its workers and the node's growth", before, vms)));
        report.add("Ratio of the PSS to plain QEMU: " + Timings.ratio(after.pssMibEach(before, vms), plainMib)
                + ". Each VM starts with `run`, not as a clone, and KSM is off.");
        measureReads(node, "web-" + (vms - 1), report);
    }

    private static void measureReads(DensityNode node, String vm, Report report) throws IOException {
        List<String> files = DensityImages.largestFiles(READ_MIB << 20);
        // Run the programs once, so that their own memory is not counted.
        read(node, vm, List.of("/etc/os-release"));
        long before = privateBytes(node, vm);
        long readBytes = read(node, vm, files);
        long afterRead = privateBytes(node, vm);
        String names =
                node.run("exec", vm, "sh", "-c", "find /usr -size +0 | wc -l").strip();
        long afterWalk = privateBytes(node, vm);
        report.add(
                "Reading %s MiB from the image's %d largest files adds %s MiB to a VM's private memory in `stats`. Looking up %s files then adds %s MiB, because the guest caches their inodes."
                        .formatted(
                                mib(readBytes),
                                files.size(),
                                mib(afterRead - before),
                                names,
                                mib(afterWalk - afterRead)));
    }

    /** Returns the number of bytes that the guest has read. */
    private static long read(DensityNode node, String vm, List<String> files) {
        Stream<String> command = Stream.of("exec", vm, "sh", "-c", "cat \"$@\" | wc -c", "sh");
        return Long.parseLong(node.run(Stream.concat(command, files.stream()).toArray(String[]::new))
                .strip());
    }

    private static String mib(long bytes) {
        return Footprint.mib(bytes / (double) (1 << 20));
    }

    private static long privateBytes(DensityNode node, String vm) {
        DensityNode.settle(SETTLE_S);
        return Long.parseLong(node.run("stats", "--no-stream", "--format", "{{.privateBytes}}", vm)
                .strip());
    }

    /** Adds the row of the plain QEMUs, and returns the PSS of each in MiB. */
    private static double plainQemus(DensityNode node, int count, ReportTable table) throws IOException {
        LabLinux linux = LabLinux.prepare(LabCache.ofUser());
        Path initrd = node.file("plain.cpio");
        BusyboxInitrd.write(linux, initrd, PLAIN_INIT);
        Path disk = Files.createFile(node.file("plain.ext4"));
        ArchiveImage.make(DensityImages.debian(), disk, node.cluster().directory(), Ext4.Shape.FITTING);
        DensityNode.settle(SETTLE_S);
        Footprint before = Footprint.of(List.of());
        List<ProcessHandle> qemus = new ArrayList<>();
        try (Teardown teardown = new Teardown()) {
            for (int i = 0; i < count; i++) {
                WebServer server = WebServer.onFreePort();
                Process qemu = new ProcessBuilder(
                                "qemu-system-x86_64",
                                "-M",
                                "q35",
                                "-nodefaults",
                                "-display",
                                "none",
                                "-accel",
                                GuestRunner.kvm().linux()
                                        ? "kvm"
                                        : "tcg,tb-size=" + Accelerator.translationMib(WebServer.MEMORY_MIB),
                                "-m",
                                Integer.toString(WebServer.MEMORY_MIB),
                                "-kernel",
                                linux.bzImage().toString(),
                                "-initrd",
                                initrd.toString(),
                                "-append",
                                "quiet",
                                "-drive",
                                "file=" + disk + ",if=virtio,format=raw,snapshot=on",
                                "-nic",
                                "user,model=virtio-net-pci,restrict=on,hostfwd=tcp:127.0.0.1:" + server.port() + "-:80")
                        .inheritIO()
                        .start();
                teardown.add(() -> External.kill(qemu));
                qemus.add(qemu.toHandle());
                server.awaitPage();
            }
            DensityNode.settle(SETTLE_S);
            Footprint after = Footprint.of(qemus);
            table.row(after.row("plain QEMU, ext4 on virtio-blk", before, count));
            return after.pssMibEach(before, count);
        }
    }
}
