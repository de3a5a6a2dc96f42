package dev.stardust.vm.network.overlay.proxy;

import dev.stardust.chunk.manifest.Sha256;
import dev.stardust.vm.spec.network.HttpRoute;
import dev.stardust.vm.spec.network.Subnet;
import dev.stardust.vm.state.CertificateEntry;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.IngressEntry;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.RouteEntry;
import java.util.ArrayList;
import java.util.EnumMap;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.Optional;
import java.util.TreeMap;
import java.util.regex.Pattern;

/**
 * What a host's proxy should serve. It omits malformed entries, which only a damaged cluster state has, because their
 * text would reach the control socket.
 *
 * @param thumbprint null without an ACME account
 * @param certificateIds the id of the certificate for each host name that has one
 * @param certificates all certificates, by id
 */
public record ProxyPlan(
        String thumbprint,
        List<String> trustedProxies,
        List<Route> routes,
        Map<String, String> certificateIds,
        Map<String, CertificateEntry> certificates) {
    public static final List<Integer> PORTS = List.of(80, 443);

    /** The proxy's user and group. Debian and systemd assign it to no account, so not even to Debian's own HAProxy. */
    public static final int USER = 65_530;

    private static final Pattern THUMBPRINT = Pattern.compile("[A-Za-z0-9_-]{1,128}");
    private static final Pattern DIGEST = Pattern.compile("[0-9a-f]{64}");

    /** The maps that the configuration reads. An update changes them in this order. */
    enum Table {
        /** {@code thumbprint} and its value. */
        SETTINGS,
        /** The ranges of the trusted proxies. */
        TRUSTED,
        /** {@code PREVIEW/FORMER} and the clone's name for the former one. */
        REDIRECTS,
        /** {@code HOST/PREFIX/} and {@code ADDRESS:PORT:ACCESS}. A preview's access is its key's digest, or {@code public}. */
        ROUTES
    }

    /**
     * A host name and a path prefix.
     *
     * @param port the internal port
     * @param preview null unless the name belongs to a clone
     */
    public record Route(String host, String path, String deployment, int port, RouteEntry.Preview preview) {
        private static final int RESERVED_RANGE = 0xf000_0000;

        /**
         * Returns the made-up address in 240.0.0.0/5 to which the proxy connects. It differs when another route reuses the
         * port, so neither an outdated map nor a kept connection can lead to that route's VMs.
         */
        public int address() {
            return RESERVED_RANGE | HexFormat.fromHexDigits(Sha256.of(deployment + " " + host + path), 0, 8) >>> 5;
        }

        /** Returns {@code ADDRESS:PORT}. */
        String target() {
            return Subnet.text(address()) + ":" + port;
        }

        private boolean isValid() {
            return isHost(host)
                    && HttpRoute.PATH.matcher(path).matches()
                    && port >= RouteEntry.FIRST_PORT
                    && port <= RouteEntry.LAST_PORT
                    && (preview == null
                            || preview.keyDigest() == null
                            || DIGEST.matcher(preview.keyDigest()).matches());
        }

        private String access() {
            return preview == null
                    ? ""
                    : Optional.ofNullable(preview.keyDigest()).orElse("public");
        }
    }

    /** Returns the plan, or empty if the ingress is disabled. */
    public static Optional<ProxyPlan> of(ClusterState state) {
        return IngressEntry.of(state).map(settings -> {
            List<Route> routes = new ArrayList<>();
            state.all(Kind.ROUTES).forEach((host, entry) -> entry.ports()
                    .forEach((path, port) ->
                            routes.add(new Route(host, path, entry.deployment(), port, entry.preview()))));
            routes.removeIf(route -> !route.isValid());
            Map<String, String> ids = new TreeMap<>();
            routes.stream().map(Route::host).distinct().forEach(host -> CertificateEntry.idFor(state, host)
                    .ifPresent(id -> ids.put(host, id)));
            return new ProxyPlan(
                    Optional.ofNullable(settings.thumbprint())
                            .filter(THUMBPRINT.asMatchPredicate())
                            .orElse(null),
                    settings.trustedProxies(),
                    routes,
                    ids,
                    state.all(Kind.CERTIFICATES));
        });
    }

    private static boolean isHost(String name) {
        return HttpRoute.HOST.matcher(name).matches();
    }

    /** Returns the entries of all maps. */
    Map<Table, NavigableMap<String, String>> tables() {
        Map<Table, NavigableMap<String, String>> tables = new EnumMap<>(Table.class);
        for (Table table : Table.values()) {
            tables.put(table, new TreeMap<>());
        }
        if (thumbprint != null) {
            tables.get(Table.SETTINGS).put("thumbprint", thumbprint);
        }
        trustedProxies.forEach(
                range -> tables.get(Table.TRUSTED).put(Subnet.parse(range).toString(), "yes"));
        for (Route route : routes) {
            tables.get(Table.ROUTES)
                    .put(
                            route.host() + route.path() + (route.path().equals("/") ? "" : "/"),
                            route.target() + ":" + route.access());
            if (route.preview() != null) {
                route.preview().formerNames().forEach((former, name) -> {
                    if (isHost(former) && isHost(name)) {
                        tables.get(Table.REDIRECTS).put(route.host() + "/" + former, name);
                    }
                });
            }
        }
        return tables;
    }
}
