package dev.stardust.cluster.security;

import java.util.Locale;
import java.util.Optional;
import java.util.stream.Stream;

/**
 * A node's stage in the switch from plain text to TLS. Nodes at adjacent stages can communicate, so a cluster can
 * switch one host at a time.
 */
public enum TlsStage {
    /** The node has no CA. */
    PLAIN("supports only plain text"),
    /** The node accepts both kinds of connection, and connects in plain text. */
    ACCEPTS("accepts TLS"),
    /** The node accepts both kinds of connection, and connects with TLS. */
    SPEAKS("speaks TLS"),
    /** The node uses only TLS. */
    REQUIRES("refuses plain text");

    /** The first byte of a TLS connection. No plain text connection between nodes starts with it. */
    public static final int HANDSHAKE = 0x16;

    private final String text;

    TlsStage(String text) {
        this.text = text;
    }

    /** Returns the stage with that {@link #label}. */
    public static Optional<TlsStage> of(String label) {
        return Stream.of(values()).filter(stage -> stage.label().equals(label)).findFirst();
    }

    /** Returns the name used in files, the cluster state and the API. */
    public String label() {
        return name().toLowerCase(Locale.ROOT);
    }

    /** Returns a phrase for users that follows a host's name. */
    public String text() {
        return text;
    }

    public boolean isBefore(TlsStage other) {
        return compareTo(other) < 0;
    }

    /** Returns the next stage; the last stage returns itself. */
    public TlsStage next() {
        return switch (this) {
            case PLAIN -> ACCEPTS;
            case ACCEPTS -> SPEAKS;
            case SPEAKS, REQUIRES -> REQUIRES;
        };
    }

    /** Whether the node connects with TLS, and incoming data streams are encrypted. */
    public boolean dialsTls() {
        return !isBefore(SPEAKS);
    }

    public boolean takesPlainText() {
        return this != REQUIRES;
    }
}
