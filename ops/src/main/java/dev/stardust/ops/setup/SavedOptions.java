package dev.stardust.ops.setup;

import com.fasterxml.jackson.databind.node.TextNode;
import com.fasterxml.jackson.dataformat.yaml.YAMLMapper;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;

/** Writes options into the text of a {@code node.yaml}. */
final class SavedOptions {
    private SavedOptions() {}

    /** Returns the text with these options. Comments are kept if the file has one setting per line. */
    static String merge(String yaml, Map<String, String> options) throws IOException {
        List<String> lines = new ArrayList<>(yaml.lines().toList());
        if (!lines.stream().allMatch(line -> line.matches("\\s*(#.*)?|---|[a-z0-9-]+:.*"))) {
            lines.clear();
            new YAMLMapper()
                    .readTree(yaml)
                    .properties()
                    .forEach(field ->
                            lines.add(line(field.getKey(), field.getValue().asText())));
        }
        options.forEach((name, value) -> {
            lines.removeIf(line -> line.startsWith(name + ":"));
            lines.add(line(name, value));
        });
        return String.join("\n", lines) + "\n";
    }

    /** Quotes the value, because YAML would read a name such as {@code no} or {@code 010} as another type. */
    private static String line(String name, String value) {
        return name + ": " + TextNode.valueOf(value);
    }
}
