package dev.stardust.chunk.format;

import java.util.LinkedHashMap;
import java.util.Map;
import java.util.SortedMap;
import java.util.TreeMap;

/** An inode of an in-memory file tree: a file of any type, which several names (hard links) may reference. */
final class FileNode {
    /** Kinds of files, with the type bits of {@code st_mode}. */
    enum Kind {
        DIRECTORY("d"),
        REGULAR("f"),
        SYMLINK("l"),
        CHARACTER_DEVICE("c"),
        BLOCK_DEVICE("b"),
        FIFO("p");

        private final String letter;

        Kind(String letter) {
            this.letter = letter;
        }

        /** Returns the letter that {@code find -type} uses. */
        String letter() {
            return letter;
        }

        static Kind of(String letter) throws BadArchiveException {
            for (Kind kind : values()) {
                if (kind.letter.equals(letter)) {
                    return kind;
                }
            }
            throw new BadArchiveException("unknown file type '" + letter + "'");
        }
    }

    private final Kind kind;
    private final TreeMap<String, Child> children;
    private final Map<String, byte[]> xattrs = new LinkedHashMap<>();
    private int mode = 0755;
    private long uid;
    private long gid;
    private long modifiedS;

    /** The target, if this is a symbolic link. */
    private String target = "";

    /** The content, if this is a regular file. */
    private Content content = Content.NONE;

    /** The device numbers, if this is a device. */
    private int major;

    private int minor;

    FileNode(Kind kind) {
        this.kind = kind;
        children = kind == Kind.DIRECTORY ? new TreeMap<>() : null;
    }

    Kind kind() {
        return kind;
    }

    boolean isDirectory() {
        return kind == Kind.DIRECTORY;
    }

    /**
     * A directory entry.
     *
     * @param layer the image layer that added it
     */
    record Child(FileNode node, int layer) {}

    /** Returns a directory's entries by name. */
    SortedMap<String, Child> children() {
        return children;
    }

    Map<String, byte[]> xattrs() {
        return xattrs;
    }

    int mode() {
        return mode;
    }

    long uid() {
        return uid;
    }

    long gid() {
        return gid;
    }

    long modifiedS() {
        return modifiedS;
    }

    /** Sets the mode (without the type bits), the owner and the modification time. */
    FileNode owned(int newMode, long newUid, long newGid, long newModifiedS) {
        mode = newMode & 07777;
        uid = newUid;
        gid = newGid;
        modifiedS = newModifiedS;
        return this;
    }

    String target() {
        return target;
    }

    FileNode to(String newTarget) {
        target = newTarget;
        return this;
    }

    Content content() {
        return content;
    }

    FileNode with(Content newContent) {
        content = newContent;
        return this;
    }

    int major() {
        return major;
    }

    int minor() {
        return minor;
    }

    FileNode device(int newMajor, int newMinor) {
        major = newMajor;
        minor = newMinor;
        return this;
    }

    /** Copies another directory's metadata, but not its entries. */
    void copyMetadata(FileNode other) {
        owned(other.mode, other.uid, other.gid, other.modifiedS);
        xattrs.clear();
        xattrs.putAll(other.xattrs);
    }
}
