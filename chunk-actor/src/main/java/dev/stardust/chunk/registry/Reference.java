package dev.stardust.chunk.registry;

import dev.stardust.chunk.manifest.Sha256;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import java.util.Locale;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * A container image reference, parsed as Docker does: {@code [HOST[:PORT]/]REPOSITORY[:TAG][@DIGEST]}.
 *
 * @param registry the host, with a port if there is one
 * @param tag null if there is only a digest
 * @param digest {@code sha256:} and 64 hex digits, or null
 */
public record Reference(String registry, String repository, String tag, String digest) {
    static final String DOCKER = "docker.io";
    private static final String LATEST = "latest";
    private static final String PART = "[a-z0-9]+(?:(?:[._]|__|-+)[a-z0-9]+)*";
    private static final Pattern REPOSITORY = Pattern.compile(PART + "(?:/" + PART + ")*");
    private static final Pattern HOST =
            Pattern.compile("(?:[A-Za-z0-9](?:[A-Za-z0-9.-]*[A-Za-z0-9])?|\\[[0-9a-fA-F:]+])(?::[0-9]{1,5})?");
    private static final Pattern NAME =
            Pattern.compile("([^@]+?)(?::([A-Za-z0-9_][A-Za-z0-9_.-]{0,127}))?(?:@(sha256:[0-9a-f]{64}))?");
    private static final int MAX_PORT = 65_535;
    private static final int MAX_REPOSITORY = 255;
    private static final int MAX_IMAGE_NAME = 40;
    private static final int HASH_DIGITS = 8;

    /**
     * Parses a reference.
     *
     * @param standard the default registry
     * @throws ClusterException if the text is not a valid reference
     */
    public static Reference parse(String text, String standard) {
        Matcher m = NAME.matcher(text);
        if (!m.matches()) {
            throw none(text);
        }
        String path = m.group(1);
        String registry = registryIn(path);
        if (registry != null) {
            path = path.substring(registry.length() + 1);
        }
        String host = registry == null ? standard : registry;
        if (host.equals("index.docker.io")) {
            host = DOCKER;
        }
        if (host.equals(DOCKER) && path.indexOf('/') < 0) {
            path = "library/" + path;
        }
        if (!REPOSITORY.matcher(path).matches() || path.length() > MAX_REPOSITORY) {
            throw none(text);
        }
        String tag = m.group(2) == null && m.group(3) == null ? LATEST : m.group(2);
        return new Reference(requireHost(host), path, tag, m.group(3));
    }

    /** Returns whether a reference includes a registry. */
    public static boolean hasRegistry(String text) {
        return registryIn(text) != null;
    }

    /** The first component is a registry if it is localhost, or contains a dot, a colon or an upper-case letter. */
    private static String registryIn(String path) {
        int slash = path.indexOf('/');
        String first = slash < 0 ? "" : path.substring(0, slash);
        boolean host = first.contains(".")
                || first.contains(":")
                || first.equals("localhost")
                || !first.equals(first.toLowerCase(Locale.ROOT));
        return host ? first : null;
    }

    static String requireHost(String text) {
        String port = text.substring(text.lastIndexOf(':') + 1);
        boolean fits = !port.matches("[0-9]{1,5}") || text.indexOf(':') < 0 || Integer.parseInt(port) <= MAX_PORT;
        if (!HOST.matcher(text).matches() || !fits) {
            throw new ClusterException(
                    ErrorCode.USAGE, "invalid registry '" + printable(text) + "': use HOST or HOST:PORT");
        }
        return text;
    }

    private static ClusterException none(String text) {
        return new ClusterException(
                ErrorCode.USAGE,
                "'" + printable(text)
                        + "' is not a valid image name: use [HOST[:PORT]/]NAME[:TAG][@sha256:DIGEST], with NAME in"
                        + " lower case");
    }

    static String printable(String text) {
        return text.substring(0, Math.min(text.length(), 200)).replaceAll("\\p{Cntrl}", "?");
    }

    /** Returns the digest if there is one, and otherwise the tag. */
    String version() {
        return digest != null ? digest : tag;
    }

    /**
     * A name for it in a cluster: {@code team-app-1-2} for {@code 127.0.0.1:5000/team/app:1.2}. The registry, docker's
     * {@code library} and the tag {@code latest} are left out; a name that is too long ends with a hash.
     */
    public String imageName() {
        String path = registry.equals(DOCKER) ? repository.replaceFirst("^library/", "") : repository;
        String version = digest != null ? digest.substring(7, 7 + 12) : tag.equals(LATEST) ? "" : tag;
        String name = (path + "-" + version)
                .toLowerCase(Locale.ROOT)
                .replaceAll("[^a-z0-9]+", "-")
                .replaceAll("^-|-$", "");
        if (name.length() <= MAX_IMAGE_NAME) {
            return name;
        }
        String hash = Sha256.of(toString()).substring(0, HASH_DIGITS);
        return name.substring(0, MAX_IMAGE_NAME - HASH_DIGITS - 1).replaceAll("-$", "") + "-" + hash;
    }

    /** Returns whether a fully qualified reference, which may be null, names an image in the same repository. */
    public boolean sharesRepositoryWith(String other) {
        String name = registry + "/" + repository;
        return other != null && (other.startsWith(name + ":") || other.startsWith(name + "@"));
    }

    /** Returns the fully qualified reference, which {@link #parse} reads identically with any default registry. */
    @Override
    public String toString() {
        return registry + "/" + repository + (tag == null ? "" : ":" + tag) + (digest == null ? "" : "@" + digest);
    }
}
