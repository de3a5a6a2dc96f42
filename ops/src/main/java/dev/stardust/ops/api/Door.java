package dev.stardust.ops.api;

import java.util.Optional;
import javax.net.ssl.SSLContext;

/** The authentication settings of a node's HTTP API: its token and its TLS configuration. */
public interface Door {
    /** Returns the API token that clients must present. */
    String token();

    /** Returns the server's TLS context, or empty while the node has no certificate. */
    default Optional<SSLContext> tls() {
        return Optional.empty();
    }

    /** Returns whether other hosts may connect without TLS. */
    default boolean takesPlainText() {
        return true;
    }
}
