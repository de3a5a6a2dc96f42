package dev.stardust.chunk.format;

import dev.stardust.chunk.format.FileNode.Kind;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.attribute.FileTime;
import java.util.IdentityHashMap;
import java.util.concurrent.TimeUnit;
import org.apache.commons.compress.archivers.tar.TarArchiveEntry;
import org.apache.commons.compress.archivers.tar.TarArchiveOutputStream;
import org.apache.commons.compress.archivers.tar.TarConstants;

/**
 * Writes a tar archive, either file by file or from a whole tree. A directory precedes its contents, and no path passes
 * through a symbolic link.
 */
final class TreeTar implements AutoCloseable {
    /** Without an explicit time, the library writes the current time in an extra pax header. */
    private static final FileTime NO_TIME = FileTime.from(0, TimeUnit.SECONDS);

    private final TarArchiveOutputStream out;
    private final boolean xattrs;

    /** @param xattrs whether to include extended attributes */
    TreeTar(OutputStream to, boolean xattrs) {
        this.xattrs = xattrs;
        out = new TarArchiveOutputStream(to, StandardCharsets.UTF_8.name());
        out.setLongFileMode(TarArchiveOutputStream.LONGFILE_POSIX);
        out.setBigNumberMode(TarArchiveOutputStream.BIGNUMBER_POSIX);
        out.setAddPaxHeadersForNonAsciiNames(true);
    }

    /** Writes all of a tree. */
    void write(MergedTree tree) throws IOException {
        IdentityHashMap<FileNode, String> written = new IdentityHashMap<>();
        tree.walk((path, node) -> {
            String first = written.putIfAbsent(node, path);
            write(path, node, first);
        });
    }

    /** Writes the tree of an overlayfs layer as an OCI layer. */
    void writeLayer(FileNode root) throws IOException {
        IdentityHashMap<FileNode, String> written = new IdentityHashMap<>();
        FileNode marker = new FileNode(Kind.REGULAR).owned(0, 0, 0, 0);
        new MergedTree(root).walk((path, node) -> {
            int nameAt = path.lastIndexOf('/') + 1;
            if (path.startsWith(MergedTree.WHITEOUT, nameAt)) {
                throw new BadArchiveException(
                        "an image cannot contain /" + path + ": the prefix .wh. marks deleted files. Rename the file");
            }
            String first = written.putIfAbsent(node, path);
            if (node.isWhiteout()) {
                write(path.substring(0, nameAt) + MergedTree.WHITEOUT + path.substring(nameAt), marker);
            } else if (first != null) {
                write(path, node, first);
            } else if (!path.isEmpty() || Overlay.setsRoot(node)) {
                write(path, node);
            }
            if (node.isOpaque()) {
                write(path + "/" + MergedTree.OPAQUE, marker);
            }
        });
    }

    /** Writes a file; the root's path is empty. */
    void write(String path, FileNode node) throws IOException {
        write(path, node, null);
    }

    /**
     * Writes a file, or a hard link to it if {@code first} is the path under which it was already written. A link
     * repeats the file's metadata, because Docker and Podman apply the link's owner and mode to the file.
     */
    void write(String path, FileNode node, String first) throws IOException {
        String name = name(path, node.isDirectory());
        String target = first == null ? node.target() : name(first, false);
        Content content = first == null ? node.content() : Content.NONE;
        boolean ownHeader = (xattrs && !node.xattrs().isEmpty()) || FileNames.isRaw(name + target);
        if (ownHeader) {
            putHeader(name, target, node);
        }
        TarArchiveEntry entry =
                new TarArchiveEntry(ownHeader ? "./-" : name, first == null ? type(node.kind()) : TarConstants.LF_LINK);
        entry.setMode(node.mode());
        entry.setUserId(ownHeader ? 0 : node.uid());
        entry.setGroupId(ownHeader ? 0 : node.gid());
        entry.setLastModifiedTime(ownHeader ? NO_TIME : FileTime.from(node.modifiedS(), TimeUnit.SECONDS));
        entry.setLinkName(ownHeader ? (first == null ? "" : "./-") : target);
        entry.setDevMajor(node.major());
        entry.setDevMinor(node.minor());
        entry.setSize(content.sizeBytes());
        // A file has only one pax header. If this class wrote it, the library must not add another.
        out.setBigNumberMode(
                ownHeader ? TarArchiveOutputStream.BIGNUMBER_STAR : TarArchiveOutputStream.BIGNUMBER_POSIX);
        put(entry, content);
    }

    /** Writes the pax header directly, because the library accepts only UTF-8 values. */
    private void putHeader(String name, String target, FileNode node) throws IOException {
        ByteArrayOutputStream records = new ByteArrayOutputStream();
        records.writeBytes(PaxRecords.of("path", name));
        if (!target.isEmpty()) {
            records.writeBytes(PaxRecords.of("linkpath", target));
        }
        records.writeBytes(PaxRecords.of("uid", node.uid()));
        records.writeBytes(PaxRecords.of("gid", node.gid()));
        records.writeBytes(PaxRecords.of("mtime", node.modifiedS()));
        if (xattrs) {
            node.xattrs().forEach((key, value) -> records.writeBytes(PaxRecords.xattr(key, value)));
        }
        putHeader(records);
    }

    private void putHeader(ByteArrayOutputStream records) throws IOException {
        TarArchiveEntry header = new TarArchiveEntry("./PaxHeaders/-", TarConstants.LF_PAX_EXTENDED_HEADER_LC);
        header.setLastModifiedTime(NO_TIME);
        header.setSize(records.size());
        out.putArchiveEntry(header);
        records.writeTo(out);
        out.closeArchiveEntry();
    }

    private static String name(String path, boolean directory) {
        return "./" + path + (directory && !path.isEmpty() ? "/" : "");
    }

    private void put(TarArchiveEntry entry, Content content) throws IOException {
        out.putArchiveEntry(entry);
        content.copyTo(out);
        out.closeArchiveEntry();
    }

    private static byte type(Kind kind) {
        return switch (kind) {
            case DIRECTORY -> TarConstants.LF_DIR;
            case REGULAR -> TarConstants.LF_NORMAL;
            case SYMLINK -> TarConstants.LF_SYMLINK;
            case CHARACTER_DEVICE -> TarConstants.LF_CHR;
            case BLOCK_DEVICE -> TarConstants.LF_BLK;
            case FIFO -> TarConstants.LF_FIFO;
        };
    }

    /** Finishes the tar and closes the underlying stream. */
    @Override
    public void close() throws IOException {
        out.close();
    }
}
