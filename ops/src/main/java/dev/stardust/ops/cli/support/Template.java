package dev.stardust.ops.cli.support;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.ops.apiclient.CliException;
import java.io.PrintWriter;
import java.util.Arrays;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.regex.MatchResult;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.StreamSupport;

/**
 * Renders a Docker-style {@code --format} template such as {@code {{.Names}} is {{.State}}}. Only field references are
 * supported.
 */
final class Template {
    private static final Pattern FIELD = Pattern.compile("\\{\\{\\s*(json\\s+)?((?:\\.\\w*)+)\\s*}}");
    private static final String TABLE = "table ";

    /** The text that Go templates print for a missing field. */
    private static final String MISSING = "<no value>";

    /** Maps Docker's field names to Stardust's. */
    private static final Map<String, String> OTHER_NAMES = Map.ofEntries(
            Map.entry("names", "name"),
            Map.entry("id", "name"),
            Map.entry("repository", "name"),
            Map.entry("status", "state"),
            Map.entry("size", "sizeBytes"),
            Map.entry("state.status", "state"),
            Map.entry("state.exitcode", "exitCode"),
            Map.entry("config.hostname", "name"),
            Map.entry("config.labels", "labels"),
            Map.entry("config.cmd", "boot.workload.command"),
            Map.entry("config.env", "boot.workload.variables"));

    private final String text;

    Template(String text) {
        this.text = text.replace("\\t", "\t").replace("\\n", "\n");
        if (FIELD.matcher(text).replaceAll("").contains("{{")) {
            throw new CliException(
                    CliException.USAGE,
                    "--format supports only field references, as in '{{.name}} {{.state}}', not '" + text + "'");
        }
    }

    /** Prints one line per element of an array, or one line for any other value. */
    void print(PrintWriter out, JsonNode answer) {
        List<JsonNode> all = answer.isArray()
                ? StreamSupport.stream(answer.spliterator(), false).toList()
                : List.of(answer);
        if (!text.startsWith(TABLE)) {
            all.forEach(one -> out.println(fill(text, one)));
            return;
        }
        String[] columns = text.substring(TABLE.length()).split("\t");
        TextTable table = new TextTable(Arrays.stream(columns)
                .map(column -> FIELD.matcher(column).replaceAll(Template::title))
                .toArray(String[]::new));
        all.forEach(one -> table.row(
                Arrays.stream(columns).map(column -> fill(column, one)).toArray()));
        table.print(out);
    }

    private static String title(MatchResult field) {
        return field.group(2).replaceFirst(".*\\.", "").toUpperCase(Locale.ROOT);
    }

    private static String fill(String line, JsonNode one) {
        return FIELD.matcher(line).replaceAll(field -> {
            JsonNode value = find(one, field.group(2).substring(1));
            return Matcher.quoteReplacement(field.group(1) == null ? text(value) : value.toString());
        });
    }

    private static JsonNode find(JsonNode one, String path) {
        JsonNode at = one;
        String ours = OTHER_NAMES.getOrDefault(path.toLowerCase(Locale.ROOT), path);
        for (String name : ours.isEmpty() ? new String[0] : ours.split("\\.")) {
            at = at.properties().stream()
                    .filter(field -> field.getKey().equalsIgnoreCase(name))
                    .map(Map.Entry::getValue)
                    .findFirst()
                    .orElse(one.path(""));
        }
        return at.isMissingNode() ? one.path(path) : at;
    }

    /** Formats lists and maps as Go does. */
    private static String text(JsonNode value) {
        if (value.isMissingNode()) {
            return MISSING;
        }
        if (value.isArray()) {
            return StreamSupport.stream(value.spliterator(), false)
                    .map(Template::text)
                    .collect(Collectors.joining(" ", "[", "]"));
        }
        return value.isObject()
                ? value.properties().stream()
                        .map(field -> field.getKey() + ":" + text(field.getValue()))
                        .collect(Collectors.joining(" ", "map[", "]"))
                : Printable.of(value.asText());
    }
}
