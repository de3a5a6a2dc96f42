package dev.stardust.cluster.security;

import java.nio.charset.StandardCharsets;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** An API token other than the root token. Its form is {@code sdt1.NAME.SECRET}. */
public record NamedToken(String name, String secret) {
    public static final Pattern NAME = Pattern.compile("[a-z0-9][a-z0-9_-]{0,39}");

    private static final String MARK = "sdt1.";
    private static final Pattern FORM = Pattern.compile("sdt1\\.(" + NAME.pattern() + ")\\.([0-9a-f]{64})");

    /** The limit for the names of images and VMs. */
    private static final int MAX_OBJECT_NAME = 40;

    /** Returns a generated name of an image or a VM that a token with this prefix may use. The prefix may be null or empty. */
    public static String withPrefix(String prefix, String name) {
        if (prefix == null || name.startsWith(prefix)) {
            return name;
        }
        String start = prefix.endsWith("-") ? prefix : prefix + "-";
        return start + name.substring(Math.max(0, start.length() + name.length() - MAX_OBJECT_NAME));
    }

    public static NamedToken create(String name) {
        return new NamedToken(name, Digests.randomHex());
    }

    public static Optional<NamedToken> parse(String text) {
        Matcher parts = FORM.matcher(text);
        return parts.matches() ? Optional.of(new NamedToken(parts.group(1), parts.group(2))) : Optional.empty();
    }

    public String text() {
        return MARK + name + "." + secret;
    }

    /** The secret is random, so a fast hash is enough. */
    public String hash() {
        return Digests.sha256(text().getBytes(StandardCharsets.US_ASCII));
    }

    /** Returns the message for a cluster that does not accept this token. */
    public String whyRejected() {
        return this + " is revoked, has expired or belongs to another cluster: ask an administrator for a new one";
    }

    /** Omits the secret. */
    @Override
    public String toString() {
        return "token " + name;
    }
}
