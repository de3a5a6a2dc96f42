package dev.stardust.vm.network;

import dev.stardust.vm.spec.network.NetworkException;
import dev.stardust.vm.spec.network.PortForward;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.net.StandardProtocolFamily;
import java.net.StandardSocketOptions;
import java.nio.channels.DatagramChannel;
import java.nio.channels.NetworkChannel;
import java.nio.channels.ServerSocketChannel;
import java.nio.channels.SocketChannel;
import java.util.List;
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

    /**
     * Whether a program uses a TCP port on any address, or with {@code udp} also the UDP port. The TCP socket shares its
     * address and does not listen, so it does not disturb a VM that opens the port at the same time.
     */
    public static boolean isInUse(int port, boolean udp) {
        // Outside Linux, a socket on all addresses does not conflict with one on loopback.
        for (String address : List.of(PortForward.EVERYWHERE, PortForward.LOOPBACK)) {
            try (SocketChannel probe = SocketChannel.open(StandardProtocolFamily.INET)) {
                probe.setOption(StandardSocketOptions.SO_REUSEADDR, true).bind(new InetSocketAddress(address, port));
                if (udp) {
                    bindOnce(true, address, port);
                }
            } catch (IOException e) {
                return true;
            }
        }
        return false;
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
