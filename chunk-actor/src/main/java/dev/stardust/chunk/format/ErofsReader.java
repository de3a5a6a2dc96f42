package dev.stardust.chunk.format;

import dev.stardust.chunk.format.FileNode.Kind;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.HashMap;
import java.util.Map;

/**
 * Reads the file tree of a layer that {@link ErofsWriter} wrote. The layer is untrusted: its parts may not add up to
 * more than its size, which bounds the work.
 */
final class ErofsReader {
    /** Holes cost a hostile layer nothing, so its size alone does not bound the memory. */
    private static final long MAX_TEXT_BYTES = 64 << 20;

    private final StoredBytes disk;
    private final LayerTable.Layer layer;
    private final ByteBuffer superblock;
    private final Map<Long, FileNode> nodes = new HashMap<>();
    private final Budget budget;
    private long usedBytes;

    /** Limits the memory of all layers that are read into one tree. */
    static final class Budget {
        private final int maxFiles;
        private int files;
        private long textBytes;

        Budget(int maxFiles) {
            this.maxFiles = maxFiles;
        }

        private void take(int moreFiles, long moreBytes) throws BadArchiveException {
            files += moreFiles;
            textBytes += moreBytes;
            if (files > maxFiles || textBytes > MAX_TEXT_BYTES) {
                throw new BadArchiveException("the layers have more than " + maxFiles + " files, or more than "
                        + (MAX_TEXT_BYTES >> 20) + " MiB of names and extended attributes");
            }
        }
    }

    ErofsReader(StoredBytes disk, LayerTable.Layer layer) throws IOException {
        this(disk, layer, new Budget(Erofs.MAX_FILES));
    }

    ErofsReader(StoredBytes disk, LayerTable.Layer layer, Budget budget) throws IOException {
        this.budget = budget;
        this.disk = disk;
        this.layer = layer;
        require(layer.sizeBytes() <= ArchiveImage.MAX_BYTES, "is too large");
        superblock = read(0, Erofs.BLOCK_BYTES);
        require(
                superblock.getInt(Erofs.SB_MAGIC) == Erofs.MAGIC
                        && superblock.get(Erofs.SB_BLKSZBITS) == Erofs.BLOCK_BITS
                        && superblock.getInt(Erofs.SB_META_BLKADDR) == 0
                        && superblock.getInt(Erofs.SB_FEATURE_INCOMPAT) == 0,
                "has an invalid superblock");
    }

    /** Reads the root directory, once. The content of files is read on demand. */
    FileNode root(boolean withEntries) throws IOException {
        FileNode root = inode(superblock.getChar(Erofs.SB_ROOT_NID), 0, withEntries);
        require(root.isDirectory() && !root.isOpaque(), "has an invalid root directory");
        return root;
    }

    private FileNode inode(long nid, int depth, boolean withEntries) throws IOException {
        budget.take(1, 0);
        require(depth <= MergedTree.MAX_DEPTH, "has too many levels of directories");
        FileNode known = nodes.get(nid);
        if (known != null) {
            require(!known.isDirectory(), "has a directory with two names");
            return known;
        }
        require(nid >= 0 && nid < layer.sizeBytes(), "has an invalid inode number");
        long offset = nid * Erofs.SLOT_BYTES;
        ByteBuffer inode = read(offset, Erofs.INODE_BYTES);
        Kind kind = Kind.ofMode(inode.getChar(Erofs.I_MODE));
        long size = inode.getLong(Erofs.I_SIZE);
        boolean inline = inode.getChar(Erofs.I_FORMAT) == Erofs.FORMAT_INLINE && size < Erofs.BLOCK_BYTES;
        require(
                kind != null && size >= 0 && (inline || inode.getChar(Erofs.I_FORMAT) == Erofs.FORMAT_PLAIN),
                "has an invalid inode");
        FileNode node = new FileNode(kind)
                .owned(
                        inode.getChar(Erofs.I_MODE),
                        Integer.toUnsignedLong(inode.getInt(Erofs.I_UID)),
                        Integer.toUnsignedLong(inode.getInt(Erofs.I_GID)),
                        inode.getLong(Erofs.I_MTIME));
        node.setVersion(Erofs.version(superblock.slice(Erofs.SB_UUID, Erofs.UUID_BYTES), nid));
        nodes.put(nid, node);
        long end = readXattrs(node, offset + Erofs.INODE_BYTES, inode.getChar(Erofs.I_XATTR_ICOUNT));
        int union = inode.getInt(Erofs.I_BLKADDR_OR_RDEV);
        long data = inline ? end : Integer.toUnsignedLong(union) * Erofs.BLOCK_BYTES;
        switch (kind) {
            case REGULAR -> node.with(new Stored(disk, claim(data, size), size));
            case SYMLINK -> {
                require(size < MergedTree.MAX_PATH, "has an overlong symbolic link");
                budget.take(0, size);
                node.to(text(read(data, (int) size), 0, (int) size));
            }
            case DIRECTORY -> {
                for (long done = 0; withEntries && done < size; done += Erofs.BLOCK_BYTES) {
                    readEntries(node, read(data + done, (int) Math.min(Erofs.BLOCK_BYTES, size - done)), depth);
                }
            }
            case CHARACTER_DEVICE, BLOCK_DEVICE ->
                node.device((union >> 8) & 0xfff, (union & 0xff) | ((union >>> 12) & ~0xff));
            case FIFO -> {}
        }
        return node;
    }

