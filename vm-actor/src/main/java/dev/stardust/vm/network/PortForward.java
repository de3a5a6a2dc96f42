package dev.stardust.vm.network;

import com.fasterxml.jackson.annotation.JsonIgnore;
import com.fasterxml.jackson.annotation.JsonInclude;
import java.util.List;
import java.util.Locale;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.IntStream;

/**
 * A port of the host whose connections, or datagrams, reach a port of a guest.
 *
 * @param address the IPv4 address of the host that it is at, 0.0.0.0 for all, or null for those that the VM's kind of
 *     network usually takes
 * @param protocol udp, or null for tcp
 */
@JsonInclude(JsonInclude.Include.NON_NULL)
public record PortForward(int hostPort, int guestPort, String address, String protocol) {
    /** The highest port. */
    public static final int MAX = 65_535;

    /** All addresses of a host. */
    static final String EVERYWHERE = "0.0.0.0";

    private static final String TCP = "tcp";
    private static final String UDP = "udp";
    private static final String PORTS = "([1-9][0-9]{0,4})(?:-([1-9][0-9]{0,4}))?";
    private static final Pattern FORM =
            Pattern.compile("(?:(\\[[^\\]]*]|[^:/]*):)?" + PORTS + ":" + PORTS + "(?:/(?i:(tcp|udp)))?");

    public PortForward {
        if (hostPort < 1 || hostPort > MAX || guestPort < 1 || guestPort > MAX) {
            throw new IllegalArgumentException("port " + hostPort + ":" + guestPort + ": give 1 to " + MAX);
        }
        address = address == null ? null : Subnet.text(Subnet.parseAddress(address));
        if (TCP.equals(protocol)) {
            protocol = null;
        } else if (protocol != null && !protocol.equals(UDP)) {
            throw new IllegalArgumentException("'" + protocol + "' is neither tcp nor udp");
        }
    }

    /** A TCP port at the usual addresses. */
    public PortForward(int hostPort, int guestPort) {
        this(hostPort, guestPort, null, null);
    }

    /**
     * Reads ports as people write them: {@code 8080:80}, {@code 0.0.0.0:8080:80}, {@code 8000-8003:80-83},
     * {@code 5353:53/udp}.
     *
     * @throws IllegalArgumentException telling what is wrong
     */
    public static List<PortForward> parse(String text) {
        Matcher form = FORM.matcher(text.strip());
        if (!form.matches()) {
            throw new IllegalArgumentException("a port of the host and one of the guest (or as many of each:"
                    + " 8000-8003:80-83; an address of the host may stand before them, /udp behind them) like 8080:80 are"
                    + " needed, this is '" + text + "'");
        }
        String address = form.group(1);
        if (address != null && address.startsWith("[")) {
            throw new IllegalArgumentException("networks of guests are IPv4 only, and so are the host's addresses that"
                    + " lead there: give one like 0.0.0.0, or none, instead of " + address);
        }
        int host = Integer.parseInt(form.group(2));
        int guest = Integer.parseInt(form.group(4));
        int more = form.group(3) == null ? 0 : Integer.parseInt(form.group(3)) - host;
        int guestMore = form.group(5) == null ? 0 : Integer.parseInt(form.group(5)) - guest;
        if (more < 0 || more != guestMore || Math.max(host, guest) + more > MAX) {
            throw new IllegalArgumentException("as many ports of the host as of the guest like 8080:80 are needed, each"
                    + " from 1 to " + MAX + ", this is '" + text + "'");
        }
        String protocol = form.group(6) == null ? null : form.group(6).toLowerCase(Locale.ROOT);
        return IntStream.rangeClosed(0, more)
                .mapToObj(i -> new PortForward(host + i, guest + i, address, protocol))
                .toList();
    }

    /** Its protocol's name. */
    @JsonIgnore
    public String transport() {
        return isUdp() ? UDP : TCP;
    }

    @JsonIgnore
    public boolean isUdp() {
        return protocol != null;
    }

    /** Whether it is at the host's loopback alone. */
    boolean onlyLoopback() {
        return address != null && address.startsWith("127.");
    }

    /** Whether it is at all of the host's addresses. */
    boolean everywhere() {
        return address == null || address.equals(EVERYWHERE);
    }

    /** Whether both cannot be on one host. */
    public boolean collides(PortForward other) {
        return hostPort == other.hostPort
                && isUdp() == other.isUdp()
                && (everywhere() || other.everywhere() || address.equals(other.address));
    }

    /** As it is written. */
    @Override
    public String toString() {
        return (address == null ? "" : address + ":") + hostPort + ":" + guestPort + (isUdp() ? "/udp" : "");
    }
}
