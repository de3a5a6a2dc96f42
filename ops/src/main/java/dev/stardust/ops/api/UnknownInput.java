package dev.stardust.ops.api;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.ops.resource.Api;
import dev.stardust.ops.resource.Operation;
import dev.stardust.vm.spec.EditDistance;
import java.lang.reflect.RecordComponent;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.stream.Stream;

/**
 * Checks the query parameters and body fields of one request that changes something. An unknown name is rejected if
 * ignoring it would probably do what the client did not ask for: it resembles a known name, or asks for a dry run. Other
 * unknown names only cause a warning, so that existing clients keep working.
 */
final class UnknownInput {
    private static final String PARAMETER = "query parameter";
    private static final String FIELD = "body field";
    private static final int MAX_WARNINGS = 10;
    private static final int MAX_SHOWN = 60;

    /** Other tools' names for a dry run, in lower case and without separators. */
    private static final Set<String> DRY_RUN_SYNONYMS = Set.of(
            "dry",
            "preview",
            "simulate",
            "pretend",
            "noop",
            "whatif",
            "check",
            "checkonly",
            "validateonly",
            "planonly");

    /** Values that have always switched a flag off. */
    private static final Set<String> OFF = Set.of("false", "0", "no", "off");

    private final Operation<?, ?> operation;
    private final Map<String, Class<?>> parameters;
    private final List<String> warnings = new ArrayList<>();

    UnknownInput(Operation<?, ?> operation, Map<String, Class<?>> parameters) {
        this.operation = operation;
        this.parameters = parameters;
    }

    /** Checks all query parameters; throws a usage error for one that must not be ignored. */
    void checkQuery(Map<String, List<String>> query) {
        new TreeMap<>(query).forEach((name, values) -> {
            if (!parameters.containsKey(name)) {
                unknown(PARAMETER, name, values, parameters.keySet(), FIELD, fieldsOf(operation.request()));
            } else if (parameters.get(name) == boolean.class && !isOff(values) && !values.contains("true")) {
                throw rejection(PARAMETER + " '" + name + "' must be true or false, not '"
                        + shown(String.join(",", values)) + "'");
            }
        });
    }

    /**
     * Checks a body field that the request's type lacks; throws a usage error if it must not be ignored.
     *
     * @param known the fields of the object that contains it
     */
    void unknownField(String name, String value, Collection<String> known) {
        unknown(FIELD, name, List.of(value), known, PARAMETER, parameters.keySet());
    }

    List<String> warnings() {
        return warnings;
    }

    private void unknown(
            String kind,
            String name,
            List<String> values,
            Collection<String> known,
            String otherKind,
            Collection<String> others) {
        String unknown = "unknown " + kind + " '" + shown(name) + "'";
        if (meansDryRun(name)) {
            if (!isOff(values)) {
                throw rejection(
                        parameters.containsKey(Api.DRY_RUN)
                                ? unknown + ": use ?" + Api.DRY_RUN + "=true for a dry run"
                                : operation.method() + " " + operation.path() + " has no dry run: remove the " + kind
                                        + " '" + shown(name) + "' to make the change");
            }
        } else {
            Optional<String> meant = closest(name, known)
                    .map(match -> "'" + match + "'")
                    .or(() -> closest(name, others).map(match -> "the " + otherKind + " '" + match + "'"));
            if (meant.isPresent()) {
                throw rejection(unknown + ": use " + meant.get());
            }
        }
        if (warnings.size() < MAX_WARNINGS) {
            warnings.add(unknown + " was ignored");
        }
    }

    static List<String> fieldsOf(Class<?> type) {
        RecordComponent[] fields = type.getRecordComponents();
        return fields == null
                ? List.of()
                : Stream.of(fields).map(RecordComponent::getName).toList();
    }

    private static boolean meansDryRun(String name) {
        String plain = plain(name);
        return plain.contains(plain(Api.DRY_RUN))
                || EditDistance.isTypo(plain, plain(Api.DRY_RUN))
                || DRY_RUN_SYNONYMS.contains(plain);
    }

    /** Matches other spellings, typos, and a known name with a suffix such as {@code sizeBytes}. */
    private static Optional<String> closest(String name, Collection<String> known) {
        String firstWord = name.split("[-_]|(?<=[a-z])(?=[A-Z])", 2)[0];
        return known.stream()
                .filter(candidate -> EditDistance.isTypo(plain(name), plain(candidate)))
                .findFirst()
                .or(() -> known.stream().filter(firstWord::equals).findFirst());
    }

    private static String plain(String name) {
        return name.toLowerCase(Locale.ROOT).replaceAll("[-_]", "");
    }

    private static boolean isOff(List<String> values) {
        return !values.isEmpty()
                && values.stream().allMatch(value -> value != null && OFF.contains(value.toLowerCase(Locale.ROOT)));
    }

    /** Client text is echoed in a response header, so only harmless characters remain. */
    private static String shown(String text) {
        return text.substring(0, Math.min(text.length(), MAX_SHOWN)).replaceAll("[^\\w.,-]", "?");
    }

    private static ClusterException rejection(String problem) {
        return new ClusterException(ErrorCode.USAGE, problem + ". Nothing was changed");
    }
}
