package dev.stardust.ops.cli.node;

import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.resource.Checks.Finding;
import dev.stardust.ops.resource.Networks;
import java.util.function.BiConsumer;
import java.util.function.Supplier;

/** The checks of {@code stardust doctor} for the cluster network. */
final class NetworkChecks {
    private static final String CHECK = "cluster-net";
    private static final String REPEAT = "stardust doctor --no-boot  # repeat after the change that the message names";

    private NetworkChecks() {}

    /** Reports each finding with the host that it concerns, or with an empty name for the whole cluster. */
    static void run(Supplier<Networks.Probe> request, BiConsumer<String, Finding> report) {
        Networks.Probe probe;
        try {
            probe = request.get();
        } catch (CliException e) {
            report.accept(
                    "",
                    e.exitCode() == CliException.NOT_FOUND
                            ? Finding.ok(CHECK, "the node's version has no cluster network")
                            : Finding.warning(CHECK, "not checked: " + e.getMessage(), "stardust network ls"));
            return;
        }
        if (probe.members() == 0) {
            report.accept("", Finding.ok(CHECK, "the cluster network is not in use"));
            return;
        }
        // Hosts that are not alive are reported by ClusterChecks.absent.
        probe.hosts().stream().filter(host -> host.state().equals("alive")).forEach(host -> checkHost(host, report));
        probe.problems()
                .forEach(problem -> report.accept(problem.host(), Finding.error(CHECK, problem.message(), REPEAT)));
        if (probe.problems().isEmpty() && !probe.probed().isEmpty()) {
            report.accept(
                    "",
                    Finding.ok(
                            CHECK,
                            probe.probed().size() == 1
                                    ? "only " + probe.probed().get(0)
                                            + " is on the cluster network, so no traffic crosses hosts"
                                    : "full-size packets pass between "
                                            + probe.probed().size() + " hosts"));
        }
    }

    private static void checkHost(Networks.Host host, BiConsumer<String, Finding> report) {
        boolean joined = host.encrypted() != null;
        if (host.problem() != null) {
            // The scheduler skips a host that never joined, so no VM is affected.
            String message = "the host cannot run VMs of cluster networks: " + host.problem();
            report.accept(
                    host.name(),
                    joined ? Finding.error(CHECK, message, REPEAT) : Finding.warning(CHECK, message, REPEAT));
        } else if (!joined) {
            report.accept(
                    host.name(),
                    Finding.warning(
                            CHECK,
                            "the host has not joined the cluster network yet",
                            "stardust events  # if it does not join within a minute"));
        }
        if (!host.busyPorts().isEmpty()) {
            report.accept(
                    host.name(),
                    Finding.warning(
                            CHECK,
                            "another program uses these published ports, so this host does not forward them: "
                                    + String.join(", ", host.busyPorts()),
                            "sudo ss -lntup  # on that host; stop the program, or publish another port"));
        }
    }
}
