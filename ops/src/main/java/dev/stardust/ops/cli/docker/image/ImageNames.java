package dev.stardust.ops.cli.docker.image;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.ops.cli.docker.http.DockerException;
import dev.stardust.ops.tools.build.ImageRegistries;
import java.util.function.Predicate;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/** Converts between the names that Docker's users type and full references, such as {@code docker.io/library/a:latest}. */
final class ImageNames {
    private ImageNames() {}

    /** Returns the full reference. Fails with 400 for an invalid name. */
    static String full(String name) {
        try {
            return ImageRegistries.fullReference(name);
        } catch (ClusterException e) {
            throw DockerException.invalid("invalid reference format: " + e.getMessage());
        }
    }

    /** Returns the full reference that a request gives an image. */
    static String newTag(String repository, String tag) {
        String reference = full(join(repository, tag));
        if (isDigest(reference) || repository.matches("sha256(:.*)?|[0-9a-f]{64}")) {
            throw DockerException.invalid("invalid tag '" + repository + "': it looks like a digest. Use NAME[:TAG]");
        }
        return reference;
    }

    /** Joins two parameters of a request. The tag may be empty or a digest, and replaces that of the name. */
    static String join(String name, String tag) {
        if (tag.isEmpty()) {
            return name;
        }
        return tag.contains(":") ? name.replaceFirst("@.*", "") + "@" + tag : withoutVersion(name) + ":" + tag;
    }

    static String repository(String name) {
        return withoutVersion(full(name));
    }

    static String withoutVersion(String name) {
        return name.replaceFirst("@.*", "").replaceFirst(":[^/:]*$", "");
    }

    /** Accepts the full reference of a name. A name without a tag selects all tags of its repository. */
    static Predicate<String> selecting(String name) {
        return name.equals(withoutVersion(name))
                ? tag -> withoutVersion(tag).equals(repository(name))
                : full(name)::equals;
    }

    static boolean isDigest(String reference) {
        return reference.contains("@");
    }

    /** Returns a full reference as Docker shows it. */
    static String familiar(String reference) {
        return reference.replaceFirst("^docker\\.io/(library/(?!.*/))?", "");
    }

    /** Matches the filter {@code reference}: a shell pattern for the familiar name, with or without its version. */
    static boolean matches(String pattern, String reference) {
        StringBuilder regex = new StringBuilder();
        pattern.replaceAll("\\*+", "*")
                .chars()
                .forEach(c -> regex.append(
                        c == '*'
                                ? "[^/]*"
                                : c == '?'
                                        ? "[^/]"
                                        : "[]-^".indexOf(c) >= 0 && pattern.contains("[")
                                                ? Character.toString(c)
                                                : Pattern.quote(Character.toString(c))));
        try {
            return Stream.of(familiar(reference), withoutVersion(familiar(reference)), reference)
                    .anyMatch(Pattern.compile(regex.toString()).asMatchPredicate());
        } catch (IllegalArgumentException e) {
            throw DockerException.invalid("invalid filter 'reference=" + pattern + "': check its brackets");
        }
    }
}
