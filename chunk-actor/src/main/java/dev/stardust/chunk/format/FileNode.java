package dev.stardust.chunk.format;

import java.util.LinkedHashMap;
import java.util.Map;
import java.util.SortedMap;
import java.util.TreeMap;

/** An inode of an in-memory file tree: a file of any type, which several names (hard links) may reference. */
final class FileNode {
    /** Kinds of files, with the type bits of {@code st_mode}. */
    enum Kind {
        DIRECTORY("d", 0040000),
        REGULAR("f", 0100000),
        SYMLINK("l", 0120000),
        CHARACTER_DEVICE("c", 0020000),
        BLOCK_DEVICE("b", 0060000),
        FIFO("p", 0010000);

        private final String letter;
        private final int modeBits;

        Kind(String letter, int modeBits) {
            this.letter = letter;
            this.modeBits = modeBits;
        }

        int modeBits() {
            return modeBits;
        }

        /** Returns null for a socket or an invalid type. */
        static Kind ofMode(int mode) {
            for (Kind kind : values()) {
                if (kind.modeBits == (mode & 0170000)) {
                    return kind;
                }
            }
            return null;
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
    /** Whether this directory of a layer hides the entries of lower layers. */
    private boolean opaque;
    /** Identifies this state of the inode that the file was read from; empty for a file from a tar. */
    private String version = "";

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

    /** Returns a directory with this directory's metadata and no entries. */
    FileNode emptyCopy() {
        FileNode copy = new FileNode(Kind.DIRECTORY);
        copy.copyMetadata(this);
        return copy;
    }

    /** Returns null if there is no such entry, or if this is not a directory. */
    FileNode child(String name) {
        Child child = children == null ? null : children.get(name);
        return child == null ? null : child.node();
    }

    /** Returns the file at a path below this directory, or null. Symbolic links are not followed. */
    FileNode find(String path) {
        FileNode node = this;
        for (String name : path.split("/", -1)) {
            if (node != null && !name.isEmpty()) {
                node = node.child(name);
            }
        }
        return node;
    }

    void put(String name, FileNode node) {
        children.put(name, new Child(node, 0));
    }

    /** Returns overlayfs's marker for a deleted file, the character device 0:0. */
    static FileNode whiteout() {
        return new FileNode(Kind.CHARACTER_DEVICE).owned(0, 0, 0, 0);
    }

    boolean isWhiteout() {
        return kind == Kind.CHARACTER_DEVICE && major == 0 && minor == 0;
    }

    boolean isOpaque() {
        return opaque;
    }

    void setOpaque() {
        opaque = true;
    }

    String version() {
        return version;
    }

    void setVersion(String newVersion) {
        version = newVersion;
    }
}
