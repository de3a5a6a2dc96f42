package dev.stardust.ops.cli.docker.http;

import com.fasterxml.jackson.core.JsonProcessingException;
import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.ops.resource.Api;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import java.util.function.Predicate;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/** The {@code filters} of a list, a prune or the events. An object must match each key, by any of the key's values. */
public record Filters(Map<String, List<String>> values) {
    /** Parses both forms of the parameter, and refuses keys other than the supported ones. */
    static Filters parse(String text, Set<String> supported) {
        Map<String, List<String>> values = new HashMap<>();
        try {
            JsonNode all = Api.JSON.readTree(text);
            all.properties()
                    .forEach(field -> values.put(
                            field.getKey(),
                            field.getValue().isObject()
                                    ? Json.keys(field.getValue())
                                    : Json.strings(field.getValue())));
            if (!text.isBlank() && !all.isObject() && !all.isNull()) {
                throw DockerException.invalid("invalid filters: expected a JSON object");
            }
        } catch (JsonProcessingException e) {
            throw DockerException.invalid("invalid filters: " + e.getOriginalMessage());
        }
        for (String key : values.keySet()) {
            if (!supported.contains(key)) {
                throw DockerException.unsupported(
                        "the filter '" + key + "' here", "use " + String.join(", ", new TreeSet<>(supported)));
            }
        }
        return new Filters(values);
    }

    public List<String> get(String key) {
        return values.getOrDefault(key, List.of());
    }

    public boolean accepts(String key, Predicate<String> matches) {
        return get(key).isEmpty() || get(key).stream().anyMatch(matches);
    }

    /** Matches a filter whose values are booleans. */
    public boolean acceptsFlag(String key, boolean actual) {
        return accepts(key, value -> Exchange.isTrue(value) == actual);
    }

    /** Matches the filter {@code name}, whose values are regular expressions. */
    public boolean acceptsName(String... spellings) {
        try {
            return accepts("name", value -> Stream.of(spellings)
                    .anyMatch(Pattern.compile(value).asPredicate()));
        } catch (IllegalArgumentException e) {
            throw DockerException.invalid("invalid filter 'name': " + e.getMessage());
        }
    }

    /** Unlike other filters, every label must match. */
    public boolean acceptsLabels(Map<String, String> labels) {
        Predicate<String> has = wanted -> {
            String[] parts = wanted.split("=", 2);
            return parts.length == 1 ? labels.containsKey(wanted) : parts[1].equals(labels.get(parts[0]));
        };
        return get("label").stream().allMatch(has) && get("label!").stream().noneMatch(has);
    }
}
