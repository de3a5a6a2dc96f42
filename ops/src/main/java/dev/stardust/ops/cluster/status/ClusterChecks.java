package dev.stardust.ops.cluster.status;

import dev.stardust.ops.resource.Checks.Finding;
import dev.stardust.ops.resource.Nodes;
import dev.stardust.vm.state.CpuBaseline;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;

/** The checks of {@code stardust doctor} and the dashboard that read the cluster's status. */
public final class ClusterChecks {
    private ClusterChecks() {}

    public static Finding absent(Nodes.Host host) {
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

    public static Finding noMajority() {
        return Finding.error(
                "quorum",
                "no majority of the voters is reachable",
                "stardust up  # on each stopped host; if they are permanently lost: stardust cluster recover");
    }

    public static List<Finding> ofCluster(Nodes.Cluster cluster) {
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
        } else if (Boolean.FALSE.equals(cluster.tls())) {
            findings.add(Finding.warning(
                    "certificates",
                    "the cluster does not use TLS, so everyone who can reach its ports controls it, including all users of its hosts",
                    "stardust cluster secure  # VMs keep running"));
        }
        findings.add(copies(cluster));
        if (cluster.cpuDifference() != null) {
            findings.add(Finding.warning("cpus", cluster.cpuDifference(), CpuBaseline.SET_CLUSTER));
        }
        if (cluster.withoutCopies() != null && !cluster.withoutCopies().isEmpty()) {
            String vms = String.join(" ", cluster.withoutCopies());
            findings.add(Finding.warning(
                    "failover",
                    "these VMs would wait for their host, because their disks get copies on other hosts only at their next start: "
                            + vms,
                    "stardust restart " + vms));
        }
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
                        (Boolean.TRUE.equals(host.disabled())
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
                        "replication has not finished"
                                + (cluster.singleCopies().chunks() == 0 ? "" : ": at least " + single),
                        "stardust cluster status  # repeat until the copies are in place");
    }
}
