package dev.stardust.vm.state;

import com.fasterxml.jackson.annotation.JsonInclude;
import java.util.Collections;
import java.util.Map;
import java.util.TreeMap;

/**
 * A host name of the ingress, under the cluster state key {@code routes/NAME}. The requests for one of its prefixes go to
 * those VMs of the deployment that have an {@code HttpRoute} with this name and prefix.
 *
 * @param deployment the only deployment that may use the name
 * @param ports the internal port of each path prefix, on which the routers balance the proxy's connections. It is unique
 *     in the cluster, stays while the prefix exists, and is reused late
 * @param preview null unless the name belongs to a clone
 * @param formerBackends by path prefix, the service that keeps the requests until a VM with that route is in service
 */
public record RouteEntry(
        String deployment,
        Map<String, Integer> ports,
        @JsonInclude(JsonInclude.Include.NON_NULL) Preview preview,
        @JsonInclude(JsonInclude.Include.NON_EMPTY) Map<String, Backend> formerBackends) {
    public static final int FIRST_PORT = 20_000;
    public static final int LAST_PORT = 29_999;

    public RouteEntry {
        ports = Collections.unmodifiableMap(new TreeMap<>(ports));
        formerBackends = formerBackends == null ? Map.of() : Collections.unmodifiableMap(new TreeMap<>(formerBackends));
    }

    /** Creates an entry without former backends. */
    public RouteEntry(String deployment, Map<String, Integer> ports, Preview preview) {
        this(deployment, ports, preview, Map.of());
    }

    /** A replica group of the deployment, and the port of its guests. */
    public record Backend(String group, int port) {}

    /**
     * The settings of a clone's name.
     *
     * @param keyDigest the SHA-256 hash of the key that a request needs, in lower-case hex; null for a public clone
     * @param formerNames the clone's name for each name of its original, which the proxy replaces in redirects
     */
    public record Preview(String keyDigest, Map<String, String> formerNames) {
        public Preview {
            formerNames = Collections.unmodifiableMap(new TreeMap<>(formerNames));
        }
    }
}
