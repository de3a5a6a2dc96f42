package dev.stardust.ops.cluster.ingress;

import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.IngressEntry;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.RouterEntry;
import java.util.List;
import java.util.Optional;

/** Interprets the living hosts' reports about their proxies. */
final class HostProxies {
    private HostProxies() {}

    /** Returns why a host does not serve the routes, if it has reported a cause. */
    static Optional<String> problemOf(ClusterState state, String host) {
        return proxyOf(state, host)
                .map(RouterEntry.Proxy::problem)
                .or(() -> proxyOf(state, host).isPresent()
                        ? Optional.empty()
                        : state.find(Kind.HOSTS, host)
                                .map(entry -> entry.networkProblem())
                                .or(() -> state.find(Kind.ROUTERS, host).map(RouterEntry::problem)));
    }

    /**
     * Whether the CA's challenge will be answered, whichever host it reaches. A host that reports a problem is not awaited,
     * because it would block all renewals until the other hosts' certificates expire.
     */
    static boolean answerChallenges(ClusterState state, IngressEntry settings) {
        List<String> lacking = withoutThumbprint(state, settings);
        return lacking.size() < state.living().size()
                && lacking.stream().allMatch(host -> problemOf(state, host).isPresent());
    }

    static List<String> withoutThumbprint(ClusterState state, IngressEntry settings) {
        return state.living().stream()
                .filter(host -> proxyOf(state, host)
                        .map(RouterEntry.Proxy::thumbprint)
                        .filter(thumbprint -> thumbprint.equals(settings.thumbprint()))
                        .isEmpty())
                .toList();
    }

    static boolean servesOldCertificates(ClusterState state, String host) {
        return proxyOf(state, host)
                .filter(proxy -> !proxy.servesCertificatesOf(state))
                .isPresent();
    }

    static Optional<RouterEntry.Proxy> proxyOf(ClusterState state, String host) {
        return state.find(Kind.ROUTERS, host).map(RouterEntry::proxy);
    }
}
