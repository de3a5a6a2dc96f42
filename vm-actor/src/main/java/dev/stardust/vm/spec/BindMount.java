package dev.stardust.vm.spec;

import com.fasterxml.jackson.annotation.JsonInclude;
import java.nio.file.Path;
import java.util.regex.Pattern;

/**
 * A directory or a single file of the host that is shared with a guest, like a bind mount. Each side sees the other's writes.
 *
 * @param folder the path on the host, absolute and normalized
 * @param path the mount point in the guest, absolute and normalized
 * @param readOnly whether the guest may only read it
 * @param file true if it is a regular file, otherwise null
 * @param nolock true if the guest's programs need no file locks there, so that other VMs may write too; otherwise null
 */
@JsonInclude(JsonInclude.Include.NON_NULL)
public record BindMount(String folder, String path, boolean readOnly, Boolean file, Boolean nolock) {
    private static final Pattern TEXT = Pattern.compile("/[^\\p{Cntrl}]{0,1023}");

    /** Creates the mount of a directory that needs locks. */
    public BindMount(String folder, String path, boolean readOnly) {
        this(folder, path, readOnly, null, null);
    }

    public BindMount asReadOnly() {
        return new BindMount(folder, path, true, file, nolock);
    }

    /** Whether the mount must be the only writer, because the locks of a guest do not reach other kernels. */
    public boolean needsLocks() {
        return !readOnly && nolock == null;
    }

    /** Whether two kernels cannot have these mounts at once. Compares only the paths; the host also follows links. */
    public boolean excludes(BindMount other) {
        Path mine = Path.of(folder);
        Path theirs = Path.of(other.folder);
        return needsLocks() && other.needsLocks() && (mine.startsWith(theirs) || theirs.startsWith(mine));
    }

    /** Whether the mount has a setting that version 0.4 lacks. */
    public boolean needsSafeDefaults() {
        return file != null || nolock != null || path.startsWith("/run/");
    }

    /** Returns an error message for an invalid mount point, or an empty string. Unlike a volume, it can lie in /run. */
    public static String wrongPath(String text) {
        boolean inRun = text.startsWith("/run/")
                && wrongDirectory(text).isEmpty()
                && !text.matches("/run/(secrets|(stardust|stardust-files|persistent)(/.*)?)");
        return inRun ? "" : VolumeMount.wrongPath(text);
    }

    /**
     * Returns an error message for an invalid host directory path, or an empty string. Does not check that it exists.
     */
    public static String wrongDirectory(String text) {
        boolean good = TEXT.matcher(text).matches()
                && Path.of(text).normalize().toString().equals(text);
        return good ? "" : "a host directory must be an absolute path without '.', '..' or double slashes";
    }
}
