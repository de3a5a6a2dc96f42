package dev.stardust.ops.api;

import java.io.Closeable;
import java.io.IOException;
import java.nio.channels.SocketChannel;
import java.nio.charset.StandardCharsets;
import java.security.MessageDigest;
import java.util.Optional;
import javax.net.ssl.SSLContext;

/** The authentication settings of a node's HTTP API: its token and its TLS configuration. */
public interface ApiAuth {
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

    default boolean isRootToken(String given) {
        return MessageDigest.isEqual(given.getBytes(StandardCharsets.UTF_8), token().getBytes(StandardCharsets.UTF_8));
    }

    default AccessControl access() {
        return new AccessControl() {};
    }

    /** Takes over a connection of another host's mirror, or closes its {@code owner}. */
    default void acceptMirror(SocketChannel socket, Closeable owner, byte mode) throws IOException {
        owner.close();
    }
}
