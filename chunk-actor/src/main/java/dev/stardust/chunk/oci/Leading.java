package dev.stardust.chunk.oci;

import dev.stardust.chunk.http.Proxies;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import java.io.IOException;
import java.net.Inet6Address;
import java.net.InetAddress;
import java.net.URI;
import java.net.UnknownHostException;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/**
 * Where a registry or a web server may lead whoever asks it, by redirects, by where it has logins checked and by where it takes
 * uploads: never from TLS to none, and no further inside than it is itself, since its node may reach what the registry may not.
 */
public final class Leading {
    private static final Pattern NUMBERS = Pattern.compile("[0-9.]+|\\[.*]");

    /** Below these everybody can have a domain. */
    private static final Pattern PUBLIC = Pattern.compile("(com?|org?|net?|ac|gov?|edu?|gob)\\.[a-z]{2}");

    private static final int LOOPBACK = 2;
    private static final int NEVER = 3;

    private Leading() {}

    /**
     * The address that a server names at another.
     *
     * @param asked the address that its user gave
     * @throws ClusterException REFUSED where it may not lead
     */
    public static URI follow(String server, URI asked, URI from, String to) throws IOException {
        return follow(server, asked, from, to, Proxies.NONE);
    }

    /** The same, without resolving the names that a proxy resolves. Internal: not part of the supported API. */
    public static URI follow(String server, URI asked, URI from, String to, Proxies proxies) throws IOException {
        URI target;
        try {
            target = from.resolve(to);
        } catch (IllegalArgumentException e) {
            throw refused(server, to, "which is no address");
        }
        boolean safe = "https".equalsIgnoreCase(target.getScheme())
                || ("http".equalsIgnoreCase(asked.getScheme()) && "http".equalsIgnoreCase(target.getScheme()));
        if (!safe || target.getHost() == null || target.getUserInfo() != null) {
            throw refused(server, to, "and only HTTPS is followed");
        }
        String own = asked.getHost();
        if (!target.getHost().equalsIgnoreCase(own)) {
            int deepest = NEVER;
            for (int depth : depths(asked, proxies)) {
                deepest = Math.min(deepest, depth);
            }
            for (int depth : depths(target, proxies)) {
                if (!mayLead(deepest, depth)) {
                    throw refused(server, to, "an address of this network or machine that it has no business with");
                }
            }
        }
        return target;
    }

    /** A name behind a proxy counts as part of the internet: the proxy decides what it may reach. */
    private static int[] depths(URI uri, Proxies proxies) throws UnknownHostException {
        if (proxies.isProxied(uri) && !NUMBERS.matcher(uri.getHost()).matches()) {
            return new int[] {0};
        }
        return Stream.of(InetAddress.getAllByName(uri.getHost()))
                .mapToInt(Leading::depth)
                .toArray();
    }

    private static ClusterException refused(String server, String to, String why) {
        return new ClusterException(ErrorCode.REFUSED, server + " leads to " + Reference.printable(to) + ", " + why);
    }

    static boolean mayLead(int from, int to) {
        return to <= from && to != NEVER;
    }

    /** How far inside an address lies: 0 for the internet, 1 for a private network, 2 for this machine. */
    static int depth(InetAddress address) {
        byte[] bytes = address.getAddress();
        if (address.isLinkLocalAddress() || address.isMulticastAddress()) {
            return NEVER; // Where machines find the secrets that their cloud has for them.
        }
        if (address.isLoopbackAddress() || address.isAnyLocalAddress()) {
            return LOOPBACK;
        }
        boolean unique = address instanceof Inet6Address && (bytes[0] & 0xfe) == 0xfc;
        boolean carrier = bytes.length == 4 && bytes[0] == 100 && (bytes[1] & 0xc0) == 64;
        return address.isSiteLocalAddress() || unique || carrier ? 1 : 0;
    }

    /**
     * Whether a login for a registry may be shown to a host: to itself, and to its neighbours in the same domain, as
     * auth.docker.io is of registry-1.docker.io.
     */
    static boolean mayHaveLogin(String registry, String host) {
        if (host.equalsIgnoreCase(registry)) {
            return true;
        }
        if (NUMBERS.matcher(registry).matches()) {
            return false;
        }
        String parent = registry.substring(registry.indexOf('.') + 1);
        boolean shared = parent.contains(".") && !PUBLIC.matcher(parent).matches();
        return host.endsWith("." + registry) || (shared && (host.equals(parent) || host.endsWith("." + parent)));
    }
}
