package dev.stardust.chaos.linux;

import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertFalse;

import dev.stardust.chaos.Cli;
import dev.stardust.chaos.External;
import dev.stardust.chaos.Operator;
import dev.stardust.chaos.everyday.Shell;
import dev.stardust.chaos.net.Network;
import dev.stardust.ops.cli.demo.LocalCluster;
import dev.stardust.ops.setup.launch.Installation;
import dev.stardust.vm.network.NetworkSettings;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;

/** Nodes in network namespaces, which keep the bridges and firewall rules of containers away from this machine. */
final class ContainerHosts implements AutoCloseable {
    private final Network network;
    private final LocalCluster nodes;
    private final List<Network.Namespace> namespaces = new ArrayList<>();
    private Shell shell;

    /**
     * Ends the test as "not run here" if this host cannot run containers.
     *
     * @param number selects the bridge and the subnet. Each test class needs its own, because two run at a time
     */
    ContainerHosts(int number) throws IOException {
        ContainerRequirements.assumeContainers();
        network = Network.create("sdct" + number, "10.216." + number + ".");
        nodes = new LocalCluster(
                Files.createTempDirectory("stardust-ct-"),
                List.of("--memory-mib", "4096", "--hypervisor", "qemu", "--registry", "127.0.0.1:1"));
    }

    /** Adds a node whose command line starts with {@code prefix}. */
    ContainerHosts add(String... prefix) {
        String name = "node-" + (nodes.members().size() + 1);
        Network.Namespace host = network.add(name);
        namespaces.add(host);
        nodes.add(
                name,
                host.address(),
                LocalCluster.freePortBase(1),
                command -> host.wrap(
                        Stream.concat(Stream.of(prefix), command.stream()).toList()));
        return this;
    }

    /** Forms the cluster and imports the image "box". The cluster has no guest kernel. */
    Operator start() throws Exception {
        nodes.form(Operator.LIMIT_MS);
        Operator user = new Operator(nodes, nodes.member("node-1"));
        shell = Shell.of(
                files(),
                List.of(
                        "env",
                        "STARDUST_RESIDENT=off",
                        Installation.home().resolve("stardust").toAbsolutePath().toString()),
                Cli.of(nodes, user.at()).environment());
        user.out("load -i " + files().resolve("box.tar"));
        return user;
    }

    /**
     * Switches the cluster to TLS, which named tokens need, and returns the administrator's CLI. Further token files must be in
     * {@link #files}, beside the CA's certificate.
     */
    Cli secure() throws IOException {
        LocalCluster.Member node = nodes.member("node-1");
        Cli plain = Cli.of(nodes, node);
        List<String> command = new ArrayList<>(List.of("env"));
        plain.environment().forEach((name, value) -> command.add(name + "=" + value));
        command.addAll(Cli.command(List.of(), "cluster", "secure"));
        External.run(300, namespaces.get(0).wrap(command));
        Files.copy(node.data().resolve("authority.pem"), files().resolve("authority.pem"));
        Path token = Files.copy(nodes.tokenFile(), files().resolve("token"));
        return plain.withVariables(Map.of(
                "STARDUST_NODE", node.address() + ":" + node.portBase(), "STARDUST_TOKEN_FILE", token.toString()));
    }

    /** Adds a namespace that reaches the hosts, and runs no node. */
    Network.Namespace addMachine(String name) {
        return network.add(name);
    }

    Path files() {
        return nodes.directory().resolve("files");
    }

    Shell shell() {
        return shell;
    }

    /** Returns a container's shim, followed by all its descendants. */
    List<ProcessHandle> processes(String host, String container) {
        ProcessHandle shim = LayerCache.shim(nodes.member(host), container);
        return Stream.concat(Stream.of(shim), shim.descendants()).toList();
    }

    /** Waits until these processes have exited. Orphans may stay zombies for a while. */
    static void awaitExit(List<ProcessHandle> processes) {
        eventually("the container's processes have exited", () -> processes.stream()
                .allMatch(process -> process.info().command().isEmpty()));
    }

    /** Waits until no loop device has a file of these nodes, and no cgroup belongs to that container. */
    void awaitReleased(String container) {
        String script = "grep -ls " + nodes.directory()
                + " /sys/block/loop*/loop/backing_file; find /sys/fs/cgroup -name 'stardust-*-" + container
                + ".*' 2>/dev/null; true";
        eventually("the loop devices and cgroups are gone", () -> External.run(60, List.of("sh", "-c", script))
                .isBlank());
    }

    @Override
    public void close() throws IOException {
        try (network) {
            nodes.close();
            for (Network.Namespace host : namespaces) {
                String bridges = External.run(60, host.wrap(List.of("ip", "-brief", "link", "show", "type", "bridge")));
                assertFalse(
                        bridges.contains(NetworkSettings.DEFAULT_BRIDGE), "a NAT bridge was not removed: " + bridges);
            }
        } finally {
            LocalCluster.deleteTree(nodes.directory());
        }
    }
}
