package dev.stardust.chaos.linux;

import dev.stardust.chaos.Cli;
import dev.stardust.chaos.Operator;
import dev.stardust.ops.demo.LocalCluster;
import dev.stardust.ops.demo.LocalCluster.Member;
import java.io.IOException;
import java.nio.file.Path;

/** Three nodes with the image busybox and the shortest lease, for tests that kill and stop hosts. */
record ThreeHosts(LocalCluster nodes, Operator user) implements AutoCloseable {
    /** The start of a command that runs a small Linux VM in the background. */
    static final String RUN = "run -d --net none -m 128MiB --hypervisor " + PortableNodes.HYPERVISOR + " ";

    /** The fields of a small Linux VM in a deployment file. */
    static final String VM =
            "image: busybox, memory: 128MiB, hypervisor: " + PortableNodes.HYPERVISOR + ", networks: [], ";

    /** Starts the nodes. The user's commands go to node-1. */
    static ThreeHosts start(Path directory) throws Exception {
        LocalCluster nodes = new LocalCluster(directory);
        try {
            int ports = LocalCluster.freePortBase(3);
            for (int n = 0; n < 3; n++) {
                nodes.add("node-" + (n + 1), "127.0.0.1", ports + 10 * n, PortableNodes::emulating);
            }
            nodes.formWithTls(Operator.LIMIT_MS);
            Operator user = new Operator(nodes, nodes.member("node-1"));
            SmallKernel.buildBusybox(Cli.of(nodes, user.at()));
            user.out("cluster set lease 7");
            return new ThreeHosts(nodes, user);
        } catch (Exception | AssertionError e) {
            nodes.close();
            throw e;
        }
    }

    Member hostOf(String vm) {
        return nodes.member(user.of(vm, "host"));
    }

    void awaitReady(String... vms) {
        for (String vm : vms) {
            user.await("/vms/" + vm, "ready", "true");
        }
    }

    /** Starts the nodes that are down, and waits until all hosts are alive. */
    void startAll() throws IOException {
        for (Member host : nodes.members()) {
            if (LocalCluster.nodeProcesses(host).isEmpty()) {
                nodes.start(host);
            }
        }
        nodes.members().forEach(host -> nodes.awaitState(host, "member", Operator.LIMIT_MS));
        user.await("/cluster", "alive", "3");
    }

    void removeVms() throws Exception {
        for (String deployment : user.out("deployment ls -q").lines().toList()) {
            user.out("deployment rm --force " + deployment);
        }
        for (String vm : user.out("ps -q").lines().toList()) {
            user.out("rm --force " + vm);
        }
    }

    @Override
    public void close() {
        nodes.close();
    }
}
