package dev.stardust.ops.setup;

import java.io.IOException;
import java.net.Inet4Address;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.NetworkInterface;
import java.nio.channels.DatagramChannel;
import java.nio.file.Files;
import java.nio.file.Path;

/** Chooses the address at which other machines reach this one. Sends no packets. */
public final class HostAddresses {
    private static final int ANY_PORT = 9;
    private static final int DESTINATION = 1;
    private static final int MASK = 7;

    private HostAddresses() {}

    /** Returns whether connections to an address stay on this machine. */
    public static boolean isOwn(InetAddress address) throws IOException {
        return address.isLoopbackAddress()
                || address.isAnyLocalAddress()
                || NetworkInterface.getByInetAddress(address) != null;
    }

    /** Returns the source address of this machine's connections to a host. */
    public static InetAddress towards(InetAddress host) throws IOException {
        try (DatagramChannel channel = DatagramChannel.open()) {
            return channel.connect(new InetSocketAddress(host, ANY_PORT))
                    .socket()
                    .getLocalAddress();
        } catch (IOException e) {
            throw new IOException(
                    "this machine has no route to " + host.getHostAddress() + ": check --join and 'ip route'", e);
        }
    }

    /** Returns the IPv4 address of the interface that has the default route. */
    public static String primary() throws IOException {
        for (String route : Files.readAllLines(Path.of("/proc/net/route"))) {
            String[] fields = route.split("\\s+", -1);
            NetworkInterface device = NetworkInterface.getByName(fields[0]);
            if (device != null && fields[DESTINATION].matches("0+") && fields[MASK].matches("0+")) {
                for (InetAddress address : device.inetAddresses().toList()) {
                    if (address instanceof Inet4Address) {
                        return address.getHostAddress();
                    }
                }
            }
        }
        throw new IOException(
                "cannot choose an address for --bind auto: this machine has no IPv4 default route. Pass an address from 'ip -brief address'");
    }
}
