package dev.stardust.chunk.s3;

import java.net.URI;
import java.net.URISyntaxException;
import java.util.Map;
import java.util.Objects;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/**
 * A location in an object store: {@code s3://BUCKET[/PREFIX][?endpoint=URL&region=REGION]}.
 *
 * @param prefix without a leading or trailing slash; may be empty
 * @param endpoint the server's URL; empty for Amazon S3
 */
public record BucketUrl(String bucket, String prefix, String endpoint, String region) {
    private static final String DEFAULT_REGION = "us-east-1";
    private static final Pattern SYNTAX =
            Pattern.compile("s3://(\\w[\\w.-]{2,62})(?:/([\\w./=-]{0,512}))?(?:\\?(.*))?");

    public static boolean isBucket(String url) {
        return url.startsWith("s3://");
    }

    /**
     * Parses a URL. The standard AWS variables supply a missing endpoint or region. One of the two is required, so that
     * no request goes to a server that the user did not choose.
     *
     * @throws IllegalArgumentException if the URL is invalid; the message does not repeat it, as it may contain a secret
     */
    public static BucketUrl parse(String url, Map<String, String> environment) {
        if (url.contains("@")) {
            throw invalid("it must not contain credentials. Set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY instead");
        }
        Matcher parts = SYNTAX.matcher(url);
        if (!parts.matches()) {
            throw invalid("use s3://BUCKET/PREFIX, with names of letters, digits, '.', '_' and '-'");
        }
        String prefix = Objects.requireNonNullElse(parts.group(2), "").replaceFirst("/+$", "");
        if (!prefix.isEmpty() && Stream.of(prefix.split("/")).anyMatch(part -> part.matches("\\.{0,2}"))) {
            throw invalid("remove '//', '.' and '..' from the prefix");
        }
        String endpoint = firstSet(environment, "AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL");
        String region = firstSet(environment, "AWS_REGION", "AWS_DEFAULT_REGION");
        for (String parameter :
                parts.group(3) == null ? new String[0] : parts.group(3).split("&")) {
            String value = parameter.substring(parameter.indexOf('=') + 1);
            if (parameter.startsWith("endpoint=")) {
                endpoint = value;
            } else if (parameter.startsWith("region=")) {
                region = value;
            } else {
                throw invalid("the only parameters are endpoint=URL and region=REGION");
            }
        }
        if (endpoint.isEmpty() && region.isEmpty()) {
            throw invalid("it names no server. Append ?region=REGION for Amazon S3 or ?endpoint=URL for another"
                    + " server, or set AWS_REGION or AWS_ENDPOINT_URL");
        }
        if (!region.matches("[A-Za-z0-9-]{0,63}")) {
            throw invalid("the region must be a name such as eu-west-1");
        }
        if (!endpoint.isEmpty() && !isServerUrl(endpoint)) {
            throw invalid("the endpoint must be http://HOST[:PORT] or https://HOST[:PORT]");
        }
        return new BucketUrl(
                parts.group(1), prefix, endpoint.replaceFirst("/$", ""), region.isEmpty() ? DEFAULT_REGION : region);
    }

    private static boolean isServerUrl(String endpoint) {
        try {
            URI uri = new URI(endpoint);
            return endpoint.matches("https?://[^/?#@&]+/?") && uri.getHost() != null && uri.getPort() <= 0xffff;
        } catch (URISyntaxException e) {
            return false;
        }
    }

    private static String firstSet(Map<String, String> environment, String... names) {
        return Stream.of(names)
                .map(name -> environment.getOrDefault(name, "").strip())
                .filter(value -> !value.isEmpty())
                .findFirst()
                .orElse("");
    }

    private static IllegalArgumentException invalid(String reason) {
        return new IllegalArgumentException("invalid bucket URL: " + reason);
    }

    /** Returns the bucket and the prefix, without the server. */
    public String name() {
        return "s3://" + bucket + (prefix.isEmpty() ? "" : "/" + prefix);
    }

    /** Returns the URL including its server. */
    @Override
    public String toString() {
        if (endpoint.isEmpty()) {
            return name() + "?region=" + region;
        }
        return name() + "?endpoint=" + endpoint + (region.equals(DEFAULT_REGION) ? "" : "&region=" + region);
    }
}
