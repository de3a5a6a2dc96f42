package dev.stardust.chunk.registry;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.function.Function;
import java.util.regex.Pattern;

/** A node's image registry settings: the default registry, the mirrors, and the hosts that use plain HTTP. */
public final class Registries {
    private static final String PLAIN = "http://";
    private static final Pattern ON_LOOPBACK = Pattern.compile("(localhost|127\\.[0-9.]+|\\[::1])(:[0-9]+)?(/.*)?");

    /** The default registry, or null. */
    private final String standard;

    private final List<Mirror> mirrors = new ArrayList<>();

    /** Hosts that speak HTTP without TLS. */
    private final Set<String> plain = new HashSet<>();

    private record Mirror(String of, String host) {}

    /**
     * Parses the settings.
     *
     * @param standard the default registry as {@code [http://]HOST[:PORT]}, or empty for none
     * @param mirrors comma-separated {@code [REGISTRY=][http://]HOST[:PORT]}, or empty; REGISTRY defaults to
     *     docker.io
     */
    public Registries(String standard, String mirrors) {
        this.standard = standard.isEmpty() ? null : host(standard);
        for (String mirror : mirrors.isEmpty() ? new String[0] : mirrors.split(",", -1)) {
            String[] parts = mirror.strip().split("=", 2);
            this.mirrors.add(
                    parts.length == 1
                            ? new Mirror(Reference.DOCKER, host(parts[0]))
                            : new Mirror(host(parts[0]), host(parts[1])));
        }
    }

    private String host(String text) {
        String host = Reference.requireHost(text.replaceFirst("^https?://", "").replaceFirst("/$", ""));
        if (text.startsWith(PLAIN)) {
            plain.add(host);
        }
        return host;
    }

    /** Returns whether the name or the settings specify a registry, without Docker's fallback to docker.io. */
    public boolean tell(String name) {
        return standard != null || Reference.hasRegistry(name);
    }

    /** Returns whether a registry, or the registry of a full reference, is on a loopback address. */
    public static boolean isOnLoopback(String reference) {
        return ON_LOOPBACK.matcher(reference).matches();
    }

    /**
     * Like Docker, accepts a registry on loopback without TLS.
     *
     * @param request gets whether to use plain HTTP
     */
    public static <T> T withPlainLoopback(String reference, Function<Boolean, T> request) {
        try {
            return request.apply(false);
        } catch (RuntimeException e) {
            if (!isOnLoopback(reference)) {
                throw e;
            }
            return request.apply(true);
        }
    }

    /** Parses an image name, using the default registry. */
    public Reference reference(String name) {
        return Reference.parse(name, standard == null ? Reference.DOCKER : standard);
    }

    /**
     * Returns the sources to try for an image, mirrors first.
     *
     * @param plainHttp whether to use plain HTTP for the image's own registry, regardless of the settings
     */
    public List<Source> sources(Reference image, boolean plainHttp) {
        List<Source> sources = new ArrayList<>();
        for (Mirror mirror : mirrors) {
            if (mirror.of().equals(image.registry())) {
                sources.add(new Source(mirror.host(), image.repository(), plain.contains(mirror.host())));
            }
        }
        sources.add(home(image, plainHttp));
        return sources;
    }

    /** Returns the image's own registry. Pushes go only there, never to a mirror. */
    public Source home(Reference image, boolean plainHttp) {
        boolean isPlain = plainHttp || plain.contains(image.registry());
        if (isPlain && image.registry().equals(Reference.DOCKER)) {
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    "docker.io supports only HTTPS: remove --plain-http, or the http:// prefix in the registry"
                            + " settings");
        }
        return new Source(image.registry(), image.repository(), isPlain);
    }

    @Override
    public boolean equals(Object other) {
        return other instanceof Registries that
                && Objects.equals(standard, that.standard)
                && mirrors.equals(that.mirrors)
                && plain.equals(that.plain);
    }

    @Override
    public int hashCode() {
        return Objects.hash(standard, mirrors, plain);
    }
}
