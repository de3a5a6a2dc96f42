package dev.stardust.chunk.format;

import com.fasterxml.jackson.annotation.JsonIgnore;
import com.fasterxml.jackson.annotation.JsonInclude;
import java.util.Map;

/**
 * One entry in the listing of a file tree that is stored in the chunk store.
 *
 * @param path the path within the tree; empty for the root
 * @param kind the file type: {@code d}, {@code f}, {@code l}, {@code c}, {@code b} or {@code p} as in {@code find
 *     -type}, or {@code h} for a hard link
 * @param target the target of a symbolic link or hard link
 * @param modifiedS the modification time in seconds since 1970
 * @param at the offset of the file's content, or of the pack that holds it
 * @param number the file's index in the pack; null if it is not packed
 */
@JsonInclude(JsonInclude.Include.NON_DEFAULT)
public record TreeEntry(
        String path,
        String kind,
        String target,
        int mode,
        long uid,
        long gid,
        long modifiedS,
        int major,
        int minor,
        Map<String, byte[]> xattrs,
        long sizeBytes,
        long at,
        @JsonInclude(JsonInclude.Include.NON_NULL) Integer number) {
    static final String LINK = "h";

    public TreeEntry {
        path = path == null ? "" : path;
        target = target == null ? "" : target;
        xattrs = xattrs == null ? Map.of() : xattrs;
    }

    @JsonIgnore
    boolean isPacked() {
        return number != null;
    }

    /** Returns whether this is a regular file or a hard link. */
    @JsonIgnore
    public boolean isFile() {
        return kind.equals("f") || kind.equals(LINK);
    }
}
