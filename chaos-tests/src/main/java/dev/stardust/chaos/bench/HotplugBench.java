package dev.stardust.chaos.bench;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.JsonNodeFactory;
import dev.stardust.chaos.External;
import dev.stardust.chaos.Teardown;
import dev.stardust.chaos.ToolException;
import dev.stardust.chaos.lab.BusyboxInitrd;
import dev.stardust.chaos.lab.LabCache;
import dev.stardust.chaos.lab.LabLinux;
import dev.stardust.chaos.report.Report;
import dev.stardust.chaos.report.ReportTable;
import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.cli.context.Jobs;
import dev.stardust.ops.resource.Resizes;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * Times hotplug under Stardust and under libvirt. Both guests have the same kernel, and run benchmarks/hotplug/probe.c.
 * Each round boots new guests, because an emulated vCPU cannot be removed.
 */
final class HotplugBench {
    private static final long LIMIT_NS = TimeUnit.SECONDS.toNanos(180);
    private static final long POLL_NS = TimeUnit.MILLISECONDS.toNanos(2);
    private static final int DISK_MIB = 16;
    private static final String VM = "probe";
    private static final String GAP = ": longest gap";
    private static final String DOMAIN =
            """
            <domain type='qemu'>
              <name>peer</name>
              <maxMemory slots='1' unit='MiB'>2304</maxMemory>
              <vcpu current='1'>8</vcpu>
              <os>
                <type machine='pc'>hvm</type><kernel>%1$s/vmlinux</kernel><initrd>%1$s/initrd</initrd>
                <cmdline>%2$s memhp_default_state=online_movable</cmdline>
              </os>
              <features><acpi/></features>
              <cpu><model>Nehalem</model><numa><cell cpus='0-7' memory='256' unit='MiB'/></numa></cpu>
              <devices>
                <disk type='file'><source file='%1$s/vda'/><target dev='vda' bus='virtio'/></disk>
                <serial type='file'><source path='%1$s/peer.log'/></serial>
                <memory model='virtio-mem'>
                  <target>
                    <size unit='MiB'>2048</size><node>0</node><block unit='MiB'>2</block><requested>0</requested>
                  </target>
                </memory>
              </devices>
            </domain>
            """;

    /** The changes, under the names and in the order that the probe expects. */
    private enum Step {
        CPU("a vCPU"),
        FIRST_MEMORY("the first 256 MiB"),
        MORE_MEMORY("256 MiB more"),
        DISK("a disk");

        private final String label;

        Step(String label) {
            this.label = label;
        }
    }

    private interface Request {
        void send(Step step) throws IOException;
    }

    private final InProcessCli cli;
    private final ApiClient api;
    private final Path directory;
    private final Timings stardust = new Timings();
    private final Timings libvirt = new Timings();

    HotplugBench(InProcessCli cli) {
        this.cli = cli;
        api = cli.cluster().client(cli.node());
        directory = cli.cluster().directory();
    }

    void measure(int rounds, Teardown teardown, Report report) throws IOException {
        Path probe = directory.resolve("probe");
        MemoryExamples.compile("benchmarks/hotplug/probe.c", probe);
        Virsh virsh = External.present("virsh") ? teardown.add(prepareLibvirt(probe)) : null;
        for (int round = 0; round <= rounds; round++) {
            cli.run(
                    "run",
                    "-d",
                    "--name",
                    VM,
                    "--memory=256MiB",
                    "--hypervisor=qemu",
                    "--args=stardust.cold",
                    "busybox",
                    "sleep",
                    "1000000");
            String arguments = cli.run("exec", VM, "cat", "/proc/cmdline").strip();
            cli.run("cp", probe.toString(), VM + ":/probe");
            cli.run("exec", "-d", VM, "/probe");
            timeSteps(cli.node().serialLog(VM), stardust, this::askStardust);
            cli.run("rm", "--force", VM);
            if (virsh != null) {
                Path log = directory.resolve("peer.log");
                Files.deleteIfExists(log);
                virsh.execute("create "
                        + Files.writeString(directory.resolve("peer.xml"), DOMAIN.formatted(directory, arguments)));
                timeSteps(log, libvirt, step -> virsh.execute(virshCommand(step)));
                virsh.execute("destroy peer");
            }
        }
        ReportTable table = new ReportTable("medians", "Stardust, ms", "its spread", "libvirt, ms", "ratio", "at most");
        for (String what : stardust.names()) {
            table.row(
                    what,
                    stardust.cell(what),
                    stardust.spread(what),
                    libvirt.cell(what),
                    virsh == null ? "" : Timings.ratio(stardust.medianMs(what), libvirt.medianMs(what)),
                    what.endsWith(GAP) ? "1.00" : "1.20");
        }
        report.add(table)
                .add("A change lasts from the API call until a program in the emulated guest can use the hardware."
                        + " The gap is the longest pass of a loop that sleeps for 4 ms. "
                        + (virsh == null
                                ? "libvirt was not measured: install the packages libvirt-clients and libvirt-daemon."
                                : "libvirt's guest has its virtio-mem device from the start."));
    }

