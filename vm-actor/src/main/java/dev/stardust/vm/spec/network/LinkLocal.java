package dev.stardust.vm.spec.network;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Objects;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Decides which link-local addresses a guest on NAT may reach. A cloud's metadata service hands out the host's credentials
 * there. NAT carries only IPv4. src/network/link_local.h makes the same decision for QEMU and for containers.
 *
 * @param allowed the exceptions
 */
public record LinkLocal(List<Allowed> allowed) {
    public static final LinkLocal BLOCKED = new LinkLocal(List.of());

    /** The variable that gives {@link #encode} to workers and to QEMU. */
    public static final String VARIABLE = "STARDUST_LINK_LOCAL_EXCEPTIONS";

    public static final Subnet RANGE = Subnet.parse("169.254.0.0/16");

    private static final Logger LOG = LoggerFactory.getLogger(LinkLocal.class);
    private static final int DNS_PORT = 53;

    /** With systemd-resolved, /etc/resolv.conf names only its stub. */
    private static final Path RESOLVED = Path.of("/run/systemd/resolve/resolv.conf");

    // Offsets in an Ethernet frame with an IPv4 packet.
    private static final int ETHER_TYPE = 12;
    private static final int IP_HEADER = 14;
    private static final int FRAGMENT = IP_HEADER + 6;
    private static final int PROTOCOL = IP_HEADER + 9;
    private static final int DESTINATION = IP_HEADER + 16;

    private static final short IPV4 = 0x0800;
    private static final int FRAGMENT_OFFSET = 0x1fff;
    private static final int TCP = 6;
    private static final int UDP = 17;

    /** A range with one TCP and UDP port, or with all traffic if the port is 0. */
    public record Allowed(Subnet range, int port) {}

    public LinkLocal {
        allowed = List.copyOf(allowed);
    }

    /**
     * Parses the value of {@code --allow-link-local}.
     *
     * @throws IllegalArgumentException with a message for the user
     */
    public static LinkLocal parse(String ranges) {
        List<Allowed> allowed = new ArrayList<>();
        for (String text : items(ranges).toList()) {
            Subnet range = Subnet.parse(text);
            if (!RANGE.contains(range.address()) || range.prefixLength() < RANGE.prefixLength()) {
                throw new IllegalArgumentException("'" + text + "' is not within " + RANGE);
            }
            allowed.add(new Allowed(range, 0));
        }
        return new LinkLocal(allowed);
    }

    /** Also allows DNS queries to the name servers that the host has now. */
    public LinkLocal withNameServers() {
        return withNameServers(ResolvConf.path(), RESOLVED);
    }

    /** Opens only the DNS port, because some clouds serve DNS and credentials at the same address. */
    public LinkLocal withNameServers(Path... files) {
        List<Allowed> all = new ArrayList<>(allowed);
        for (Path file : files) {
            try {
                ResolvConf.nameServers(file).stream()
                        .filter(server -> server.matches("169\\.254(\\.(1?[0-9]?[0-9]|2[0-4][0-9]|25[0-5])){2}"))
                        .forEach(server -> all.add(new Allowed(Subnet.parse(server), DNS_PORT)));
            } catch (IOException e) {
                LOG.warn(
                        "guests cannot reach link-local name servers of {}, which is unreadable: {}",
                        file,
                        e.toString());
            }
        }
        return new LinkLocal(all.stream().distinct().toList());
    }

    /** Returns a text like {@code 169.254.1.0/24:0,169.254.0.2/32:53}. */
    public String encode() {
        return allowed.stream().map(one -> one.range() + ":" + one.port()).collect(Collectors.joining(","));
    }

    public static LinkLocal decode(String text) {
        return new LinkLocal(items(text)
                .map(item -> item.split(":", 2))
                .map(parts -> new Allowed(Subnet.parse(parts[0]), Integer.parseInt(parts[1])))
                .toList());
    }

    /** Returns the exceptions that the node has given this worker. */
    public static LinkLocal inherited() {
        return decode(Objects.requireNonNullElse(System.getenv(VARIABLE), ""));
    }

    private static Stream<String> items(String text) {
        return Arrays.stream(text.split(",", -1)).map(String::strip).filter(item -> !item.isEmpty());
    }

    /** Whether a guest may send this Ethernet frame, which is big-endian and starts at index 0. */
    public boolean admits(ByteBuffer frame) {
        if (frame.limit() < DESTINATION + Integer.BYTES || frame.getShort(ETHER_TYPE) != IPV4) {
            return true;
        }
        int address = frame.getInt(DESTINATION);
        if (!RANGE.contains(address)) {
            return true;
        }
        int port = destinationPort(frame);
        return allowed.stream()
                .anyMatch(one -> one.range().contains(address) && (one.port() == 0 || one.port() == port));
    }

    /** Returns 0 if the packet has no port. */
    private static int destinationPort(ByteBuffer frame) {
        int at = IP_HEADER + (frame.get(IP_HEADER) & 0xf) * Integer.BYTES + Short.BYTES;
        boolean hasPort = (frame.get(PROTOCOL) == TCP || frame.get(PROTOCOL) == UDP)
                && (frame.getShort(FRAGMENT) & FRAGMENT_OFFSET) == 0
                && at + Short.BYTES <= frame.limit();
        return hasPort ? Short.toUnsignedInt(frame.getShort(at)) : 0;
    }
}
