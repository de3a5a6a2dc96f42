package dev.stardust.ops.cli;

import dev.stardust.ops.launch.ProductVersion;
import dev.stardust.ops.resource.Checks;
import dev.stardust.ops.resource.Checks.Finding;
import dev.stardust.ops.resource.Nodes;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.function.Supplier;

/** The checks of {@code stardust doctor} that compare hosts or read the cluster's status. */
final class ClusterChecks {
    private static final long MAX_SKEW_MS = 2_000;
    private static final String UPGRADE =
            "stardust down && stardust up  # after installing the same version everywhere";

    private ClusterChecks() {}

    /** Returns a node's own findings, and compares its clock and version with this command's. */
    static List<Finding> ofHost(Supplier<Checks.HostReport> request) {
        long sentMs = System.currentTimeMillis();
        Checks.HostReport report;
        try {
            report = request.get();
        } catch (CliException e) {
            return List.of(
                    e.exitCode() == CliException.NOT_FOUND
                            ? Finding.warning(
                                    "versions", "the node runs an older version, which cannot check its host", UPGRADE)
                            : Finding.error(
                                    "ports",
                                    "cannot check the host from this machine: " + e.getMessage(),
                                    "stardust doctor  # on that host"));
        }
        // The node read its clock at some time between the request and the response.
        long aheadMs = report.timeMs() - System.currentTimeMillis();
        long skewMs = Math.max(aheadMs, sentMs - report.timeMs());
        List<Finding> findings = new ArrayList<>(report.findings());
        findings.add(
                skewMs <= MAX_SKEW_MS
                        ? Finding.ok("clock", "agrees with this machine's clock")
                        : Finding.warning(
                                "clock",
                                "the clock is " + skewMs / 1000 + " s " + (aheadMs > 0 ? "ahead of" : "behind")
                                        + " this machine's clock",
                                "sudo timedatectl set-ntp true  # on both machines"));
        findings.add(
                report.version().equals(ProductVersion.text())
                        ? Finding.ok("versions", report.version())
                        : Finding.warning(
                                "versions",
                                "the node runs " + report.version() + ", but this command is " + ProductVersion.text(),
                                UPGRADE));
        return findings;
    }

    static Finding absent(Nodes.Host host) {
        return Set.of("stopped", "dead").contains(host.state())
                ? Finding.error(
                        "node",
                        "the node is " + host.state(),
                        "stardust up  # on that host; if it is permanently lost: stardust node rm " + host.name())
                : Finding.warning(
                        "node",
                        "the host has not finished joining or leaving",
                        "stardust node rm " + host.id() + "  # if it stays " + host.state());
    }

    static Finding noMajority() {
        return Finding.error(
                "quorum",
                "no majority of the voters is reachable",
                "stardust up  # on each stopped host; if they are permanently lost: stardust cluster recover");
    }

    static List<Finding> ofCluster(Nodes.Cluster cluster) {
        List<Finding> findings = new ArrayList<>();
        findings.add(
                cluster.leader().equals(Nodes.NO_LEADER)
                        ? noMajority()
                        : Finding.ok(
                                "quorum",
                                cluster.alive() + " of " + cluster.hosts() + " hosts alive, leader "
                                        + cluster.leader()));
        if (cluster.switching() != null) {
            findings.add(Finding.warning("certificates", "the switch to TLS is unfinished", "stardust cluster secure"));
        }
        findings.add(copies(cluster));
        if (cluster.hosts() > 1 && cluster.losses() != null) {
            cluster.losses()
                    .forEach(loss -> findings.add(
                            loss.survived()
                                    ? Finding.ok("reserve", loss.message())
                                    : Finding.warning(
                                            "reserve",
                                            loss.message(),
                                            "stardust cluster token  # to add a host"
                                                    + (loss.scope().equals("zone") ? " in another zone" : ""))));
        }
        return findings;
    }

    private static Finding copies(Nodes.Cluster cluster) {
        if (cluster.hosts() == 1) {
            return Finding.ok("copies", "a cluster of one host keeps one copy of each chunk");
        }
        if (cluster.copying() == null || cluster.singleCopies() == null) {
            return Finding.warning("copies", "not checked: the node does not report copies", "stardust cluster status");
        }
        String single = cluster.singleCopies().chunks() + " chunks have only one copy";
        if (cluster.alive() < cluster.hosts() && cluster.singleCopies().chunks() > 0) {
            return Finding.warning("copies", single + " on a live host", "stardust up  # on each stopped host");
        }
        for (Nodes.Copying host : cluster.copying()) {
            if (!host.problem().isEmpty()) {
                return Finding.warning(
                        "copies",
                        single + "; replication from " + host.host() + " is stalled: " + host.problem(),
                        ((host.disabled() == null ? LegacyTexts.replicationDisabled(host) : host.disabled())
                                        ? "stardust up --copy-mibs 64"
                                        : "stardust down && stardust up")
                                + "  # on " + host.host());
            }
        }
        return cluster.copying().isEmpty()
                        && cluster.singleCopies().chunks() == 0
                        && cluster.singleCopies().uncounted().isEmpty()
                ? Finding.ok("copies", "all copies of chunks are in place")
                : Finding.warning(
                        "copies",
                        "replication has not finished: at least " + single,
                        "stardust cluster status  # repeat until the copies are in place");
    }
}
