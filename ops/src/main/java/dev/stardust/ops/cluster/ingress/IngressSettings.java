package dev.stardust.ops.cluster.ingress;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.security.Trust;
import dev.stardust.ops.api.input.Names;
import dev.stardust.ops.resource.Ingress;
import dev.stardust.vm.spec.network.HttpRoute;
import dev.stardust.vm.spec.network.Subnet;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.HostEntry;
import dev.stardust.vm.state.IngressEntry;
import dev.stardust.vm.state.VmEntry;
import java.net.URI;
import java.net.URISyntaxException;
import java.security.cert.CertificateException;
import java.util.List;
import java.util.Locale;
import java.util.Objects;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/** Validates the settings of the ingress, and whether the cluster can run it. */
public final class IngressSettings {
    private static final Pattern EMAIL = Pattern.compile("[A-Za-z0-9._+'=-]{1,64}@[A-Za-z0-9.-]{1,253}");
    private static final int MAX_URL_CHARS = 500;
    private static final int MAX_TRUSTED_PROXIES = 200;

    /** A preview's name adds one label of up to 63 characters. */
    private static final int MAX_PREVIEWS_CHARS = 253 - 64;

    private IngressSettings() {}

    /** Returns the entry for a request, without a thumbprint. */
    static IngressEntry of(Ingress.Settings request) {
        List<String> proxies = Objects.requireNonNullElse(request.trustedProxies(), List.of());
        if (proxies.size() > MAX_TRUSTED_PROXIES) {
            throw usage("there can be at most " + MAX_TRUSTED_PROXIES + " trusted proxies: combine them into ranges");
        }
        List<String> ranges =
                proxies.stream().map(IngressSettings::range).distinct().toList();
        String previews = request.previews() == null ? null : previews(request.previews());
        if (request.internal()) {
            if (request.acme() != null || request.acmeCa() != null) {
                throw usage("--internal uses the private CA instead of an ACME server: omit --acme and --acme-ca");
            }
            return new IngressEntry(null, null, null, previews, ranges, null);
        }
        String acme = request.acme() == null ? Ingress.LETS_ENCRYPT : directory(request.acme());
        if (request.acmeCa() != null && request.acme() == null) {
            throw usage("--acme-ca verifies the server of --acme: add --acme URL");
        }
        if (request.email() == null || !request.agreeTerms()) {
            throw usage("an account at " + (request.acme() == null ? "Let's Encrypt" : acme)
                    + " needs your address and your consent to its terms of service: pass --email ADDRESS"
                    + " --agree-terms. For a private CA instead, pass --internal");
        }
        String email = request.email();
        if (!EMAIL.matcher(email).matches()
                || !HttpRoute.HOST
                        .matcher(email.substring(email.indexOf('@') + 1).toLowerCase(Locale.ROOT))
                        .matches()) {
            throw usage("invalid --email '" + Names.printable(email) + "': expected an address like ops@example.org");
        }
        return new IngressEntry(
                acme, email, null, previews, ranges, request.acmeCa() == null ? null : authorities(request.acmeCa()));
    }

    private static String previews(String text) {
        String domain =
                text.toLowerCase(Locale.ROOT).replaceFirst("^\\*\\.", "").replaceFirst("\\.$", "");
        if (!HttpRoute.HOST.matcher(domain).matches() || domain.length() > MAX_PREVIEWS_CHARS) {
            throw usage(
                    "invalid --previews '" + Names.printable(text) + "': expected a domain like preview.example.net,"
                            + " of at most " + MAX_PREVIEWS_CHARS + " characters");
        }
        return domain;
    }

    private static String range(String text) {
        try {
            return Subnet.parse(String.valueOf(text)).toString();
        } catch (IllegalArgumentException e) {
            throw usage("invalid --trusted-proxy '" + Names.printable(String.valueOf(text))
                    + "': expected an IPv4 address, or a range like 203.0.113.0/24 that starts at its first address");
        }
    }

    private static String directory(String text) {
        try {
            URI url = new URI(text);
            if ("https".equals(url.getScheme())
                    && url.getHost() != null
                    && url.getPort() <= 0xffff
                    && url.getUserInfo() == null
                    && text.length() <= MAX_URL_CHARS) {
                return url.toASCIIString();
            }
        } catch (URISyntaxException e) {
            // Reported below.
        }
        throw usage("invalid --acme: expected the HTTPS URL of an ACME directory, like " + Ingress.LETS_ENCRYPT);
    }

    /** Only the certificates are kept, because the file may also hold a key. */
    private static String authorities(String text) {
        try {
            String pem = Pem.of(Trust.pemCertificates(text));
            if (pem.length() > KeyedChain.MAX_CHAIN_CHARS) {
                throw usage("the file of --acme-ca has too many certificates: pass only the ACME server's CA");
            }
            return pem;
        } catch (CertificateException e) {
            throw usage("the file of --acme-ca has no valid certificate: pass the ACME server's CA as PEM");
        }
    }

    /** Fails, and names the cause, if a host is too old or a VM publishes one of the ingress's ports. */
    public static void requireUsable(ClusterState state) {
        state.requireLevel(HostEntry.SAFE_DEFAULTS_LEVEL);
        for (String port : List.of("80", "443")) {
            Stream.of(true, false)
                    .flatMap(onCluster -> state.index().publishersOf(port, onCluster).stream())
                    .sorted()
                    .map(state.vms()::get)
                    .findFirst()
                    .ifPresent(vm -> {
                        throw portTaken(vm, port);
                    });
        }
    }

    private static ClusterException portTaken(VmEntry vm, String port) {
        return new ClusterException(
                ErrorCode.CONFLICT,
                "cannot enable the ingress: VM " + vm.spec().name()
                        + (vm.deployment().isEmpty() ? "" : " of deployment " + vm.deployment())
                        + " publishes port " + port + ", which the ingress needs on every host. "
                        + (vm.deployment().isEmpty() ? "Remove the VM" : "Deploy it without that port") + " first");
    }

    private static ClusterException usage(String message) {
        return new ClusterException(ErrorCode.USAGE, message);
    }
}
