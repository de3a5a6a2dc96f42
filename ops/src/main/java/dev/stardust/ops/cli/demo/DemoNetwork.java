package dev.stardust.ops.cli.demo;

import dev.stardust.chunk.store.file.Tool;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.util.List;

/** The network of the demo's Linux VMs. Both forms are set up inside the demo's own network namespace. */
enum DemoNetwork {
    /** A cluster network with a published port, which needs root. */
    CLUSTER("a cluster network", "10.71.0.1"),

    /** A bridge that all nodes share, which also works in a user namespace. */
    BRIDGE("a bridge", "10.71.0.2");

    /** Not the default, so that the demo shows no addresses of a real cluster. */
    static final String SUBNET = "10.211.0.0/16";

    final String description;

    private final String server;

    DemoNetwork(String description, String server) {
        this.description = description;
        this.server = server;
    }

    /** Returns the address at which the demo reaches the VM that serves pages. */
    InetSocketAddress server() {
        return new InetSocketAddress(server, 80);
    }

    /** Configures the namespace. Call this before the nodes start. */
    void create() throws IOException {
        ip("link set lo up");
        // Without a fixed MAC address the bridge takes a port's, and the guests' gateway changes as ports come and go.
        ip("link add br0 address 02:53:44:00:00:47 type bridge");
        ip("addr add 10.71.0.1/24 dev br0");
        ip("link set br0 up");
    }

    private static void ip(String arguments) throws IOException {
        Tool.run("iproute2", "to set up the demo's network", List.of(("ip " + arguments).split(" ")));
    }

    /** Adapts {@code examples/linux.yaml}, which is written for a cluster network. */
    String adapt(String yaml) {
        if (this == CLUSTER) {
            return yaml;
        }
        return yaml.replaceFirst("(?m)^network: .*\n", "")
                .replaceFirst("(?m)^    ports: .*$", "    networks: [{type: bridged, bridge: br0}]")
                .replaceFirst("(?m)^    args: ", "$0stardust.ip=" + server + "/24,, ");
    }
}