    private void readEntries(FileNode directory, ByteBuffer block, int depth) throws IOException {
        int namesAt = block.limit() > Erofs.DIRENT_BYTES ? block.getChar(Erofs.DIRENT_NAMEOFF) : 0;
        require(
                namesAt > 0 && namesAt < block.limit() && namesAt % Erofs.DIRENT_BYTES == 0,
                "has an invalid directory");
        for (int at = 0; at < namesAt; at += Erofs.DIRENT_BYTES) {
            int next = at + Erofs.DIRENT_BYTES;
            int from = block.getChar(at + Erofs.DIRENT_NAMEOFF);
            int to = next < namesAt ? block.getChar(next + Erofs.DIRENT_NAMEOFF) : block.limit();
            String name = from < to && to <= block.limit() ? text(block, from, to) : "";
            require(
                    !name.isEmpty() && name.length() <= MergedTree.MAX_NAME && !name.contains("/"),
                    "has an invalid file name");
            if (!name.equals(".") && !name.equals("..")) {
                budget.take(0, name.length());
                directory.put(name, inode(block.getLong(at), depth + 1, true));
            }
        }
    }

    /** Returns the offset after the attributes. */
    private long readXattrs(FileNode node, long offset, int count) throws IOException {
        if (count == 0) {
            return offset;
        }
        ByteBuffer in = read(offset, Erofs.XATTR_HEADER_BYTES + (count - 1) * Erofs.XATTR_ALIGNMENT);
        budget.take(0, in.limit());
        in.position(Erofs.XATTR_HEADER_BYTES);
        while (in.hasRemaining()) {
            byte[] name = new byte[in.get() & 0xff];
            String prefix = Erofs.XATTR_PREFIXES.get((int) in.get());
            byte[] value = new byte[in.getChar()];
            require(
                    prefix != null && name.length + value.length <= in.remaining(),
                    "has an invalid extended attribute");
            in.get(name).get(value);
            in.position((int) Erofs.align(in.position(), Erofs.XATTR_ALIGNMENT));
            node.xattrs().put(prefix + new String(name, StandardCharsets.UTF_8), value);
        }
        Overlay.decodeXattrs(node);
        return offset + in.limit();
    }

    /** Decodes a range up to its first NUL. */
    private static String text(ByteBuffer bytes, int from, int to) {
        int end = from;
        while (end < to && bytes.get(end) != 0) {
            end++;
        }
        byte[] text = new byte[end - from];
        bytes.get(from, text);
        return FileNames.of(text);
    }

    private ByteBuffer read(long offset, int length) throws IOException {
        return disk.read(claim(offset, length), length);
    }

    /** Checks and counts a range of the layer, and returns its offset on the disk. */
    private long claim(long offset, long length) throws BadArchiveException {
        require(length <= layer.sizeBytes() - Math.max(offset, usedBytes), "has data that overlaps or lies outside it");
        usedBytes += length;
        return layer.offset() + offset;
    }

    private void require(boolean valid, String problem) throws BadArchiveException {
        if (!valid) {
            throw LayerTable.damaged("the layer at byte " + layer.offset() + " " + problem);
        }
    }

    private record Stored(StoredBytes disk, long offset, long sizeBytes) implements Content {
        @Override
        public void copyTo(OutputStream to) throws IOException {
            disk.copy(offset, sizeBytes, to);
        }
    }
}
