package dev.stardust.ops.cli;

import dev.stardust.ops.resource.Vms;
import dev.stardust.ops.resource.Vms.Device;
import dev.stardust.ops.resource.Vms.Vm;
import java.io.PrintWriter;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.concurrent.Callable;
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
            "The figures come from the guest agent and are refreshed every second."
        },
        footer = {"stardust stats", "stardust stats --no-stream web"})
final class StatsCommand implements Callable<Integer> {
    private static final long ROUND_MS = 1_000;
    private static final String CLEAR = "\033[H\033[J";

    @Mixin
    private NodeOptions node;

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

    @Override
    public Integer call() throws InterruptedException {
        ApiClient client = node.client();
        vms.forEach(vm -> client.tree(Vms.GET, null, "", vm));
        PrintWriter out = spec.commandLine().getOut();
        Map<String, Use> before = new HashMap<>();
        table(client, before);
        do {
            Thread.sleep(ROUND_MS);
            TextTable table = table(client, before);
            if (!once && Terminal.isTerminal(1)) {
                out.print(CLEAR);
            }
            table.print(out);
        } while (!once && !out.checkError());
        out.flush();
        return 0;
    }

    private TextTable table(ApiClient client, Map<String, Use> before) {
        TextTable table = new TextTable("NAME", "CPU", "MEMORY", "NETWORK IN / OUT", "DISK READ / WRITTEN");
        for (Vm vm : client.ask(Vms.LIST, null)) {
            boolean runs = vm.state().equals("running");
            if ((runs || all) && (vms.isEmpty() || vms.contains(vm.name()))) {
                row(table, vm.name(), runs ? devices(client, vm.name()) : new Device[0], before);
            }
        }
        return table;
    }

    /** Returns no devices for a VM that has just stopped. */
    private static Device[] devices(ApiClient client, String vm) {
        try {
            return client.ask(Vms.DEVICES, null, vm);
        } catch (CliException e) {
            return new Device[0];
        }
    }

    private static void row(TextTable table, String vm, Device[] devices, Map<String, Use> before) {
        Map<String, Long> guest = Arrays.stream(devices)
                .filter(device -> device.name().equals("guest"))
                .findFirst()
                .map(device -> device.metrics().gauges())
                .orElse(Map.of());
        if (guest.isEmpty()) {
            table.row(vm, "-", "-", "-", "-");
            return;
        }
        Use now = new Use(guest.getOrDefault("cpu_busy_ms", 0L), guest.getOrDefault("uptime_ms", 0L));
        Use last = before.put(vm, now);
        long total = guest.getOrDefault("memory_total_bytes", 0L);
        table.row(
                vm,
                last == null ? "-" : percent(now.busyMs() - last.busyMs(), now.uptimeMs() - last.uptimeMs()),
                Units.bytes(total - guest.getOrDefault("memory_available_bytes", 0L)) + " / " + Units.bytes(total),
                Units.bytes(guest.getOrDefault("network_received_bytes", 0L)) + " / "
                        + Units.bytes(guest.getOrDefault("network_sent_bytes", 0L)),
                Units.bytes(ofDisks(devices, "read.bytes")) + " / " + Units.bytes(ofDisks(devices, "write.bytes")));
    }

    private static String percent(long part, long whole) {
        return String.format(Locale.ROOT, "%.1f%%", whole <= 0 ? 0 : 100.0 * part / whole);
    }

    private static long ofDisks(Device[] devices, String counter) {
        return Arrays.stream(devices)
                .filter(device -> device.name().startsWith("disk"))
                .mapToLong(device -> device.metrics().counters().getOrDefault(counter, 0L))
                .sum();
    }
}
