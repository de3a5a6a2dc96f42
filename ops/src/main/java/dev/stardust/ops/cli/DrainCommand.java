package dev.stardust.ops.cli;

import dev.stardust.ops.resource.Nodes;
import dev.stardust.ops.resource.Nodes.Drain;
import dev.stardust.ops.resource.Nodes.Leaving;
import dev.stardust.ops.resource.Vms;
import java.io.PrintWriter;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

@Command(
        name = "drain",
        mixinStandardHelpOptions = true,
        description = {
            "Migrate all running VMs off a host.",
            "No new VMs are placed on the host until you run 'stardust node ready'."
        },
        footer = "stardust drain node-2 --watch")
final class DrainCommand extends ResultCommand<Drain> {
    private static final long POLL_INTERVAL_NS = TimeUnit.MILLISECONDS.toNanos(500);

    @Parameters(paramLabel = "HOST", description = "Name of the host.")
    private String host;

    @Option(
            names = "--deadline",
            paramLabel = "TIME",
            description = "Shut down the VMs that are still on the host after this time, such as 90s, 10m or 1h"
                    + " (default: they keep running).")
    private String deadline;

    @Option(
            names = {"-w", "--watch"},
            description = "Wait until no VM runs on the host. Exit with code 6 if some VMs cannot be moved.")
    private boolean watch;

    @Override
    Drain fetch(ApiClient client) {
        Drain drain = client.ask(
                Nodes.DRAIN, new Nodes.Deadline(deadline == null ? null : Units.seconds("--deadline", deadline)), host);
        Set<String> told = new HashSet<>();
        List<String> were = drain.vms().stream().map(Leaving::name).toList();
        while (watch && !all(drain, "rests")) {
            drain.vms().stream()
                    .filter(vm -> vm.state().equals("moving")
                            || !(vm.reason().isEmpty() || vm.state().equals("busy")))
                    .map(DrainCommand::line)
                    .filter(told::add)
                    .forEach(CliContext.current().err()::println);
            requireProgress(drain);
            LockSupport.parkNanos(POLL_INTERVAL_NS);
            Drain before = drain;
            drain = client.ask(Nodes.DRAINING, null, host);
            movedBetweenPolls(before, drain)
                    .forEach(vm -> CliContext.current().err().println(Printable.of(vm + " has left the host")));
        }
        if (watch) {
            requireNoneLost(client, were);
        }
        return drain;
    }

    /** Fails if only VMs that cannot move are left, and no deadline will stop them. */
    static void requireProgress(Drain drain) {
        String stuck = drain.vms().stream()
                .filter(vm -> vm.state().equals("stuck"))
                .map(Leaving::name)
                .collect(Collectors.joining(", "));
        if (!stuck.isEmpty() && all(drain, "rests", "stuck")) {
            throw new CliException(
                    CliException.REFUSED,
                    "could not move " + stuck + " off " + drain.host()
                            + ". The drain retries every 30 s: fix the cause, or"
                            + " cancel the drain with 'stardust node ready " + drain.host() + "'");
        }
        if (drain.deadline() == null && all(drain, "rests", "stays", "stuck")) {
            throw new CliException(
                    CliException.REFUSED,
                    "VMs that cannot be migrated are still running on " + drain.host()
                            + ": stop them, or set a --deadline");
        }
    }

    /** Returns the VMs that migrated entirely between two polls, as small VMs do. */
    static List<String> movedBetweenPolls(Drain before, Drain now) {
        Set<String> there = now.vms().stream().map(Leaving::name).collect(Collectors.toSet());
        return before.vms().stream()
                .filter(vm -> !vm.state().equals("moving") && !there.contains(vm.name()))
                .map(Leaving::name)
                .toList();
    }

    private static void requireNoneLost(ApiClient client, List<String> moved) {
        String lost = Stream.of(client.ask(Vms.LIST, null))
                .filter(vm -> vm.state().equals("lost"))
                .map(Vms.Vm::name)
                .filter(moved::contains)
                .collect(Collectors.joining(", "));
        if (!lost.isEmpty()) {
            throw new CliException(
                    CliException.REFUSED, lost + " moved to a host that has since died: see 'stardust ps'");
        }
    }

    private static boolean all(Drain drain, String... states) {
        return drain.vms().stream().map(Leaving::state).allMatch(Set.of(states)::contains);
    }

    private static String line(Leaving vm) {
        return Printable.of(vm.name() + " " + vm.state()
                + (vm.to().isEmpty() || vm.state().equals("stuck")
                        ? ""
                        : (vm.state().equals("queued") ? " for " : " to ") + vm.to())
                + (vm.reason().isEmpty() ? "" : ": " + vm.reason()));
    }

    @Override
    void show(PrintWriter out, Drain drain) {
        drain.vms().forEach(vm -> out.println(line(vm)));
        out.println(
                all(drain, "rests")
                        ? "no VM runs on " + drain.host()
                        : drain.host() + " is being drained"
                                + (drain.deadline() == null ? "" : " until " + drain.deadline()));
    }
}
