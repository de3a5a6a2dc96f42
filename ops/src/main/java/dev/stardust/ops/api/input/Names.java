package dev.stardust.ops.api.input;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.ops.setup.config.Settings;
import java.nio.file.Files;
import java.nio.file.InvalidPathException;
import java.nio.file.Path;
import java.util.List;
import java.util.Objects;

/** Validates the object names and file paths that users send in API requests. */
public final class Names {
    private static final String RULE = "[a-z0-9-]{1,40}";

    /** The limit for one request. Several requests create more clones just as fast. */
    private static final int MAX_CLONES = 1_000;

    private Names() {}

    /**
     * Validates the name of a new object.
     *
     * @param what the kind of object with its article, such as "an image"
     */
    public static void require(String what, String name) {
        if (name == null || !name.matches(RULE)) {
            throw new ClusterException(
                    ErrorCode.USAGE,
                    "the name of " + what + " must be 1 to 40 characters from a-z, 0-9 and -, not '" + name + "'");
        }
    }

    /** Makes text safe to display: printable ASCII only, and at most 200 characters. */
    public static String printable(String text) {
        String clean = text.replaceAll("[^ -~]", "?");
        return clean.substring(0, Math.min(clean.length(), 200));
    }

    /** Returns the path if it is absolute and readable on this host, and throws otherwise. */
    public static Path readable(Settings settings, String path) {
        Path file;
        try {
            file = Path.of(path);
        } catch (InvalidPathException e) {
            throw new ClusterException(ErrorCode.USAGE, "'" + path + "' is not a valid path: " + e.getMessage());
        }
        if (!file.isAbsolute() || !Files.exists(file) || !Files.isReadable(file)) {
            throw new ClusterException(
                    ErrorCode.NOT_FOUND,
                    "host " + settings.name() + " cannot read " + file
                            + ": give the absolute path of a readable file on that host");
        }
        return file;
    }

    /** Validates the names of the clones that one request creates. */
    public static void requireCloneNames(List<String> names) {
        if (names.isEmpty()
                || names.size() > MAX_CLONES
                || names.stream().filter(Objects::nonNull).distinct().count() < names.size()) {
            throw new ClusterException(ErrorCode.USAGE, "cloning needs 1 to " + MAX_CLONES + " distinct names");
        }
    }
}
