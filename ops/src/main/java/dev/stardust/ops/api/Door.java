package dev.stardust.ops.api;

import java.util.Optional;
import javax.net.ssl.SSLContext;

/** Who gets into a node's API. */
public interface Door {
    /** What clients must present. */
    String token();

    /** What it speaks TLS with, once it has that. */
    default Optional<SSLContext> tls() {
        return Optional.empty();
    }

    /** Whether other machines may speak plain text to it. */
    default boolean takesPlainText() {
        return true;
    }
}
