package dev.stardust.vm.spec;

import static dev.stardust.vm.platform.ProcessKind.BOTH;

import dev.stardust.vm.platform.RunsIn;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * A kernel, initrd or module that was loaded from a bundle into the chunk store. A {@link Boot} refers to it by a
 * special name instead of a path.
 *
 * @param manifest id of its manifest, hex
 * @param linux whether it is a Linux kernel, which some KVM hosts cannot run
 */
@RunsIn(BOTH)
public record StoredBootFile(String manifest, boolean linux) {

    private static final Pattern NAME = Pattern.compile("stored(-linux)?:([0-9a-f]{64})");

    /** Parses a name returned by {@link #name}. Returns empty for an ordinary path. */
    public static Optional<StoredBootFile> named(String file) {
        Matcher name = NAME.matcher(file);
        return name.matches()
                ? Optional.of(new StoredBootFile(name.group(2), name.group(1) != null))
                : Optional.empty();
    }

    /** Returns the name that is used instead of a path. */
    public String name() {
        return (linux ? "stored-linux:" : "stored:") + manifest;
    }
}
