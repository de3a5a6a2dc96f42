package dev.stardust.ops.cli;

import java.nio.file.Path;
import java.util.Arrays;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.regex.Pattern;

/**
 * A volume as it is written behind {@code -v}: {@code NAME:/path[:ro|:rw][:size=2GiB]}, or a folder of this machine,
 * {@code ./folder:/path[:ro|:rw]}.
 */
final class VolumeMountOption {
    private static final String SIZE = "size=";
    private static final Pattern FOLDER = Pattern.compile("(?:/|~|\\.\\.?(?:/|\\z)).*", Pattern.DOTALL);
    private static final String HOME = "~";

    /** What other tools take behind a folder, and what is so here anyway, or no matter. */
    private static final Set<String> NEEDLESS = Set.of("z", "Z", "cached", "delegated", "consistent");

    private VolumeMountOption() {}

    /** The same as an entry of {@code volumes} in a deployment file; the node checks the values. */
    static Map<String, Object> parse(String text) {
        List<String> parts = Arrays.asList(text.split(":", -1));
        if (parts.size() < 2 || parts.get(0).isEmpty() || parts.get(1).isEmpty()) {
            throw wrong("it is NAME:/path or ./folder:/path, with :ro behind it if need be", text);
        }
        boolean folder = FOLDER.matcher(parts.get(0)).matches();
        Map<String, Object> volume = new LinkedHashMap<>();
        volume.put(folder ? "folder" : "name", folder ? absolute(parts.get(0), text) : parts.get(0));
        volume.put("path", parts.get(1).replaceFirst("(?<=[^/])/\\z", ""));
        for (String part : parts.subList(2, parts.size())) {
            if (folder) {
                addToFolder(part, volume, text);
            } else {
                add(part, volume, text);
            }
        }
        return volume;
    }

    private static String absolute(String folder, String text) {
        if (!folder.startsWith(HOME)) {
            return CliContext.current()
                    .path(folder)
                    .toAbsolutePath()
                    .normalize()
                    .toString();
        }
        if (!folder.equals(HOME) && !folder.startsWith(HOME + "/")) {
            throw wrong("only your own home is known as ~", text);
        }
        return Path.of(System.getProperty("user.home") + folder.substring(1))
                .normalize()
                .toString();
    }

    private static void addToFolder(String part, Map<String, Object> volume, String text) {
        for (String word : part.split(",", -1)) {
            if (word.startsWith(SIZE)) {
                throw wrong("a folder has the room that there is on its host", text);
            }
            if (!NEEDLESS.contains(word)) {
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
        } else {
            throw wrong(
                    "behind the path only ro, rw, replicated and size=2GiB may stand, with colons between them", text);
        }
        if (before != null) {
            throw wrong("'" + part + "' is one too many", text);
        }
    }

    private static CliException wrong(String what, String text) {
        return new CliException(CliException.USAGE, "-v " + text + ": " + what);
    }
}
