package dev.stardust.ops.compose;

import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/** Merges a later Compose file into an earlier one, or a service into the one that it extends. Both are in their {@link LongForms}. */
final class Overrides {
    /** The values that replace their predecessor as a whole. A newline precedes each key of a path. */
    private static final Pattern REPLACED = Pattern.compile(
            "\nservices\n[^\n]*\n(command|entrypoint|healthcheck\ntest|(environment|ports|volumes|secrets|configs|env_file|build\nargs)\n[^\n]*|x-stardust\n(command|args|health\ncommand))");

    private Overrides() {}

    /** Returns the result, and may change both arguments. */
    static Value ofFile(Value earlier, Value later) {
        return merge(earlier, later, "");
    }

    static Value ofService(Value base, Value service) {
        return merge(base, service, "\nservices\n");
    }

    private static Value merge(Value earlier, Value later, String path) {
        if (earlier == null || later.tag != null || REPLACED.matcher(path).matches()) {
            return later;
        }
        if (earlier.entries != null && later.entries != null) {
            later.entries.forEach((key, value) ->
                    earlier.entries.put(key, merge(earlier.entries.get(key), value, path + "\n" + key)));
            return earlier;
        }
        if (earlier.items != null && later.items != null) {
            Map<Object, Value> unique = new LinkedHashMap<>();
            Stream.concat(earlier.children(), later.children())
                    .forEach(item -> unique.put(item.text == null ? item : item.text, item));
            Value both = later.newList(List.copyOf(unique.values()));
            both.tag = earlier.tag;
            return both;
        }
        return later.isNull() ? earlier : later;
    }

    /** Removes the values that are tagged {@code !reset}, and all tags. */
    static void finish(Value tree) {
        if (tree.entries != null) {
            tree.entries.values().removeIf(value -> "!reset".equals(value.tag));
        } else if (tree.items != null) {
            tree.items.removeIf(value -> "!reset".equals(value.tag));
        }
        tree.tag = null;
        tree.children().forEach(Overrides::finish);
    }
}
