package dev.stardust.ops.client;

import java.util.HashMap;
import java.util.List;
import java.util.Map;

/** The settings for {@link StardustClient#enableIngress}. Immutable: each method returns a changed copy. */
public final class IngressConfig {
    private final Map<String, Object> fields;

    private IngressConfig(Map<String, Object> fields) {
        this.fields = fields;
    }

    /** Issues all certificates with a private CA, which {@link StardustClient#ingressCa} returns. */
    public static IngressConfig internal() {
        return new IngressConfig(Map.of("internal", true));
    }

    /** Orders certificates by ACME, by default from Let's Encrypt, and agrees to the server's terms of service. */
    public static IngressConfig acmeAgreeingToTerms(String email) {
        return new IngressConfig(Map.of("email", email, "agreeTerms", true));
    }

    /** Sets the URL of the ACME directory. */
    public IngressConfig acmeServer(String url) {
        return with("acme", url);
    }

    /** Also trusts this CA certificate, as PEM, when connecting to the ACME server. */
    public IngressConfig acmeCa(String pem) {
        return with("acmeCa", pem);
    }

    /** Gives each clone a name below this domain. */
    public IngressConfig previews(String domain) {
        return with("previews", domain);
    }

    /** Keeps the forwarding headers of requests from these IPv4 addresses or ranges. */
    public IngressConfig trustedProxies(String... ranges) {
        return with("trustedProxies", List.of(ranges));
    }

    private IngressConfig with(String field, Object value) {
        Map<String, Object> next = new HashMap<>(fields);
        next.put(field, value);
        return new IngressConfig(Map.copyOf(next));
    }

    Map<String, Object> json() {
        return fields;
    }
}
