package dev.stardust.vm.spec;

import com.fasterxml.jackson.databind.node.ObjectNode;
import dev.stardust.cluster.text.Sizes;
import dev.stardust.vm.spec.YamlNode.Entry;
import dev.stardust.vm.spec.YamlNode.Kind;
import dev.stardust.vm.spec.YamlNode.ListNode;
import dev.stardust.vm.spec.YamlNode.MapNode;
import dev.stardust.vm.spec.YamlNode.Position;
import dev.stardust.vm.spec.YamlNode.Scalar;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Set;
import java.util.function.Supplier;
import java.util.function.UnaryOperator;
import java.util.regex.Pattern;

/**
 * Reads typed fields from one map of a deployment file and collects errors instead of throwing. An invalid field reads
 * as its default. {@link #finish} then reports the unknown fields.
 */
final class FieldReader {
    static final YamlNode EMPTY_MAP = new MapNode(null, List.of());

    private static final int MAX_SHOWN = 40;

    /** YAML's spellings of true. In a string field they are read as strings. */
    private static final Set<String> TRUE = Set.of("true", "yes", "on", "y");

    private final Errors errors;
    private final String path;
    private final Position at;
    private final Map<String, Entry> entries = new LinkedHashMap<>();
    private final List<String> known = new ArrayList<>();

    /** Collects the errors of one file. */
    static final class Errors {
        private final String file;
        private final List<SpecError> list = new ArrayList<>();

        /** Receives the requested fields while the schema is derived. Null when a real file is parsed. */
        private final DeploymentSchema schema;

        Errors(String file, DeploymentSchema schema) {
            this.schema = schema;
            this.file = file;
        }

        void add(Position at, String path, String message) {
            list.add(at == null ? new SpecError(file, 0, 0, path, message) : at.error(path, message));
        }

        void throwIfAny() {
            if (!list.isEmpty()) {
                list.sort(Comparator.comparingInt(SpecError::line).thenComparingInt(SpecError::column));
                throw new SpecException(list);
            }
        }
    }

    FieldReader(Errors errors, String path, YamlNode node) {
        this.errors = errors;
        this.path = path;
        this.at = node.at();
        if (errors.schema != null) {
            errors.schema.addMap(path);
        }
        if (!(node instanceof MapNode map)) {
            errors.add(node.at(), path, "expected a map of fields, got " + describe(node));
            return;
        }
        for (Entry entry : map.entries()) {
            if (entries.putIfAbsent(entry.key(), entry) != null) {
                errors.add(entry.at(), path(entry.key()), "duplicate field");
            }
        }
    }

    Errors errors() {
        return errors;
    }

    String path(String field) {
        return path.isEmpty() ? field : path + "." + field;
    }

    boolean has(String field) {
        return errors.schema == null ? entries.containsKey(field) : errors.schema.alternative();
    }

    /** Replaces the value of a field, if it is present. */
    void rewrite(String field, UnaryOperator<YamlNode> change) {
        entries.computeIfPresent(field, (key, entry) -> new Entry(key, entry.at(), change.apply(entry.value())));
    }

    /** Records an error at a field, or at the enclosing map if the field is absent. */
    void error(String field, String message) {
        Entry entry = entries.get(field);
        errors.add(entry == null ? at : entry.value().at(), path(field), message);
    }

    /** Reads a string that matches the pattern. Numbers are accepted as strings. */
    String text(String field, String otherwise, Pattern pattern, String what) {
        declare(field, () -> DeploymentSchema.text(pattern, what));
        YamlNode node = take(field);
        if (node == null) {
            return otherwise;
        }
        if (node instanceof Scalar s
                && s.kind() != Kind.NULL
                && pattern.matcher(s.text()).matches()) {
            return s.text();
        }
        error(field, "expected " + what + ", got " + describe(node));
        return otherwise;
    }

    /** Reads a required string. */
    String requiredText(String field, Pattern pattern, String what) {
        if (errors.schema != null) {
            errors.schema.require(path, field);
        } else if (!has(field)) {
            known.add(field);
            error(field, "missing required field: expected " + what);
            return "";
        }
        return text(field, "", pattern, what);
    }

    int wholeNumber(String field, int otherwise, int least, int most) {
        declare(
                field,
                () -> DeploymentSchema.type("integer").put("minimum", least).put("maximum", most));
        YamlNode node = take(field);
        if (node == null) {
            return otherwise;
        }
        // Templates and generators often quote numbers.
        if (node instanceof Scalar s && s.text().matches("[0-9]{1,10}")) {
            long value = Long.parseLong(s.text());
            if (value >= least && value <= most) {
                return (int) value;
            }
        }
        error(field, "expected an integer from " + least + " to " + most + ", got " + describe(node));
        return otherwise;
    }

    boolean flag(String field, boolean otherwise) {
        declare(field, () -> DeploymentSchema.type("boolean"));
        YamlNode node = take(field);
        if (node == null) {
            return otherwise;
        }
        if (node instanceof Scalar s && s.kind() == Kind.BOOLEAN) {
            return TRUE.contains(s.text().toLowerCase(Locale.ROOT));
        }
        error(field, "expected true or false, got " + describe(node));
        return otherwise;
    }

    /** An amount of memory in MiB. */
    int memoryMib(String field, int otherwise, int leastMib, int mostMib) {
        return sizeMib(field, otherwise, leastMib, mostMib, "a memory size like 256MiB or 1GiB");
    }

