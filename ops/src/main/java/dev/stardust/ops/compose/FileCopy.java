package dev.stardust.ops.compose;

import dev.stardust.vm.spec.NodeParser;
import java.util.Collection;
import java.util.List;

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

    /** Returns the copies that a deployment's file lists. */
    public static List<FileCopy> rememberedIn(String file) {
        if (!file.contains(FIELD)) {
            return List.of();
        }
        return Value.of(NodeParser.parse("revision.yaml", file))
                .get(FIELD)
                .children()
                .map(copy -> new FileCopy(
                        copy.get("secret").string(""),
                        copy.get("path").string(""),
                        copy.get("source").string("")))
                .toList();
    }

    /** Whether a secret's name is that of a copied bind mount. Uploaded projects and version 0.4 record no sources. */
    public static boolean isOfBind(String secret) {
        return secret.matches("[a-z0-9-]+\\.[a-z0-9-]+\\.file\\..*-[0-9a-f]{4}");
    }

    static void storeIn(Value file, Collection<FileCopy> copies) {
        if (!copies.isEmpty()) {
            file.put(
                    FIELD,
                    file.newList(copies.stream()
                            .map(copy -> file.newMap()
                                    .put("secret", copy.secret)
                                    .put("path", copy.path)
                                    .put("source", copy.source))
                            .toList()));
        }
    }
}
