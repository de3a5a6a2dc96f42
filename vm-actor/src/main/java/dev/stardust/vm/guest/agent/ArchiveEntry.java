package dev.stardust.vm.guest.agent;

import java.io.IOException;
import java.util.List;

/**
 * The metadata of a file, directory or symbolic link that is copied to or from a guest. Names are raw bytes, as in
 * Linux.
 *
 * @param path relative to the first entry, whose path is empty; the full path when sent to the unpacking side
 * @param mode type and permissions as in {@code st_mode}; 0 if the file does not exist
 * @param owner a user id, or -1 for the unpacking user; likewise {@code group}
 * @param size the file's size when it was listed, which may have changed since
 * @param seconds the modification time, since 1970
 * @param again for a directory, whether this entry repeats it after its contents; for a missing file, whether it
 *     can be created
 * @param link the target of a symbolic link, or null
 * @param same for a hard link, the path of the first entry of the same file, which may be this one; otherwise null
 */
public record ArchiveEntry(
        byte[] path,
        int mode,
        long owner,
        long group,
        long size,
        long seconds,
        long nanoseconds,
        boolean again,
        byte[] link,
        byte[] same) {
    private static final int KIND = 0170000;
    private static final int DIRECTORY = 0040000;
    private static final int FILE = 0100000;
    private static final int LINK = 0120000;

    /** Creates an entry for a regular file owned by the unpacking user. */
    public static ArchiveEntry file(byte[] path, long size, long seconds) {
        return new ArchiveEntry(path, FILE | 0644, -1, -1, size, seconds, 0, false, null, null);
    }

    /** Combines a file type and permissions into a mode. */
    public static int mode(boolean directory, boolean link, int permissions) {
        return (directory ? DIRECTORY : link ? LINK : FILE) | permissions;
    }

    public boolean isThere() {
        return mode != 0;
    }

    public boolean isDirectory() {
        return (mode & KIND) == DIRECTORY;
    }

    public boolean isFile() {
        return (mode & KIND) == FILE;
    }

    public boolean isLink() {
        return (mode & KIND) == LINK;
    }

    /** Returns a copy with another path. */
    public ArchiveEntry at(byte[] newPath, byte[] newSame) {
        return new ArchiveEntry(newPath, mode, owner, group, size, seconds, nanoseconds, again, link, newSame);
    }

    /** Returns a copy with its permissions masked, owned by the unpacking user. */
    public ArchiveEntry withoutOwner(int permissions) {
        return new ArchiveEntry(
                path, mode & (KIND | permissions), -1, -1, size, seconds, nanoseconds, again, link, same);
    }

    /** Returns a copy with its permissions masked. */
    public ArchiveEntry with(int permissions) {
        return new ArchiveEntry(
                path, mode & (KIND | permissions), owner, group, size, seconds, nanoseconds, again, link, same);
    }

    /** Parses an entry record. */
    public static ArchiveEntry of(ArchiveRecord record) throws IOException {
        List<AgentFields.Field> fields = AgentFields.parse(record.payload());
        byte[] path = bytes(fields, AgentFields.PATH);
        return new ArchiveEntry(
                path == null ? new byte[0] : path,
                (int) AgentFields.number(fields, AgentFields.MODE, 0),
                AgentFields.number(fields, AgentFields.OWNER, -1),
                AgentFields.number(fields, AgentFields.GROUP, -1),
                AgentFields.number(fields, AgentFields.SIZE, 0),
                AgentFields.seconds(fields, AgentFields.SECONDS),
                AgentFields.number(fields, AgentFields.NANOSECONDS, 0),
                AgentFields.number(fields, AgentFields.CODE, 0) != 0,
                bytes(fields, AgentFields.LINK),
                bytes(fields, AgentFields.SAME));
    }

    private static byte[] bytes(List<AgentFields.Field> fields, int tag) {
        return fields.stream()
                .filter(field -> field.tag() == tag)
                .findFirst()
                .map(AgentFields.Field::bytes)
                .orElse(null);
    }

    /** Encodes this entry as a record. */
    public ArchiveRecord toRecord() {
        AgentFields fields = new AgentFields()
                .add(AgentFields.PATH, path)
                .add(AgentFields.MODE, mode)
                .add(AgentFields.SIZE, size)
                .add(AgentFields.SECONDS, seconds)
                .add(AgentFields.NANOSECONDS, nanoseconds)
                .add(AgentFields.CODE, again ? 1 : 0);
        if (owner >= 0) {
            fields.add(AgentFields.OWNER, owner).add(AgentFields.GROUP, group);
        }
        if (link != null) {
            fields.add(AgentFields.LINK, link);
        }
        if (same != null) {
            fields.add(AgentFields.SAME, same);
        }
        return new ArchiveRecord(ArchiveRecord.ENTRY, fields.payload());
    }
}
