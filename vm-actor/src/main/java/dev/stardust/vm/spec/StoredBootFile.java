package dev.stardust.vm.spec;

import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * A kernel, initrd or module that came in a bundle: it is in the cluster's chunks, and a {@link Boot} names it in place of a path.
 *
 * @param manifest id of its manifest, hex
 * @param linux whether it is a Linux, which not every KVM runs
 */
public record StoredBootFile(String manifest, boolean linux) {

    private static final Pattern NAME = Pattern.compile("stored(-linux)?:([0-9a-f]{64})");

    /** Nothing for a path. */
    public static Optional<StoredBootFile> named(String file) {
        Matcher name = NAME.matcher(file);
        return name.matches()
                ? Optional.of(new StoredBootFile(name.group(2), name.group(1) != null))
                : Optional.empty();
    }

    /** What stands in place of a path. */
    public String name() {
        return (linux ? "stored-linux:" : "stored:") + manifest;
    }
}
