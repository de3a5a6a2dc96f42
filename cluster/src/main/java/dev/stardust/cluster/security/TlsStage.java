package dev.stardust.cluster.security;

import java.util.Locale;
import java.util.Optional;
import java.util.stream.Stream;

/**
 * How far a node is on the way from plain text to TLS. Nodes of neighbouring stages understand each other, so a cluster gets there one
 * host at a time.
 */
public enum TlsStage {
    /** It has no authority. */
    PLAIN("knows plain text alone"),
    /** It takes connections of both kinds, and makes its own in plain text. */
    ACCEPTS("accepts TLS"),
    /** It takes both kinds, and makes its own with TLS. */
    SPEAKS("speaks TLS"),
    /** It takes and makes none in plain text. */
    REQUIRES("refuses plain text");

    /** The first byte of a TLS connection, and of none that a node makes in plain text. */
    public static final int HANDSHAKE = 0x16;

    private final String text;

    TlsStage(String text) {
        this.text = text;
    }

    /** The one with that {@link #label}. */
    public static Optional<TlsStage> of(String label) {
        return Stream.of(values()).filter(stage -> stage.label().equals(label)).findFirst();
    }

    /** In files, the registry and the API. */
    public String label() {
        return name().toLowerCase(Locale.ROOT);
    }

    /** For people, behind the name of a host. */
    public String text() {
        return text;
    }

    public boolean isBefore(TlsStage other) {
        return compareTo(other) < 0;
    }

    /** The last has none but itself. */
    public TlsStage next() {
        return switch (this) {
            case PLAIN -> ACCEPTS;
            case ACCEPTS -> SPEAKS;
            case SPEAKS, REQUIRES -> REQUIRES;
        };
    }

    /** Whether the connections that it makes are of TLS, and the streams to it sealed. */
    public boolean dialsTls() {
        return !isBefore(SPEAKS);
    }

    public boolean takesPlainText() {
        return this != REQUIRES;
    }
}
