package dev.stardust.ops.cli.vm;

import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.cli.context.CliContext;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.regex.Pattern;

/**
 * Parses a {@code -v} value: a volume, {@code NAME:/path[:ro|:rw][:size=2GiB]}, or a directory or file of the host, {@code
 * ./directory:/path[:ro|:rw][:nolock]}.
 */
public final class VolumeMountOption {
    private static final String SIZE = "size=";
    private static final Pattern DIRECTORY = Pattern.compile("(?:/|~|\\.\\.?(?:/|\\z)).*", Pattern.DOTALL);
    private static final String HOME = "~";

    /** Docker mount options that are accepted for a host directory and have no effect here. */
    private static final Set<String> NEEDLESS = Set.of("z", "Z", "cached", "delegated", "consistent");

    private VolumeMountOption() {}

    /** Returns an entry of {@code volumes} in a deployment file. The node validates the values. */
    public static Map<String, Object> parse(String text) {
        List<String> parts = Arrays.asList(text.split(":", -1));
        if (parts.size() < 2 || parts.get(0).isEmpty() || parts.get(1).isEmpty()) {
            String hint = parts.size() == 1 && text.startsWith("/")
                    ? ". To mount a volume there, give it a name: -v data:" + text
                    : "";
            throw wrong("expected NAME:/path or ./directory:/path, optionally followed by :ro" + hint, text);
        }
        boolean directory = DIRECTORY.matcher(parts.get(0)).matches();
        Map<String, Object> volume = new LinkedHashMap<>();
        volume.put(directory ? "folder" : "name", directory ? absolute(parts.get(0), text) : parts.get(0));
        volume.put("path", parts.get(1).replaceFirst("(?<=[^/])/\\z", ""));
        if (directory && Files.isRegularFile(Path.of((String) volume.get("folder")))) {
            volume.put("type", "file");
        }
        for (String part : parts.subList(2, parts.size())) {
            if (directory) {
                addToDirectory(part, volume, text);
            } else {
                add(part, volume, text);
            }
        }
        return volume;
    }

    private static String absolute(String directory, String text) {
        if (!directory.startsWith(HOME)) {
            return CliContext.current()
                    .path(directory)
                    .toAbsolutePath()
                    .normalize()
                    .toString();
        }
        if (!directory.equals(HOME) && !directory.startsWith(HOME + "/")) {
            throw wrong("~USER is not supported: write the full path", text);
        }
        return Path.of(System.getProperty("user.home") + directory.substring(1))
                .normalize()
                .toString();
    }

    private static void addToDirectory(String part, Map<String, Object> volume, String text) {
        for (String word : part.split(",", -1)) {
            if (word.startsWith(SIZE)) {
                throw wrong("size= does not apply to a host directory", text);
            }
            if (word.equals("nolock")) {
                volume.put("locks", false);
            } else if (!NEEDLESS.contains(word)) {
                add(word, volume, text);
            }
        }
    }

    private static void add(String part, Map<String, Object> volume, String text) {
        Object before;
        if (part.equals("ro") || part.equals("rw")) {
            before = volume.put("readOnly", part.equals("ro"));
        } else if (part.startsWith(SIZE)) {
            before = volume.put("size", part.substring(SIZE.length()));
        } else if (part.equals("replicated")) {
            before = volume.put("durability", part);
        } else if (part.equals("dedup")) {
            before = volume.put(part, true);
        } else {
            throw wrong(
                    "the only options after the path are ro, rw, replicated, dedup and size=2GiB, separated by colons. A path of the host also takes nolock",
                    text);
        }
        if (before != null) {
            throw wrong("'" + part + "' repeats or contradicts an earlier option", text);
        }
    }

    private static CliException wrong(String what, String text) {
        return new CliException(CliException.USAGE, "-v " + text + ": " + what);
    }
}
