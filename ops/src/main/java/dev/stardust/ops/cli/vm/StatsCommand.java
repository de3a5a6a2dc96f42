package dev.stardust.ops.cli.vm;

import dev.stardust.cluster.text.Sizes;
import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.cli.context.Terminal;
import dev.stardust.ops.cli.support.NodeOptions;
import dev.stardust.ops.cli.support.OutputOptions;
import dev.stardust.ops.cli.support.TextTable;
import dev.stardust.ops.resource.Stats;
import dev.stardust.ops.resource.Vms;
import dev.stardust.ops.resource.Vms.Device;
import dev.stardust.ops.resource.Vms.Vm;
import java.io.PrintWriter;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.stream.Collectors;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;
import picocli.CommandLine.Spec;

@Command(
        name = "stats",
        mixinStandardHelpOptions = true,
        description = {
            "Show live CPU, memory, network and disk usage of VMs.",
            "PRIVATE and SHARED are memory as the host measures it. The other figures come from the guest agent."
                    + " The table is refreshed every second."
        },
        footer = {"stardust stats", "stardust stats --no-stream web"})
public final class StatsCommand implements Callable<Integer> {
    private static final long ROUND_MS = 1_000;
    private static final String CLEAR = "\033[H\033[J";

    @Mixin
    private NodeOptions node;

    @Mixin
    private OutputOptions output;

    @Option(names = "--no-stream", description = "Print one sample and exit.")
    private boolean once;

    @Option(
            names = {"-a", "--all"},
            description = "Also list VMs that are not running.")
    private boolean all;

    @Parameters(paramLabel = "VM", arity = "0..*", description = "VMs to show (default: all running VMs).")
    private List<String> vms = List.of();

    @Spec
    private CommandSpec spec;

    /** A guest's cumulative CPU time and uptime. */
    private record Use(long busyMs, long uptimeMs) {}

    /** One VM's line. A figure that is not known is null. */
    private record Row(
            String name,
            Double cpuPercent,
            Long memoryUsedBytes,
            Long memoryTotalBytes,
            Long privateBytes,
            Long sharedBytes,
            Long networkInBytes,
            Long networkOutBytes,
            Long diskReadBytes,
            Long diskWrittenBytes) {}

    @Override
    public Integer call() throws InterruptedException {
        ApiClient client = node.client();
        vms.forEach(vm -> client.tree(Vms.GET, null, "", vm));
        PrintWriter out = spec.commandLine().getOut();
        Map<String, Use> before = new HashMap<>();
        rows(client, before);
        do {
            Thread.sleep(ROUND_MS);
            List<Row> rows = rows(client, before);
            output.print(out, rows, to -> print(rows, to));
        } while (!once && !out.checkError());
        return 0;
    }

    private List<Row> rows(ApiClient client, Map<String, Use> before) {
        Map<String, Stats.VmMemoryUse> measured = measured(client);
        List<Row> rows = new ArrayList<>();
        for (Vm vm : client.ask(Vms.LIST, null)) {
            boolean runs = vm.state().equals("running");
            Stats.VmMemoryUse memory = measured.get(vm.name());
            if ((runs || all || memory != null) && (vms.isEmpty() || vms.contains(vm.name()))) {
                // Only a guest with an agent has the other figures, and they cost one request for each VM.
                rows.add(row(
                        vm.name(),
                        runs && Boolean.TRUE.equals(vm.ready()) ? devices(client, vm.name()) : new Device[0],
                        memory,
                        before));
            }
        }
        return rows;
    }

    /** Returns nothing if the memory cannot be measured. */
    private static Map<String, Stats.VmMemoryUse> measured(ApiClient client) {
        try {
            return Arrays.stream(client.ask(Stats.MEMORY, null))
                    .collect(Collectors.toMap(Stats.VmMemoryUse::name, use -> use));
        } catch (CliException e) {
            return Map.of();
        }
    }

    /** Returns no devices for a VM that has just stopped. */
    private static Device[] devices(ApiClient client, String vm) {
        try {
            return client.ask(Vms.DEVICES, null, vm);
        } catch (CliException e) {
            return new Device[0];
        }
    }

    private static Row row(String vm, Device[] devices, Stats.VmMemoryUse memory, Map<String, Use> before) {
        Map<String, Long> guest = Arrays.stream(devices)
                .filter(device -> device.name().equals("guest"))
                .findFirst()
                .map(device -> device.metrics().gauges())
                .orElse(Map.of());

        Long own = memory == null ? null : memory.privateBytes();
        Long shared = memory == null ? null : memory.sharedBytes();
        if (guest.isEmpty()) {
            return new Row(vm, null, null, null, own, shared, null, null, null, null);
        }
        Use now = new Use(guest.getOrDefault("cpu_busy_ms", 0L), guest.getOrDefault("uptime_ms", 0L));
        Use last = before.put(vm, now);
        long total = guest.getOrDefault("memory_total_bytes", 0L);
        return new Row(
                vm,
                last == null ? null : percent(now.busyMs() - last.busyMs(), now.uptimeMs() - last.uptimeMs()),
                total - guest.getOrDefault("memory_available_bytes", 0L),
                total,
                own,
                shared,
                guest.getOrDefault("network_received_bytes", 0L),
                guest.getOrDefault("network_sent_bytes", 0L),
                ofDisks(devices, "read.bytes"),
                ofDisks(devices, "write.bytes"));
    }

    private static double percent(long part, long whole) {
        return whole <= 0 ? 0 : 100.0 * part / whole;
    }

    private void print(List<Row> rows, PrintWriter out) {
        if (!once && Terminal.isTerminal(1)) {
            out.print(CLEAR);
        }
        if (output.quiet()) {
            rows.forEach(row -> out.println(row.name()));
            return;
        }
        TextTable table =
                new TextTable("NAME", "CPU", "MEMORY", "NETWORK IN / OUT", "DISK READ / WRITTEN", "PRIVATE", "SHARED");
        for (Row row : rows) {
            table.row(
                    row.name(),
                    row.cpuPercent() == null ? "-" : String.format(Locale.ROOT, "%.1f%%", row.cpuPercent()),
                    pair(row.memoryUsedBytes(), row.memoryTotalBytes()),
                    pair(row.networkInBytes(), row.networkOutBytes()),
                    pair(row.diskReadBytes(), row.diskWrittenBytes()),
                    size(row.privateBytes()),
                    size(row.sharedBytes()));
        }
        table.print(out);
    }

    private static String pair(Long first, Long second) {
        return first == null ? "-" : size(first) + " / " + size(second);
    }

    private static String size(Long bytes) {
        return bytes == null ? "-" : Sizes.format(bytes);
    }

    private static long ofDisks(Device[] devices, String counter) {
        return Arrays.stream(devices)
                .filter(device -> device.name().startsWith("disk"))
                .mapToLong(device -> device.metrics().counters().getOrDefault(counter, 0L))
                .sum();
    }
}
