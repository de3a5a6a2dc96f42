package dev.stardust.vm.spec.network;

import static dev.stardust.vm.platform.ProcessKind.NODE;

import dev.stardust.vm.platform.RunsIn;
import java.util.List;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/**
 * The HTTP requests that the ingress passes to a VM. The constructor validates all text, because it ends up in the
 * proxy's maps.
 *
 * @param hosts the host names, in lower case
 * @param path the prefix of the requests' paths, in whole segments and without a trailing slash; {@code /} for all
 * @param port the guest's port
 */
@RunsIn(NODE)
public record HttpRoute(List<String> hosts, String path, int port) {
    /** A DNS name of at least two labels. The last one starts with a letter, so no IP address matches. */
    public static final Pattern HOST =
            Pattern.compile("(?=.{1,253}$)([a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?\\.)+[a-z]([a-z0-9-]{0,61}[a-z0-9])?");

    public static final Pattern PATH = Pattern.compile("(?=.{1,200}$)(/|(/(?!\\.\\.?(/|$))[A-Za-z0-9._~-]+)+)");

    public HttpRoute {
        hosts = List.copyOf(hosts);
        if (!hosts.stream().allMatch(HOST.asMatchPredicate())
                || !PATH.matcher(path).matches()
                || port < 1
                || port > 65_535) {
            throw new IllegalArgumentException("invalid host name, path or port of an HTTP route");
        }
    }

    /** Returns each name with the prefix, as in {@code shop.example.org/api}. */
    public Stream<String> addresses() {
        return hosts.stream().map(host -> host + path);
    }

    /** Returns whether this route has exactly that name and prefix. */
    public boolean serves(String host, String prefix) {
        return hosts.contains(host) && path.equals(prefix);
    }
}
