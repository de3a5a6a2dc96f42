package dev.stardust.chunk.http;

import java.math.BigInteger;
import java.net.InetAddress;
import java.net.UnknownHostException;
import java.util.Locale;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** Matches hosts against a {@code NO_PROXY} list. Names are never resolved: behind a proxy, DNS may not know them. */
final class NoProxy {
    private static final String OCTET = "(25[0-5]|2[0-4][0-9]|1[0-9]{2}|[1-9]?[0-9])";
    private static final Pattern IPV4 = Pattern.compile("(" + OCTET + "\\.){3}" + OCTET);
    private static final Pattern WITH_PORT = Pattern.compile("(\\[.*]|[^:]*):([0-9]{1,5})");
    private static final Pattern CIDR = Pattern.compile("(.*)/([0-9]{1,3})");

    private NoProxy() {}

    /** Returns whether the host is on the list or is a loopback host, which no proxy could reach. */
    static boolean matches(String list, String host, int port) {
        String name = host.toLowerCase(Locale.ROOT).replaceFirst("\\.$", "");
        InetAddress address = literal(name).orElse(null);
        if (name.equals("localhost")
                || (address != null && (address.isLoopbackAddress() || address.isAnyLocalAddress()))) {
            return true;
        }
        for (String entry : list.toLowerCase(Locale.ROOT).split("[,\\s]+", -1)) {
            Matcher withPort = WITH_PORT.matcher(entry);
            boolean hasPort = withPort.matches();
            String pattern = hasPort ? withPort.group(1) : entry;
            if ((!hasPort || Integer.parseInt(withPort.group(2)) == port)
                    && (pattern.equals("*")
                            || (address != null ? coversAddress(pattern, address) : coversName(pattern, name)))) {
                return true;
            }
        }
        return false;
    }

    /** A domain covers itself and its subdomains; with a leading dot only its subdomains, as in Docker. */
    private static boolean coversName(String pattern, String name) {
        String domain = pattern.replaceFirst("^\\*(?=\\.)", "").replaceFirst("\\.$", "");
        return domain.startsWith(".") ? name.endsWith(domain) : name.equals(domain) || name.endsWith("." + domain);
    }

    private static boolean coversAddress(String pattern, InetAddress address) {
        Matcher cidr = CIDR.matcher(pattern);
        boolean isRange = cidr.matches();
        byte[] network = literal(isRange ? cidr.group(1) : pattern)
                .map(InetAddress::getAddress)
                .orElse(new byte[0]);
        byte[] bytes = address.getAddress();
        int hostBits = isRange ? bytes.length * Byte.SIZE - Integer.parseInt(cidr.group(2)) : 0;
        return network.length == bytes.length
                && hostBits >= 0
                && new BigInteger(1, network).xor(new BigInteger(1, bytes)).bitLength() <= hostBits;
    }

    /** Returns the address if the host is an IP address and not a name. */
    static Optional<InetAddress> literal(String host) {
        try {
            if (host.contains(":")) {
                // In brackets, text that is not an address is rejected without a lookup.
                return Optional.of(InetAddress.getByName(host.startsWith("[") ? host : "[" + host + "]"));
            }
            return IPV4.matcher(host).matches() ? Optional.of(InetAddress.getByName(host)) : Optional.empty();
        } catch (UnknownHostException e) {
            return Optional.empty();
        }
    }
}
