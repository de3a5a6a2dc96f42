package dev.stardust.ops.cli.vm;

import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.cli.context.Units;
import dev.stardust.ops.cli.support.ResultCommand;
import dev.stardust.ops.cli.support.StoppedStates;
import dev.stardust.ops.cli.support.TextTable;
import dev.stardust.ops.resource.Deployments.Plan;
import dev.stardust.ops.resource.Deployments.PublishedPort;
import dev.stardust.ops.resource.Vms;
import dev.stardust.ops.resource.Vms.Vm;
import java.io.PrintWriter;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.TreeSet;
import java.util.function.BiPredicate;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

@Command(
        name = "ps",
        mixinStandardHelpOptions = true,
        description = "List VMs.",
        footer = {"stardust ps", "stardust ps -q --filter state=running"})
public final class PsCommand extends ResultCommand<Vm[]> {
    private static final Map<String, BiPredicate<Vm, String>> FILTERS = Map.of(
            "label",
            PsCommand::hasLabel,
            "name",
            (vm, text) -> vm.name().contains(text),
            "state",
            PsCommand::isIn,
            "status",
            PsCommand::isIn,
            "host",
            (vm, text) -> text.equals(vm.host()) || text.equals(vm.hostId()),
            "deployment",
            (vm, text) -> text.equals(vm.deployment()));

    @Option(
            names = {"-f", "--filter"},
            paramLabel = "KEY=VALUE",
            description = "Show only VMs that match label=NAME, label=NAME=TEXT, name=SUBSTRING, state=STATE,"
                    + " host=HOST or deployment=NAME. Repeatable; all filters must match.")
    private List<String> filters = List.of();

    @Option(
            names = {"-a", "--all"},
            description = "Accepted for Docker compatibility. Stopped VMs are always listed.")
    void all(boolean wanted) {
        // Stopped VMs are always listed.
    }

    @Override
    protected Vm[] fetch(ApiClient client) {
        List<Predicate<Vm>> wanted = filters.stream().map(PsCommand::filter).toList();
        return Stream.of(client.ask(Vms.LIST, null))
                .filter(vm -> wanted.stream().allMatch(one -> one.test(vm)))
                .toArray(Vm[]::new);
    }

    private static Predicate<Vm> filter(String text) {
        String[] parts = text.split("=", 2);
        BiPredicate<Vm, String> filter = FILTERS.get(parts[0]);
        if (filter == null || parts.length == 1) {
            throw new CliException(
                    CliException.USAGE,
                    "--filter must be KEY=VALUE with one of the keys "
                            + String.join(", ", new TreeSet<>(FILTERS.keySet())) + ", as in state=running, not '" + text
                            + "'");
        }
        return vm -> filter.test(vm, parts[1]);
    }

    /** Accepts Docker's state "exited" for every VM that is stopped, ended or failed. */
    private static boolean isIn(Vm vm, String state) {
        return vm.state().equals(state) || (state.equals("exited") && StoppedStates.has(vm.state()));
    }

    private static boolean hasLabel(Vm vm, String text) {
        String[] parts = text.split("=", 2);
        String value = vm.labels() == null ? null : vm.labels().get(parts[0]);
        return value != null && (parts.length == 1 || value.equals(parts[1]));
    }

    @Override
    protected void show(PrintWriter out, Vm[] vms) {
        table(List.of(vms)).print(out);
    }

    public static TextTable table(List<Vm> vms) {
        return table(vms, Map.of());
    }

    /** Returns the table of the VMs that a request has started, with their published ports. */
    public static TextTable table(Plan started) {
        return table(
                started.vms(),
                Stream.ofNullable(started.ports())
                        .flatMap(List::stream)
                        .collect(Collectors.groupingBy(
                                PublishedPort::service,
                                Collectors.mapping(PsCommand::mapping, Collectors.joining(", ")))));
    }

    private static String mapping(PublishedPort port) {
        return (port.address() == null ? "" : port.address() + ":") + port.hostPort() + "->" + port.guestPort() + "/"
                + port.protocol();
    }

    private static TextTable table(List<Vm> vms, Map<String, String> portsByVm) {
        // The column appears only while it adds something to the state.
        boolean busy = vms.stream()
                .anyMatch(vm -> vm.operation() != null && !vm.operation().equals(vm.state()));
        boolean addressed = vms.stream().anyMatch(vm -> vm.address() != null);
        TextTable table = new TextTable(Stream.of(
                        "NAME", "STATE", "HOST", "EPOCH", "MEMORY", "UPTIME", "ADDRESS", "PORTS", "OPERATION", "REASON")
                .filter(column -> addressed || !column.equals("ADDRESS"))
                .filter(column -> !portsByVm.isEmpty() || !column.equals("PORTS"))
                .filter(column -> busy || !column.equals("OPERATION"))
                .toArray(String[]::new));
        for (Vm vm : vms) {
            String uptime = vm.state().equals("running") && vm.uptimeMs() != null ? Units.duration(vm.uptimeMs()) : "";
            List<Object> row = new ArrayList<>(
                    Arrays.asList(vm.name(), state(vm), vm.host(), vm.epoch(), vm.memoryMib() + " MiB", uptime));
            if (addressed) {
                row.add(vm.address());
            }
            if (!portsByVm.isEmpty()) {
                row.add(portsByVm.getOrDefault(vm.name(), ""));
            }
            if (busy) {
                row.add(Objects.requireNonNullElse(vm.operation(), ""));
            }
            row.add(vm.reason());
            table.row(row.toArray());
        }
        return table;
    }

    /** Returns the state, with the health or readiness of a running VM. */
    private static String state(Vm vm) {
        if (!vm.state().equals("running")) {
            return vm.state();
        }
        boolean healthKnown = vm.health() != null && !vm.health().isEmpty();
        return healthKnown
                ? vm.state() + " (" + vm.health() + ")"
                : Boolean.TRUE.equals(vm.ready()) ? vm.state() + " (ready)" : vm.state();
    }
}
