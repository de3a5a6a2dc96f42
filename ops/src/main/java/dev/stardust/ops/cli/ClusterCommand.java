package dev.stardust.ops.cli;

import dev.stardust.cluster.security.TlsStage;
import dev.stardust.ops.resource.Nodes;
import dev.stardust.ops.resource.Nodes.Cluster;
import dev.stardust.ops.resource.Nodes.Made;
import java.io.PrintWriter;
import java.util.List;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

@Command(
        name = "cluster",
        mixinStandardHelpOptions = true,
        description = "Makes a cluster, joins it, shows it.",
        subcommands = {
            ClusterCommand.Init.class,
            ClusterCommand.Join.class,
            ClusterCommand.Status.class,
            UpkeepCommands.Settings.class,
            ClusterCareCommands.Token.class,
            ClusterCareCommands.Secure.class,
            ClusterCareCommands.Backup.class,
            ClusterCareCommands.Recover.class,
            ClusterCareCommands.Restore.class
        })
final class ClusterCommand {
    @Command(name = "init", mixinStandardHelpOptions = true, description = "Makes a new cluster of the node talked to.")
    static final class Init extends AskCommand<Made> {
        @Option(names = "--secure", description = "with TLS also on loopback, or on a node with --insecure")
        private boolean secure;

        private boolean tls;

        @Override
        Made ask(ApiClient client) {
            Made made = client.askWith("secure=" + secure, Nodes.INIT, null);
            tls = Boolean.TRUE.equals(client.ask(Nodes.CLUSTER, null).tls());
            return made;
        }

        @Override
        void show(PrintWriter out, Made cluster) {
            out.println("cluster " + cluster.uuid() + " made; next: "
                    + (tls
                            ? "stardust cluster token, and on each other host: stardust cluster join --node ITS-ADDRESS --token TOKEN "
                            : "stardust cluster join --node OTHER ")
                    + cluster.address());
        }
    }

    @Command(name = "join", mixinStandardHelpOptions = true, description = "Joins the node talked to to a cluster.")
    static final class Join extends AskCommand<Made> {
        @Parameters(paramLabel = "MEMBER", description = "host:port of the API of any member")
        private String member;

        @Option(
                names = "--token",
                paramLabel = "TOKEN",
                description = "of 'cluster token', for a cluster that speaks TLS")
        private String token;

        @Override
        Made ask(ApiClient client) {
            return client.ask(Nodes.JOIN, new Nodes.Join(member, token));
        }

        @Override
        void show(PrintWriter out, Made cluster) {
            out.println("joined cluster " + cluster.uuid());
        }
    }

    @Command(name = "status", mixinStandardHelpOptions = true, description = "Shows leader, voters, hosts and ring.")
    static final class Status extends AskCommand<Cluster> {
        @Override
        Cluster ask(ApiClient client) {
            return client.ask(Nodes.CLUSTER, null);
        }

        @Override
        void show(PrintWriter out, Cluster s) {
            out.println("cluster   " + s.uuid()
                    + (s.switching() != null
                            ? ", half switched to TLS: 'stardust cluster secure' finishes that"
                            : Boolean.TRUE.equals(s.tls()) ? ", with TLS" : ""));
            if (s.switching() != null) {
                s.switching()
                        .forEach(host -> out.println("          " + host.host() + " "
                                + TlsStage.of(host.stage()).map(TlsStage::text).orElse(host.stage())));
            }
            out.println("leader    " + s.leader() + (s.term() == 0 ? "" : "  (term " + s.term() + ")"));
            if (s.leader().equals(Nodes.NO_LEADER)) {
                out.println(
                        "          no majority answers, and the rest is as known last: start the nodes that are down, or see 'stardust cluster recover'");
            }
            out.println("hosts     " + s.alive() + " alive of " + s.hosts());
            if (s.full() != null && !s.full().isEmpty()) {
                out.println("full      " + String.join(", ", s.full())
                        + ": no VMs, volumes or copies go there until space is freed");
            }
            out.println("ring      epoch " + s.ringEpoch() + ", " + s.replication() + " replicas");
            out.println("VMs       " + s.vms());
            out.println("images    " + s.images());
            out.println("chunks    " + s.chunks() + " on this node, " + Units.bytes(s.storedBytes()));
            if (s.singleCopies() != null) {
                List<String> uncounted = s.singleCopies().uncounted();
                out.println("single    " + s.singleCopies().chunks() + " chunks have only one copy"
                        + (uncounted.isEmpty() ? "" : "; not counted yet on " + String.join(", ", uncounted)));
            }
            if (s.copying() != null && s.copying().isEmpty()) {
                out.println("copies    in place");
            } else if (s.copying() != null) {
                s.copying()
                        .forEach(host -> out.println("copies    " + host.host() + " has given out " + host.percent()
                                + " %" + (host.problem().isEmpty() ? "" : ": " + host.problem())));
            }
        }
    }
}
