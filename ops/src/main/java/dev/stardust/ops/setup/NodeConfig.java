package dev.stardust.ops.setup;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.ops.setup.config.Settings;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.nio.channels.DatagramChannel;
import java.nio.channels.NetworkChannel;
import java.nio.channels.ServerSocketChannel;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/** The effective settings of a node, for code that runs outside the node's process. */
public record NodeConfig(Settings settings) {
    /** @throws IllegalArgumentException if a setting is invalid */
    static NodeConfig parse(Map<String, String> options, Map<String, String> environment) throws IOException {
        try {
            return new NodeConfig(Settings.parse(arguments(options).toArray(String[]::new), environment));
        } catch (ClusterException e) {
            throw new IllegalArgumentException(e.getMessage(), e);
        }
    }

    /** Returns the node's arguments for options that are named as in {@code node.yaml}. */
    public static List<String> arguments(Map<String, String> options) {
        List<String> arguments = new ArrayList<>();
        options.forEach((name, value) ->
                arguments.addAll(name.equals("insecure") ? List.of("--insecure") : List.of("--" + name, value)));
        return arguments;
    }

    /** The HOST:PORT of the node's API. */
    public String address() {
        return settings.bind() + ":" + settings.portBase();
    }

    public Path tokenFile() {
        return settings.data().resolve(settings.tokenFile());
    }

    public boolean isInsecure() {
        return settings.insecure();
    }

    public boolean needsTls() {
        return settings.needsTls();
    }

    public boolean isLoopback() throws IOException {
        return InetAddress.getByName(settings.bind()).isLoopbackAddress();
    }

    /** Returns the node's ports that cannot be opened now, such as {@code 7703/udp}. */
    public List<String> unavailablePorts() {
        List<String> unavailable = new ArrayList<>();
        int udpPort = settings.portBase() + 3;
        for (int port = settings.portBase(); port <= udpPort; port++) {
            if (!canBind(port, port == udpPort)) {
                unavailable.add(port + (port == udpPort ? "/udp" : "/tcp"));
            }
        }
        return unavailable;
    }

    /** Returns the error and its remedy if this machine does not have the node's address. */
    public Optional<String> addressProblem() {
        return hasAddress()
                ? Optional.empty()
                : Optional.of(
                        "cannot listen on " + address()
                                + ": this machine does not have that address. If its address has changed, run 'stardust up --bind auto', or pass an address from 'ip -brief address'. The node keeps its data");
    }

    /** Whether this machine has the address that the node binds to. */
    boolean hasAddress() {
        return canBind(0, true);
    }

    private boolean canBind(int port, boolean udp) {
        try (NetworkChannel channel = udp ? DatagramChannel.open() : ServerSocketChannel.open()) {
            channel.bind(new InetSocketAddress(settings.bind(), port));
            return true;
        } catch (IOException e) {
            return false;
        }
    }
}
