package dev.stardust.vm.network;

import dev.stardust.vm.spec.network.NetworkException;
import dev.stardust.vm.spec.network.PortForward;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.net.StandardProtocolFamily;
import java.nio.channels.DatagramChannel;
import java.nio.channels.NetworkChannel;
import java.nio.channels.ServerSocketChannel;
import java.util.Optional;

/**
 * What a start does if another program uses one of the VM's published ports. The port always stays with that program.
 */
public enum BusyPorts {
    /** Fail the start. */
    FAIL,
    /** Run without the port. For a guest that exists already, whose memory must stay reachable. */
    SKIP,
    /** Publish the port once it is free. For a migration between two nodes of one machine. */
    WAIT;

    /** Returns why a host port cannot be opened on that address now, or empty if it is free. */
    public static Optional<String> probe(PortForward port, String address) {
        try {
            bindOnce(port.isUdp(), address, port.hostPort());
            return Optional.empty();
        } catch (IOException e) {
            return Optional.of(e.getMessage());
        }
    }

    /** Opens a port, closes it again and returns its number. With the number 0, the kernel chooses a free port. */
    public static int bindOnce(boolean udp, String address, int number) throws IOException {
        try (NetworkChannel probe = udp
                ? DatagramChannel.open(StandardProtocolFamily.INET)
                : ServerSocketChannel.open(StandardProtocolFamily.INET)) {
            probe.bind(new InetSocketAddress(address, number));
            return ((InetSocketAddress) probe.getLocalAddress()).getPort();
        }
    }

    /** Returns the address at which the NAT bridge and passt publish a port. */
    public static String address(PortForward port) {
        return port.everywhere() ? PortForward.EVERYWHERE : port.address();
    }

    static String describe(String vm, PortForward port, String why) {
        return "cannot publish port " + port.hostPort() + (port.isUdp() ? "/udp" : "") + " at " + address(port)
                + " for VM " + vm + ": " + why;
    }

    static NetworkException refusal(String vm, PortForward port, String why) {
        return new NetworkException(
                describe(vm, port, why) + ". Choose another port or address, or stop the program that uses it");
    }
}
