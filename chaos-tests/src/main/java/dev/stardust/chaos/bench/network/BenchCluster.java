package dev.stardust.chaos.bench.network;

import dev.stardust.chaos.External;
import dev.stardust.chaos.Teardown;
import dev.stardust.chaos.bench.ClusterTls;
import dev.stardust.chaos.bench.InProcessCli;
import dev.stardust.chaos.lab.SharedLibraries;
import dev.stardust.chaos.linux.ContainerArchive;
import dev.stardust.chaos.net.Network;
import dev.stardust.chaos.net.Network.Namespace;
import dev.stardust.ops.cli.demo.LocalCluster;
import dev.stardust.ops.cli.demo.LocalCluster.Member;
import dev.stardust.ops.setup.local.NetworkRemoval;
import dev.stardust.ops.tools.build.CloudKernel;
import dev.stardust.vm.network.overlay.Routers;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;

/** Three nodes, each in its own network namespace. Guests run on the first two, and the third serves the clients. */
record BenchCluster(Tunnel tunnel, LocalCluster nodes, List<Namespace> hosts) {
    static final int TIMEOUT_S = 600;
    static final int TIMEOUT_MS = TIMEOUT_S * 1000;

    /** An image with BusyBox and this machine's iperf3. */
    static final String IMAGE = "iperf";

    static final int CLIENT_HOST = 2;

    private static final int PORT_BASE = 7700;

    /** Enough for the reservations of {@link ChangePart}, whose containers exit at once. */
    private static final String MEMORY_MIB = "131072";

    static BenchCluster start(Tunnel tunnel, Teardown teardown) throws IOException {
        Path directory = Files.createTempDirectory("stardust-network-");
        teardown.add(() -> LocalCluster.deleteTree(directory));
        Network network = teardown.add(Network.create("sdbn", "10.218.0."));
        LocalCluster nodes = teardown.add(new LocalCluster(directory, List.of("--memory-mib", MEMORY_MIB)));
        List<Namespace> hosts = new ArrayList<>();
        for (int host = 0; host <= CLIENT_HOST; host++) {
            Namespace namespace = network.add("node-" + (host + 1));
            hosts.add(namespace);
            nodes.add("node-" + (host + 1), namespace.address(), PORT_BASE, namespace::wrap);
        }
        nodes.form(TIMEOUT_MS);
        BenchCluster cluster = new BenchCluster(tunnel, nodes, List.copyOf(hosts));
        for (Member node : nodes.members()) {
            // A deployment file can select a host only by a label.
            cluster.run("node label " + node.name() + " host=" + node.name());
        }
        if (tunnel == Tunnel.WIREGUARD) {
            ClusterTls.enable(nodes, cluster.node(CLIENT_HOST));
        }
        return cluster;
    }

    Member node(int host) {
        return nodes.members().get(host);
    }

    /** Returns the name of the network namespace of a node's router. */
    String router(Member node) {
        return Routers.namespace(NetworkRemoval.hostId(node.data()).orElseThrow());
    }

    Path file(String name) {
        return nodes.directory().resolve(name);
    }

    /** Runs a Stardust command whose arguments contain no spaces, and returns its output. */
    String run(String command) {
        return new InProcessCli(nodes, node(CLIENT_HOST)).run(command.split(" "));
    }

    /** Deploys VMs, each given as a YAML map, and waits until they have started. */
    void deploy(String name, List<String> vms) throws IOException {
        run("deploy " + deploymentFile(name, vms));
    }

    Path deploymentFile(String name, List<String> vms) throws IOException {
        return Files.writeString(file(name + ".yaml"), "{name: " + name + ", vms: " + vms + "}");
    }

    void importImage(boolean withKernel) throws IOException {
        importImage(IMAGE, "iperf3", withKernel);
    }

    /** Imports an image with BusyBox and a program of this machine. */
    void importImage(String name, String program, boolean withKernel) throws IOException {
        if (withKernel) {
            run("kernel import " + CloudKernel.newest().download());
        }
        Path binary = External.find(program).orElseThrow();
        List<Path> files = new ArrayList<>(
                SharedLibraries.of(List.of(binary), nodes.directory()).values());
        files.add(binary);
        run("image import --name " + name + " " + ContainerArchive.withHostFiles(file(name + ".tar"), files));
    }
}
