package dev.stardust.ops.compose;

import dev.stardust.vm.spec.DocumentParser;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * What becomes of the directories and files that a project's services bind and write to.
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
        Value stored = Value.of(DocumentParser.parse("revision.yaml", file)).get(FIELD);
        return new Binds(
                stored.get("volumes").flag(false),
                stored.get("kept").children().map(Value::string).collect(Collectors.toSet()));
    }

    /** Returns a path whose volume the current file of a deployment mounts, and for which an earlier file has the host's data. */
    public static Optional<Path> revertedBy(String earlier, String current) {
        if (!current.contains(FIELD)) {
            return Optional.empty();
        }
        Value before = Value.of(DocumentParser.parse("revision.yaml", earlier));
        List<Value> mounts = before.get("vms")
                .children()
                .flatMap(vm -> vm.get("volumes").children())
                .toList();
        List<Path> sources = Stream.of(
                        mounts.stream().filter(mount -> mount.has("folder")).map(mount -> mount.get("folder")
                                .string()),
                        before.get(FIELD).get("paths").children().map(Value::string),
                        FileCopy.rememberedIn(earlier).stream().map(FileCopy::source))
                .flatMap(paths -> paths.map(Path::of))
                .toList();
        return Value.of(DocumentParser.parse("revision.yaml", current))
                .get(FIELD)
                .get("paths")
                .map()
                .entrySet()
                .stream()
                .filter(volume -> mounts.stream()
                        .noneMatch(mount -> mount.get("name").string("").equals(volume.getKey())))
                .map(volume -> Path.of(volume.getValue().string()))
                .filter(path -> sources.stream().anyMatch(source -> source.startsWith(path) || path.startsWith(source)))
                .findFirst();
    }

    /** @param paths the path that each volume of the file replaces */
    void storeIn(Value file, Map<String, Path> paths) {
        if (volumes) {
            Value replaced = file.newMap();
            paths.forEach((volume, path) -> replaced.put(volume, path.toString()));
            file.put(
                    FIELD,
                    file.newMap()
                            .put("volumes", true)
                            .put("paths", paths.isEmpty() ? null : replaced)
                            .put(
                                    "kept",
                                    file.newList(
                                            kept.stream().map(file::newScalar).toList())));
        }
    }
}
