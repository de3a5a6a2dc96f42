package dev.stardust.chunk.http;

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
 * The redirect policy for image registries and web servers, which prevents server-side request forgery. It applies to
 * redirects, token server URLs and upload URLs. A server may not downgrade from HTTPS to HTTP, or point to a more
 * private network than its own, because the node can reach addresses that the server cannot.
 */
public final class RedirectPolicy {
    private static final Pattern NUMBERS = Pattern.compile("[0-9.]+|\\[.*]");

    /** Public suffixes such as co.uk, under which anyone can register a domain. */
    private static final Pattern PUBLIC = Pattern.compile("(com?|org?|net?|ac|gov?|edu?|gob)\\.[a-z]{2}");

    private static final int LOOPBACK = 2;
    private static final int NEVER = 3;

    private RedirectPolicy() {}

    /**
     * Resolves a location that a server returned, and checks it against the policy. Names that a proxy resolves
     * are not resolved here.
     *
     * @param asked the URL that the user gave
     * @throws ClusterException REFUSED if the policy forbids the location
     */
    public static URI follow(String server, URI asked, URI from, String to, Proxies proxies) throws IOException {
        URI target;
        try {
            target = from.resolve(to);
        } catch (IllegalArgumentException e) {
            throw refused(server, to, "which is not a valid URL");
        }
        boolean safe = "https".equalsIgnoreCase(target.getScheme())
                || ("http".equalsIgnoreCase(asked.getScheme()) && "http".equalsIgnoreCase(target.getScheme()));
        if (!safe || target.getHost() == null || target.getUserInfo() != null) {
            throw refused(server, to, "but only HTTPS URLs with a host and without credentials are followed");
        }
        String own = asked.getHost();
        if (!target.getHost().equalsIgnoreCase(own)) {
            int deepest = NEVER;
            for (int depth : depths(asked, proxies)) {
                deepest = Math.min(deepest, depth);
            }
            for (int depth : depths(target, proxies)) {
                if (!mayRedirect(deepest, depth)) {
                    throw refused(
                            server,
                            to,
                            "which is an internal address (private, loopback or link-local) that this server is not"
                                    + " allowed to redirect to");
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
                .mapToInt(RedirectPolicy::depth)
                .toArray();
    }

    private static ClusterException refused(String server, String to, String why) {
        String shown = to.substring(0, Math.min(to.length(), 200)).replaceAll("\\p{Cntrl}", "?");
        return new ClusterException(ErrorCode.REFUSED, server + " redirects to " + shown + ", " + why);
    }

    static boolean mayRedirect(int from, int to) {
        return to <= from && to != NEVER;
    }

    /** Returns how private an address is: 0 for the internet, 1 for a private network, 2 for this host. */
    static int depth(InetAddress address) {
        byte[] bytes = address.getAddress();
        if (address.isLinkLocalAddress() || address.isMulticastAddress()) {
            return NEVER; // Cloud metadata services, which hand out credentials, use link-local addresses.
        }
        if (address.isLoopbackAddress() || address.isAnyLocalAddress()) {
            return LOOPBACK;
        }
        boolean unique = address instanceof Inet6Address && (bytes[0] & 0xfe) == 0xfc;
        boolean carrier = bytes.length == 4 && bytes[0] == 100 && (bytes[1] & 0xc0) == 64;
        return address.isSiteLocalAddress() || unique || carrier ? 1 : 0;
    }

    /**
     * Returns whether a registry's login may be sent to a host: only to the registry itself and to hosts in the same
     * domain, such as auth.docker.io for registry-1.docker.io.
     */
    public static boolean mayReceiveLogin(String registry, String host) {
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
