package dev.stardust.ops.routes;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.ops.member.Settings;
import java.nio.file.Files;
import java.nio.file.InvalidPathException;
import java.nio.file.Path;

/** Names that users give, and files that they name. */
final class Names {
    private static final String RULE = "[a-z0-9-]{1,40}";

    private Names() {}

    /** What is named is told with its article. */
    static void require(String what, String name) {
        if (name == null || !name.matches(RULE)) {
            throw new ClusterException(
                    ErrorCode.USAGE, "the name of " + what + " must be 1 to 40 of a-z, 0-9 and -, not '" + name + "'");
        }
    }

    /** The name of a file, for people. */
    static String printable(String text) {
        String clean = text.replaceAll("[^ -~]", "?");
        return clean.substring(0, Math.min(clean.length(), 200));
    }

    /** A file of this host that can be read. */
    static Path readable(Settings settings, String path) {
        Path file;
        try {
            file = Path.of(path);
        } catch (InvalidPathException e) {
            throw new ClusterException(ErrorCode.USAGE, "'" + path + "' is no path: " + e.getMessage());
        }
        if (!file.isAbsolute() || !Files.exists(file) || !Files.isReadable(file)) {
            throw new ClusterException(
                    ErrorCode.NOT_FOUND,
                    "host " + settings.name() + " cannot read " + file + ": give the path of an image on that host");
        }
        return file;
    }
}