    private Virsh prepareLibvirt(Path probe) throws IOException {
        LabLinux linux = LabLinux.prepare(LabCache.ofUser());
        Files.copy(linux.vmlinux(), directory.resolve("vmlinux"));
        BusyboxInitrd.write(linux, directory.resolve("initrd"), "probe online", probe);
        for (String disk : List.of("vda", "vdb")) {
            Files.write(directory.resolve(disk), new byte[DISK_MIB << 20]);
        }
        return new Virsh(directory);
    }

    private void askStardust(Step step) {
        switch (step) {
            case CPU -> update(2, null);
            case FIRST_MEMORY -> update(null, "512MiB");
            case MORE_MEMORY -> update(null, "768MiB");
            case DISK -> {
                JsonNode disk = JsonNodeFactory.instance.objectNode().put("size", DISK_MIB + "MiB");
                runJob("add-device", new Resizes.AddDevice(null, disk, null, null, null));
            }
        }
    }

    private void update(Integer cpus, String memory) {
        runJob("update", new Resizes.Size(cpus, memory, null, null, null, null, null, null));
    }

    private void runJob(String operation, Object request) {
        Jobs.await(api, api.post("/vms/" + VM + "/" + operation, request), "", job -> {});
    }

    private String virshCommand(Step step) {
        return switch (step) {
            case CPU -> "setvcpus peer 2 --live";
            case FIRST_MEMORY -> "update-memory-device peer --live --requested-size 256MiB";
            case MORE_MEMORY -> "update-memory-device peer --live --requested-size 512MiB";
            case DISK -> "attach-disk peer " + directory.resolve("vdb") + " vdb --live";
        };
    }

    private static void timeSteps(Path log, Timings took, Request request) throws IOException {
        for (Step step : Step.values()) {
            awaitReport(log, step + " awaited");
            // The hardware can be usable before or after the request returns.
            CompletableFuture<Long> usableNs = CompletableFuture.supplyAsync(() -> {
                awaitReport(log, step + " usable");
                return System.nanoTime();
            });
            long startNs = System.nanoTime();
            request.send(step);
            took.add(step.label, (usableNs.join() - startNs) / 1e6);
            took.add(step.label + GAP, Long.parseLong(awaitReport(log, step + " gap ")) / 1e3);
        }
    }

    /** Waits for a line of the probe, and returns its value. */
    private static String awaitReport(Path log, String start) {
        Pattern line = Pattern.compile(start + "(\\d*);");
        long startNs = System.nanoTime();
        while (System.nanoTime() - startNs < LIMIT_NS) {
            try {
                Matcher found = line.matcher(Files.readString(log, StandardCharsets.ISO_8859_1));
                if (found.find()) {
                    return found.group(1);
                }
            } catch (IOException e) {
                throw new UncheckedIOException(e);
            }
            LockSupport.parkNanos(POLL_NS);
        }
        throw new ToolException(ToolException.TIMEOUT, "the guest did not report '" + start + "' in " + log);
    }
}
