package dev.stardust.chaos.linux;

import dev.stardust.chaos.Cli;
import dev.stardust.chaos.External;
import dev.stardust.chaos.Operator;
import dev.stardust.chaos.net.Network;
import dev.stardust.ops.cli.demo.LocalCluster;
import dev.stardust.ops.cli.demo.LocalCluster.Member;
import java.io.IOException;
import java.lang.ProcessBuilder.Redirect;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/**
 * Three nodes in network namespaces, and a fourth namespace that stands for the internet. No namespace has a default
 * route, so no packet leaves the test.
 */
final class NetworkHosts implements SharedCluster.Hosts {
    /** Addresses for documentation, which count as public. Each serves {@link #PAGE} on port 80. */
    static final String PUBLIC = "203.0.113.";

    static final String PAGE = "outside";

    private final Network network;
    private final LocalCluster nodes;
    private final Map<String, Network.Namespace> namespaces = new HashMap<>();
    private final List<Process> servers = new ArrayList<>();
    private final Network.Namespace outside;

    /** @param number selects the bridge and the subnet, like that of {@link ContainerHosts} */
    NetworkHosts(int number) throws IOException {
        ContainerRequirements.assumeContainers();
        network = Network.create("sdnt" + number, "10.217." + number + ".");
        nodes = new LocalCluster(
                Files.createTempDirectory("stardust-net-"),
                List.of("--memory-mib", "4096", "--hypervisor", "qemu", "--downtime-limit-ms", "8000"));
        outside = network.add("outside");
    }

    /** Starts the hosts that {@link SharedCluster} provides. */
    static NetworkHosts started() throws Exception {
        NetworkHosts hosts = new NetworkHosts(1);
        try {
            hosts.start();
            hosts.on("node-1", "iptables -P FORWARD DROP"); // As Docker and ufw do.
            return hosts;
        } catch (Exception | AssertionError e) {
            hosts.close();
            throw e;
        }
    }

    @Override
    public Operator user() {
        return new Operator(nodes, nodes.member("node-1"));
    }

    /** Forms the cluster, and imports the container image "box". */
    Operator start() throws Exception {
        return start(1500);
    }

    /** @param mtu the MTU of the hosts' interfaces and of the switch */
    Operator start(int mtu) throws Exception {
        Path resolvConf =
                Files.writeString(nodes.directory().resolve("resolv.conf"), "nameserver " + outside.address());
        startOutside();
        for (String name : List.of("node-1", "node-2", "node-3")) {
            Network.Namespace host = network.add(name);
            namespaces.put(name, host);
            on(name, "ip link set eth0 mtu " + mtu + "; ip route add " + PUBLIC + "0/24 via " + outside.address());
            limitPath(name, mtu);
            nodes.add(name, host.address(), LocalCluster.freePortBase(1), command -> {
                List<String> java = PortableNodes.emulating(command);
                java.add(java.indexOf("-cp"), "-Dstardust.resolv.conf=" + resolvConf);
                return host.wrap(java);
            });
        }
        nodes.form(Operator.LIMIT_MS);
        nodes.disableRebalancing();
        Operator user = user();
        user.out("load -i "
                + ContainerArchive.write(nodes.directory().resolve("box.tar"), "{\"Env\": [\"PATH=/bin\"]}"));
        return user;
    }

    private void startOutside() throws IOException {
        Path pages = Files.createDirectories(nodes.directory().resolve("pages"));
        Files.writeString(pages.resolve("index.html"), PAGE + "\n");
        External.run(20, outside.wrap(List.of("ip", "address", "add", PUBLIC + "1/24", "dev", "lo")));
        serveOutside("busybox", "httpd", "-f", "-h", pages.toString());
        serveOutside(
                "dnsmasq",
                "--keep-in-foreground",
                "--conf-file=/dev/null",
                "--pid-file=",
                "--no-resolv",
                "--no-hosts",
                "--local=/test/",
                "--address=/one.example.test/" + PUBLIC + "1",
                "--address=/two.example.test/" + PUBLIC + "2",
                "--address=/private.example.test/" + outside.address(),
                "--address=/other.test/" + PUBLIC + "3");
    }

    Network.Namespace outside() {
        return outside;
    }

    /** Adds a namespace that reaches the hosts, and runs no node. */
    Network.Namespace addMachine(String name) {
        return network.add(name);
    }

    Process serveOutside(String... command) throws IOException {
        return serve(outside, command);
    }

    /** Runs a server in a host's namespace until the hosts are closed. */
    Process serveOn(String host, String... command) throws IOException {
        return serve(namespaces.get(host), command);
    }

    private Process serve(Network.Namespace namespace, String... command) throws IOException {
        Process server = new ProcessBuilder(namespace.wrap(List.of(command)))
                .redirectErrorStream(true)
                .redirectOutput(Redirect.DISCARD)
                .start();
        servers.add(server);
        return server;
    }

    /** Runs a script that must succeed in a host's namespace, and returns its output. */
    String on(String host, String script) {
        return External.run(60, namespaces.get(host).wrap(List.of("sh", "-c", script)));
    }

    /** Runs a command on a host, whose node accepts it even while the cluster switches to TLS. */
    String typeOn(String host, String line) {
        List<String> command = new ArrayList<>(List.of("env"));
        Cli.of(nodes, member(host)).environment().forEach((name, value) -> command.add(name + "=" + value));
        command.addAll(Cli.command(List.of(), line.split(" ", -1)));
        return External.run(300, namespaces.get(host).wrap(command));
    }

    /** Makes the switch drop a host's larger packets silently. */
    void limitPath(String host, int mtu) {
        External.run(20, List.of("ip", "link", "set", namespaces.get(host).veth(), "mtu", Integer.toString(mtu)));
    }

    Member member(String name) {
        return nodes.member(name);
    }

    @Override
    public void close() {
        if (Files.notExists(nodes.directory())) {
            return;
        }
        try (network) {
            servers.forEach(External::kill);
            nodes.close();
            LocalCluster.deleteTree(nodes.directory());
        }
    }
}
