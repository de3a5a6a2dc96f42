package dev.stardust.ops.tools.copy;

import dev.stardust.vm.guest.agent.ArchiveEntry;
import java.nio.charset.StandardCharsets;

/** Computes the destination path of a copy by the rules of {@code docker cp}. */
final class Destination {
    private Destination() {}

    /**
     * Returns the destination path.
     *
     * @param name the source's name inside a target directory, or "" to copy only a directory's contents
     * @param typed the target as the user typed it
     * @param there the entry that exists at the target
     * @param parents whether missing parent directories may be created
     */
    static byte[] of(ArchiveEntry source, String name, String typed, ArchiveEntry there, boolean parents)
            throws CopyException {
        boolean slash = typed.endsWith("/");
        if (!there.isThere()) {
            if (slash && !source.isDirectory()) {
                throw new CopyException(typed + " is not a directory: create it first, or omit the trailing /");
            }
            if (!there.again() && !parents) {
                throw new CopyException("the parent directory of " + typed + " does not exist: create it first");
            }
            return latin(trimmed(there));
        }
        if (there.isDirectory()) {
            return name.isEmpty() ? there.path() : joined(latin(trimmed(there)), bytes("/" + name));
        }
        if (source.isDirectory() || slash) {
            throw new CopyException(typed + " is not a directory"
                    + (source.isDirectory() ? ": cannot overwrite a file with a directory" : ""));
        }
        return there.path();
    }

    static byte[] joined(byte[] begin, byte[] end) {
        byte[] all = java.util.Arrays.copyOf(begin, begin.length + end.length);
        System.arraycopy(end, 0, all, begin.length, end.length);
        return all;
    }

    private static byte[] bytes(String path) {
        return path.getBytes(StandardCharsets.UTF_8);
    }

    private static byte[] latin(String path) {
        return path.getBytes(StandardCharsets.ISO_8859_1);
    }

    /** Returns the path without trailing slashes, with one character per byte. */
    private static String trimmed(ArchiveEntry there) {
        return new String(there.path(), StandardCharsets.ISO_8859_1).replaceAll("/+$", "");
    }
}
