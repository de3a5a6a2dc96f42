package dev.stardust.chaos.linux;

import dev.stardust.chaos.Cli;
import dev.stardust.chaos.Operator;
import dev.stardust.ops.demo.LocalCluster;
import dev.stardust.ops.demo.LocalCluster.Member;
import java.nio.file.Files;
import java.util.List;
import java.util.Map;

/** Three nodes on loopback with TLS, which named tokens and the relay need. */
final class DashboardCluster implements AutoCloseable {
    final LocalCluster nodes;
    final Operator admin;

    DashboardCluster() throws Exception {
        nodes = new LocalCluster(
                Files.createTempDirectory("stardust-ui-"),
                List.of("--memory-mib", "2048", "--downtime-limit-ms", "8000"));
        int ports = LocalCluster.freePortBase(3);
        for (int i = 0; i < 3; i++) {
            nodes.add("node-" + (i + 1), "127.0.0.1", ports + 10 * i, PortableNodes::emulating);
        }
        admin = new Operator(nodes, nodes.member("node-1"));
        try {
            for (Member member : nodes.members()) {
                nodes.start(member);
            }
            nodes.members().forEach(member -> nodes.awaitState(member, "standby", Operator.LIMIT_MS));
            nodes.client(admin.at()).post("/cluster/init?secure=true", Map.of());
            nodes.awaitState(admin.at(), "member", Operator.LIMIT_MS);
            for (Member member : nodes.members().subList(1, 3)) {
                admin.at(member.name())
                        .out("cluster join 127.0.0.1:" + ports + " --token "
                                + admin.out("cluster token").strip());
            }
            admin.await("/cluster", "alive", "3");
            admin.out("cluster set rebalance off");
        } catch (Exception | AssertionError e) {
            close();
            throw e;
        }
    }

    Cli cli() {
        return Cli.of(nodes, admin.at());
    }

    String createToken(String nameAndOptions) throws Exception {
        return admin.type("token create " + nameAndOptions + " -o json")
                .ok()
                .json()
                .path("token")
                .asText();
    }

    @Override
    public void close() {
        nodes.close();
        LocalCluster.deleteTree(nodes.folder());
    }
}
