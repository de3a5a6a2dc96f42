package dev.stardust.ops.compose;

import dev.stardust.vm.spec.DocumentParser;
import java.util.Collection;
import java.util.List;
import java.util.stream.Stream;

/**
 * Records where a stored copy came from, so that a later start can report that the copy is outdated.
 *
 * @param secret the secret that holds the copy, without its version
 * @param path the mount point in the guest
 * @param source the absolute path on the machine that has the project
 */
public record FileCopy(String secret, String path, String source) {
    /** The field of a translated file by which its deployment remembers the copies. */
    private static final String FIELD = "x-copies";

    static final String EMPTY_DIRECTORY = "empty-directory";

    /** Whether the source was missing, so that the guest has an empty directory. */
    public boolean wasMissing() {
        return secret.endsWith("." + EMPTY_DIRECTORY);
    }

    /** Whether that secret holds the copy. The secret of a clone may have its original's prefix. */
    public boolean isIn(String other) {
        return other.substring(other.indexOf('.') + 1).equals(secret.substring(secret.indexOf('.') + 1));
    }

    /** Returns the copies that a deployment's file lists. */
    public static List<FileCopy> rememberedIn(String file) {
        if (!file.contains(FIELD)) {
            return List.of();
        }
        return listedIn(Value.of(DocumentParser.parse("revision.yaml", file))).toList();
    }

    private static Stream<FileCopy> listedIn(Value file) {
        return file.get(FIELD)
                .children()
                .map(copy -> new FileCopy(
                        copy.get("secret").string(""),
                        copy.get("path").string(""),
                        copy.get("source").string("")));
    }

    /** Whether a secret's name is that of a copied bind mount. Uploaded projects and version 0.4 record no sources. */
    public static boolean isOfBind(String secret) {
        return secret.matches("[a-z0-9-]+\\.[a-z0-9-]+\\.file\\..*-[0-9a-f]{4}");
    }

    /** Adds the copies of a newer file, some of whose entries the result has. A reader takes the first match. */
    static void merge(Value result, Value newer) {
        if (newer.has(FIELD) && result != newer) {
            result.put(
                    FIELD,
                    result.newList(Stream.of(newer, result)
                            .flatMap(FileCopy::listedIn)
                            .distinct()
                            .map(copy -> copy.in(result))
                            .toList()));
        }
    }

    static void storeIn(Value file, Collection<FileCopy> copies) {
        if (!copies.isEmpty()) {
            file.put(
                    FIELD,
                    file.newList(copies.stream().map(copy -> copy.in(file)).toList()));
        }
    }

    private Value in(Value file) {
        return file.newMap().put("secret", secret).put("path", path).put("source", source);
    }
}
