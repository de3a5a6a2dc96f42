package dev.stardust.chaos.bench.store;

import dev.stardust.chaos.Teardown;
import dev.stardust.chaos.report.Report;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Locale;
import java.util.Random;

/** Measures the space that Linux VMs take after each has written the same random data. */
final class SameWritesPart {
    private static final int VMS = 20;
    private static final int BYTES = 50_000_000;
    private static final double MB = 1e6;

    private SameWritesPart() {}

    static void run(Path directory, Report report) throws IOException {
        try (Teardown teardown = new Teardown()) {
            GuestNode node = GuestNode.start(directory, teardown);
            node.cli("image build busybox");
            node.cli("cluster set dedup off");
            // The guests swap the bytes of this disk, so the store does not have their data yet.
            byte[] random = new byte[48 << 20];
            new Random(1).nextBytes(random);
            node.cli("image import --name source " + Files.write(directory.resolve("source"), random));
            write(node, directory, "first", "true");
            node.cli("prune");
            long empty = node.bytes("vms", "segments");
            for (int i = 0; i < VMS; i++) {
                write(
                        node,
                        directory,
                        "vm-" + i,
                        "dd if=/dev/vdb of=/data bs=1000000 count=" + BYTES / 1_000_000 + " conv=swab,fsync");
            }
            long before = node.bytes("vms", "segments") - empty;
            long startNs = System.nanoTime();
            node.cli("cluster set dedup-after 1");
            node.cli("cluster set dedup on");
            node.awaitWritableBelow(BYTES / 4);
            double seconds = (System.nanoTime() - startNs) / 1e9;
            long after = node.bytes("vms", "segments") - empty;
            report.add(String.format(
                    Locale.ROOT,
                    "%d Linux VMs each wrote the same %.0f MB of random data to their root file systems and stopped. That took"
                            + " %,.0f MB on the host, and %.1f MB after background deduplication: %.2f times the data."
                            + " Deduplication took %.0f s at the default rate.",
                    VMS,
                    BYTES / MB,
                    before / MB,
                    after / MB,
                    (double) after / BYTES,
                    seconds));
            report.add("```\n$ stardust df\n" + node.cli("df") + "```");
        }
    }

    private static void write(GuestNode node, Path directory, String vm, String script) throws IOException {
        String file = "{name: VM, vms: [{name: VM, image: busybox, memory: 192MiB, command: [sleep, '1000'],"
                + " disks: [{image: source, readonly: true}]}]}";
        node.cli("deploy " + Files.writeString(directory.resolve("vm.yaml"), file.replace("VM", vm)));
        node.shell(vm, script);
        node.cli("stop " + vm);
    }
}
