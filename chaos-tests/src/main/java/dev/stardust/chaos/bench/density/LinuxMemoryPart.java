package dev.stardust.chaos.bench.density;

import dev.stardust.chaos.External;
import dev.stardust.chaos.Teardown;
import dev.stardust.chaos.ToolException;
import dev.stardust.chaos.bench.Timings;
import dev.stardust.chaos.lab.BusyboxInitrd;
import dev.stardust.chaos.lab.LabCache;
import dev.stardust.chaos.lab.LabLinux;
import dev.stardust.chaos.report.GuestRunner;
import dev.stardust.chaos.report.Report;
import dev.stardust.chaos.report.ReportTable;
import dev.stardust.chunk.format.ArchiveImage;
import dev.stardust.chunk.format.Ext4;
import dev.stardust.vm.qemu.Accelerator;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;

/** Measures the host memory of Debian VMs that serve pages, beside plain QEMUs with the same kernel and files. */
final class LinuxMemoryPart {
    private static final int SETTLE_S = 15;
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
        report.add("Reading " + READ_MIB + " MiB of the image's files adds "
                + Footprint.mib(readGrowthMib(node, "web-" + (vms - 1)))
                + " MiB to a VM's private memory, as `stats` shows it.");
    }

    private static double readGrowthMib(DensityNode node, String vm) {
        String read = "find /usr/lib /usr/bin -type f -size +16k -exec cat {} + 2>/dev/null | head -c %d | wc -c";
        // The first run reads one byte, so that the memory of the programs themselves is not counted.
        node.run("exec", vm, "sh", "-c", read.formatted(1).replace("/usr/lib /usr/bin", "/usr/bin/cat"));
        long before = privateBytes(node, vm);
        String count =
                node.run("exec", vm, "sh", "-c", read.formatted(READ_MIB << 20)).strip();
        if (Long.parseLong(count) != READ_MIB << 20) {
            throw new ToolException(ToolException.INTERNAL, "the guest read only " + count + " bytes");
        }
        return (privateBytes(node, vm) - before) / (double) (1 << 20);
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
        ArchiveImage.make(DensityImages.debian(), disk, node.cluster().folder(), Ext4.Shape.FITTING);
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
