package dev.stardust.vm.spec;

import java.nio.file.Path;
import java.util.regex.Pattern;

/**
 * A host directory that is shared with a guest, like a bind mount. Each side sees the other's writes.
 *
 * @param folder the directory on the host, absolute and normalized
 * @param path the mount point in the guest, absolute and normalized
 * @param readOnly whether the guest may only read it
 */
public record FolderMount(String folder, String path, boolean readOnly) {
    private static final Pattern TEXT = Pattern.compile("/[^\\p{Cntrl}]{0,1023}");

    /**
     * Returns an error message for an invalid host directory path, or an empty string. Does not check that it exists.
     */
    public static String wrongFolder(String text) {
        boolean good = TEXT.matcher(text).matches()
                && Path.of(text).normalize().toString().equals(text);
        return good ? "" : "a host directory must be an absolute path without '.', '..' or double slashes";
    }
}
