package dev.stardust.vm.state;

import java.util.List;
import java.util.Optional;

/**
 * The settings of the ingress, under the cluster state key {@code ingress/settings}. The entry exists while the ingress is
 * enabled.
 *
 * @param acme the URL of the ACME server's directory; null if a private CA issues the certificates
 * @param email the contact address of the ACME account, or null
 * @param thumbprint the ACME account key's thumbprint, with which every host answers HTTP-01 challenges; null without one
 * @param previews the domain below which clones get their names; null if they get none
 * @param trustedProxies the IPv4 ranges of the clients whose forwarding headers are kept
 * @param acmeCa the CA certificates that verify the ACME server, as PEM; null for those of the system
 */
public record IngressEntry(
        String acme, String email, String thumbprint, String previews, List<String> trustedProxies, String acmeCa) {
    public static final String NAME = "settings";

    public IngressEntry {
        trustedProxies = List.copyOf(trustedProxies);
    }

    public IngressEntry withThumbprint(String next) {
        return new IngressEntry(acme, email, next, previews, trustedProxies, acmeCa);
    }

    /** Returns the settings, or empty if the ingress is disabled. */
    public static Optional<IngressEntry> of(ClusterState state) {
        return state.find(Kind.INGRESS, NAME);
    }
}
