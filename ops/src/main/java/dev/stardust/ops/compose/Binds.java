package dev.stardust.ops.compose;

import dev.stardust.vm.spec.NodeParser;
import java.util.Set;
import java.util.TreeSet;
import java.util.stream.Collectors;

/**
 * What becomes of a project's bound directories.
 *
 * @param volumes whether they become volumes, instead of being shared with the host
 * @param kept the directories that stay shared anyway, relative to the project's directory unless they lie outside it
 */
public record Binds(boolean volumes, Set<String> kept) {
    public static final Binds ON_HOST = new Binds(false, Set.of());

    /** The field of a translated file by which its deployment remembers the choice. */
    private static final String FIELD = "x-binds";

    public Binds {
        kept = new TreeSet<>(kept);
    }

    /** Returns the choice with which a deployment's file was translated. */
    public static Binds rememberedIn(String file) {
        if (!file.contains(FIELD)) {
            return ON_HOST;
        }
        Value stored = Value.of(NodeParser.parse("revision.yaml", file)).get(FIELD);
        return new Binds(
                stored.get("volumes").flag(false),
                stored.get("kept").children().map(Value::string).collect(Collectors.toSet()));
    }

    void storeIn(Value file) {
        if (volumes) {
            file.put(
                    FIELD,
                    file.newMap()
                            .put("volumes", true)
                            .put(
                                    "kept",
                                    file.newList(
                                            kept.stream().map(file::newScalar).toList())));
        }
    }
}
