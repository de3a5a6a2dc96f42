package dev.stardust.ops.node.metrics;

import dev.stardust.ops.cluster.ingress.IngressStatus;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.IngressEntry;
import dev.stardust.vm.state.Kind;

/** Reads the ingress's expiries and problems from the cluster state. */
final class CertificateGauges {
    private CertificateGauges() {}

    static void read(ClusterState state, long nowMs, Samples out) {
        if (IngressEntry.of(state).isEmpty()) {
            return;
        }
        IngressStatus status = new IngressStatus(state, nowMs);
        state.all(Kind.ROUTES).forEach((name, route) -> {
            String[] labels = {"deployment", route.deployment(), "name", name};
            status.served(name)
                    .ifPresent(certificate -> out.add(
                            "ingress_certificate_remaining_seconds",
                            "The time until a host name's certificate expires.",
                            (certificate.notAfterMs() - nowMs) / 1e3,
                            labels));
            out.flag(
                    "ingress_certificate_problem",
                    "Whether a host name's certificate cannot be obtained, or expires soon.",
                    status.problemOf(name).isPresent(),
                    labels);
        });
        for (String host : state.living()) {
            out.flag(
                    "ingress_host_problem",
                    "Whether a host's proxy is not running, or serves old certificates.",
                    status.problemOfHost(host).isPresent(),
                    "host",
                    state.hostName(host));
        }
    }
}
