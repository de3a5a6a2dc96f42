package dev.stardust.chunk.registry.published;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.s3.BucketUrl;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import java.util.Objects;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * The address of a published image: {@code LOCATION/NAME[@HASH]}. The query of a bucket's URL follows at the end.
 *
 * @param location the repository's URL or directory
 * @param pinned the hash of the required manifest, or null for the one that the name refers to
 */
public record ImageAddress(String location, String name, ChunkId pinned) {
    static final String NAME = "[a-z0-9][a-z0-9._-]{0,39}";

    private static final int MAX_LENGTH = 2000;
    private static final Pattern FORM =
            Pattern.compile("([^?\\p{Cntrl}]*[^?/\\p{Cntrl}])/(" + NAME + ")(?:@([0-9a-f]{64}))?(\\?[!-~]*)?");

    public ImageAddress {
        if (!name.matches(NAME)) {
            throw new ClusterException(
                    ErrorCode.USAGE,
                    "the name of a published image must be 1 to 40 characters from a-z, 0-9, '.', '_' and"
                            + " '-', and start with a letter or digit");
        }
    }

    /** Returns whether an argument is a URL or a path. No OCI reference and no image name is either. */
    public static boolean isLocation(String text) {
        return isWeb(text) || BucketUrl.isBucket(text) || text.matches("\\.{0,2}/.*|\\.{1,2}");
    }

    public static boolean isWeb(String text) {
        return text.startsWith("https://") || text.startsWith("http://");
    }

    /** Parses an address, or throws a usage error. The error omits the text, which may contain credentials. */
    public static ImageAddress parse(String text) {
        Matcher parts = FORM.matcher(text);
        if (text.length() > MAX_LENGTH || !isLocation(text) || !parts.matches()) {
            throw new ClusterException(
                    ErrorCode.USAGE,
                    "invalid address of a published image: use REPOSITORY/NAME[@HASH], such as"
                            + " https://example.com/images/app, s3://bucket/images/app or ./images/app");
        }
        return new ImageAddress(
                parts.group(1) + Objects.toString(parts.group(4), ""),
                parts.group(2),
                parts.group(3) == null ? null : ChunkId.ofHex(parts.group(3)));
    }

    /** Returns this address with a required manifest, or without one for null. */
    public ImageAddress pinnedTo(ChunkId manifest) {
        return new ImageAddress(location, name, manifest);
    }

    /** Returns whether an image's origin, which may be any text or null, is this address apart from the hash. */
    public boolean isVersionOf(String origin) {
        return origin != null
                && origin.replaceFirst("@[0-9a-f]{64}(?=\\?|$)", "")
                        .equals(pinnedTo(null).toString());
    }

    /** Returns whether an image's origin, which may be any text or null, is in the same repository on a server. */
    public boolean sharesServerRepositoryWith(String origin) {
        Matcher parts = FORM.matcher(Objects.toString(origin, ""));
        return (isWeb(location) || BucketUrl.isBucket(location))
                && parts.matches()
                && new ImageAddress(location, parts.group(2), null).isVersionOf(origin);
    }

    @Override
    public String toString() {
        String[] parts = location.split("\\?", 2);
        return parts[0].replaceFirst("/+$", "") + "/" + name + (pinned == null ? "" : "@" + pinned)
                + (parts.length == 1 ? "" : "?" + parts[1]);
    }
}
