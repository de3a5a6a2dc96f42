package dev.stardust.vm.spec.network;

import com.fasterxml.jackson.annotation.JsonIgnore;
import com.fasterxml.jackson.annotation.JsonInclude;
import java.util.List;
import java.util.Locale;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.IntStream;

/**
 * A published port: TCP or UDP traffic to a host port is forwarded to a guest port.
 *
 * @param hostPort {@link #ANY} only in a request for a new VM, until the scheduler has chosen a free port
 * @param address the host's IPv4 address, 0.0.0.0 for all, or null for the default of the VM's network type
 * @param protocol udp, or null for tcp
 */
@JsonInclude(JsonInclude.Include.NON_NULL)
public record PortForward(int hostPort, int guestPort, String address, String protocol) {
    /** The highest port. */
    public static final int MAX = 65_535;

    /** The host port that asks for a free one. */
    public static final int ANY = 0;

    /** The default address of a free port, on every type of network. */
    public static final String LOOPBACK = "127.0.0.1";

    /** Where QEMU and passt listen for ports that the node relays. */
    public static final String RELAY_ADDRESS = "127.83.68.1";

    /** All addresses of a host. */
    public static final String EVERYWHERE = "0.0.0.0";

    private static final String TCP = "tcp";
    private static final String UDP = "udp";
    private static final String PORTS = "([1-9][0-9]{0,4})(?:-([1-9][0-9]{0,4}))?";
    private static final Pattern FORM =
            Pattern.compile("(?:(?:(\\[[^\\]]*]|[^:/]*):)?(?:0?|" + PORTS + "):)?" + PORTS + "(?:/(?i:(tcp|udp)))?");

    public PortForward {
        if (hostPort < ANY || hostPort > MAX || guestPort < 1 || guestPort > MAX) {
            throw new IllegalArgumentException(
                    "invalid port mapping " + hostPort + ":" + guestPort + ": ports must be from 1 to " + MAX);
        }
        if (address != null) {
            address = Subnet.text(Subnet.parseAddress(address));
        } else if (hostPort == ANY) {
            address = LOOPBACK;
        }
        if (TCP.equals(protocol)) {
            protocol = null;
        } else if (protocol != null && !protocol.equals(UDP)) {
            throw new IllegalArgumentException("'" + protocol + "' is neither tcp nor udp");
        }
    }

    /** Publishes a TCP port on the default addresses. */
    public PortForward(int hostPort, int guestPort) {
        this(hostPort, guestPort, null, null);
    }

    /**
     * Parses a mapping such as {@code 8080:80}, {@code 0.0.0.0:8080:80}, {@code 8000-8003:80-83} or {@code
     * 5353:53/udp}. A host port that is missing or 0, as in {@code 80} or {@code 0.0.0.0::80}, is {@link #ANY}.
     *
     * @throws IllegalArgumentException with a message for the user
     */
    public static List<PortForward> parse(String text) {
        Matcher form = FORM.matcher(text.strip());
        if (!form.matches()) {
            throw new IllegalArgumentException(
                    "expected [ADDRESS:]HOST_PORT:GUEST_PORT[/udp], like 8080:80 or 8000-8003:80-83, or [ADDRESS::]GUEST_PORT[/udp] for a free host port, got '"
                            + text + "'");
        }
        String address = form.group(1);
        if (address != null && address.startsWith("[")) {
            throw new IllegalArgumentException(
                    "ports can be published on IPv4 only: use an address like 0.0.0.0, or none, instead of " + address);
        }
        int host = form.group(2) == null ? ANY : Integer.parseInt(form.group(2));
        int guest = Integer.parseInt(form.group(4));
        int guestMore = form.group(5) == null ? 0 : Integer.parseInt(form.group(5)) - guest;
        int more = host == ANY ? guestMore : form.group(3) == null ? 0 : Integer.parseInt(form.group(3)) - host;
        if (more < 0 || more != guestMore || Math.max(host, guest) + more > MAX) {
            throw new IllegalArgumentException("expected the same number of host and guest ports, each from 1 to " + MAX
                    + ", like 8080:80, got '" + text + "'");
        }
        String protocol = form.group(6) == null ? null : form.group(6).toLowerCase(Locale.ROOT);
        return IntStream.rangeClosed(0, more)
                .mapToObj(i -> new PortForward(host == ANY ? ANY : host + i, guest + i, address, protocol))
                .toList();
    }

    /** Whether the host port has yet to be chosen. */
    public boolean wantsFreePort() {
        return hostPort == ANY;
    }

    public PortForward withHostPort(int other) {
        return new PortForward(other, guestPort, address, protocol);
    }

    /** Returns the protocol name, tcp or udp. */
    @JsonIgnore
    public String transport() {
        return isUdp() ? UDP : TCP;
    }

    @JsonIgnore
    public boolean isUdp() {
        return protocol != null;
    }

    /** Whether the port is published only on a loopback address. */
    public boolean onlyLoopback() {
        return address != null && address.startsWith("127.");
    }

    /** Whether the port is published on all of the host's addresses. */
    public boolean everywhere() {
        return address == null || address.equals(EVERYWHERE);
    }

    /** Whether the two mappings need the same host port. */
    public boolean collides(PortForward other) {
        return hostPort == other.hostPort
                && isUdp() == other.isUdp()
                && (everywhere() || other.everywhere() || address.equals(other.address));
    }

    /** Returns the form that {@link #parse} accepts. */
    @Override
    public String toString() {
        return (address == null ? "" : address + ":") + hostPort + ":" + guestPort + (isUdp() ? "/udp" : "");
    }
}