    /** A size in MiB. */
    int sizeMib(String field, int otherwise, int leastMib, int mostMib, String what) {
        declare(field, () -> DeploymentSchema.type("string").put("description", what));
        YamlNode node = take(field);
        if (node == null) {
            return otherwise;
        }
        if (node instanceof Scalar s && s.kind() != Kind.NULL) {
            long mib = Sizes.mib(s.text()).orElse(-1);
            if (mib >= leastMib && mib <= mostMib) {
                return (int) mib;
            }
        }
        error(field, "expected " + what + " (from " + leastMib + "MiB to " + mostMib + "MiB), got " + describe(node));
        return otherwise;
    }

    /** Reads the items of a list. An absent list is empty. */
    List<YamlNode> list(String field, int most) {
        declare(field, () -> DeploymentSchema.list(most, DeploymentSchema.type("string")));
        YamlNode node = take(field);
        if (node == null) {
            return errors.schema == null ? List.of() : List.of(EMPTY_MAP);
        }
        if (!(node instanceof ListNode list)) {
            error(field, "expected a list, got " + describe(node));
            return List.of();
        }
        if (list.items().size() > most) {
            error(
                    field,
                    "expected at most " + most + " items, got " + list.items().size());
            return List.of();
        }
        return list.items();
    }

    /** Whether the field is present and is a list. */
    boolean isList(String field) {
        if (errors.schema != null) {
            return errors.schema.alternative();
        }
        Entry entry = entries.get(field);
        return entry != null && entry.value() instanceof ListNode;
    }

    /** Reads a list of strings that match the pattern. An absent list is empty. */
    List<String> texts(String field, int most, Pattern pattern, String what) {
        List<String> texts = new ArrayList<>();
        for (YamlNode node : list(field, most)) {
            if (node instanceof Scalar s
                    && s.kind() != Kind.NULL
                    && pattern.matcher(s.text()).matches()) {
                texts.add(s.text());
            } else {
                error(field, "expected each item to be " + what + ", got " + describe(node));
            }
        }
        declare(field, () -> DeploymentSchema.list(most, DeploymentSchema.text(pattern, what)));
        return texts;
    }

    /** Returns a nested map for another reader, or null if the field is absent. */
    YamlNode map(String field) {
        return errors.schema == null ? take(field) : EMPTY_MAP;
    }

    /** Reads a map of strings to strings. */
    Map<String, String> texts(String field, int most, Pattern key, Pattern value, String what) {
        declare(field, () -> DeploymentSchema.type("object")
                .put("maxProperties", most)
                .set("additionalProperties", DeploymentSchema.type("string")));
        YamlNode node = take(field);
        if (node == null) {
            return Map.of();
        }
        if (!(node instanceof MapNode map) || map.entries().size() > most) {
            error(field, "expected a map of at most " + most + " strings, got " + describe(node));
            return Map.of();
        }
        Map<String, String> texts = new LinkedHashMap<>();
        for (Entry entry : map.entries()) {
            boolean fits = key.matcher(entry.key()).matches()
                    && entry.value() instanceof Scalar s
                    && s.kind() != Kind.NULL
                    && value.matcher(s.text()).matches();
            if (!fits) {
                errors.add(entry.at(), path(field) + "." + shown(entry.key()), what);
            } else if (texts.put(entry.key(), ((Scalar) entry.value()).text()) != null) {
                errors.add(entry.at(), path(field) + "." + entry.key(), "duplicate field");
            }
        }
        return texts;
    }

    /** Accepts the fields that start with {@code x-}, which can hold YAML anchors. */
    void skipExtensions() {
        entries.keySet().removeIf(key -> key.startsWith("x-"));
    }

    /** Returns the scalars in a list that is an extension. Other values are ignored, because extensions are free-form. */
    List<String> extension(String field) {
        return entries.containsKey(field) && entries.get(field).value() instanceof ListNode list
                ? list.items().stream()
                        .filter(Scalar.class::isInstance)
                        .map(item -> ((Scalar) item).text())
                        .toList()
                : List.of();
    }

    /** Reports every field that was not read as unknown, and suggests the closest known field. */
    void finish() {
        entries.values().stream().filter(entry -> !known.contains(entry.key())).forEach(entry -> {
            String nearest = EditDistance.nearest(entry.key(), known);
            errors.add(
                    entry.at(),
                    path(shown(entry.key())),
                    "unknown field; "
                            + (nearest == null
                                    ? "valid fields are " + String.join(", ", new LinkedHashSet<>(known))
                                    : "did you mean " + nearest + "?"));
        });
    }

    private void declare(String field, Supplier<ObjectNode> schema) {
        if (errors.schema != null) {
            errors.schema.addField(path, field, schema.get());
        }
    }

    private YamlNode take(String field) {
        known.add(field);
        Entry entry = entries.get(field);
        return entry == null ? null : entry.value();
    }

    static String describe(YamlNode node) {
        if (node instanceof MapNode) {
            return "a map";
        }
        if (node instanceof ListNode) {
            return "a list";
        }
        Scalar scalar = (Scalar) node;
        return scalar.kind() == Kind.NULL ? "empty" : "'" + shown(scalar.text()) + "'";
    }

    private static String shown(String text) {
        String printable = text.replaceAll("\\p{Cntrl}", "?");
        return printable.length() <= MAX_SHOWN ? printable : printable.substring(0, MAX_SHOWN) + "...";
    }
}
