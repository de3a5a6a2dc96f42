package dev.stardust.chunk.format;

import dev.stardust.chunk.chunk.Blake3;
import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.chunk.FastCdc;
import dev.stardust.chunk.chunk.NativeBuffer;
import dev.stardust.chunk.format.FileNode.Kind;
import dev.stardust.chunk.manifest.DataChunker;
import dev.stardust.chunk.manifest.Manifest;
import dev.stardust.chunk.manifest.ManifestStore;
import dev.stardust.chunk.manifest.Sha256;
import dev.stardust.chunk.store.ChunkSink;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.security.MessageDigest;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Comparator;
import java.util.IdentityHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;

/**
 * Stores a layer's file tree as an uncompressed erofs file system: the superblock, the inodes, the large directories,
 * then the content of each file in chunks of its own. Equal trees give equal bytes.
 */
final class ErofsWriter {
    private static final int WINDOW_BYTES = 1 << 18;
    /** More chunk boundaries would take a manifest close to its limit of extents. */
    private static final int MAX_BOUNDARIES = ManifestStore.MAX_EXTENTS / 8;

    private final List<Inode> inodes = new ArrayList<>();
    private final IdentityHashMap<FileNode, Inode> byNode = new IdentityHashMap<>();
    private int names;

    private ErofsWriter() {}

    private static final class Inode {
        private final FileNode node;
        private final byte[] xattrs;
        private final List<Dirent> entries = new ArrayList<>();
        private int links;
        private long sizeBytes;
        private long offset;
        private long dataOffset;

        Inode(FileNode node) throws BadArchiveException {
            this.node = node;
            xattrs = xattrs(node);
        }

        boolean isRegular() {
            return node.kind() == Kind.REGULAR;
        }

        boolean isInline() {
            return !isRegular() && sizeBytes > 0 && Erofs.INODE_BYTES + xattrs.length + sizeBytes < Erofs.BLOCK_BYTES;
        }
    }

    private static final class Dirent {
        private final byte[] name;
        private final Inode inode;

        Dirent(String name, Inode inode) throws BadArchiveException {
            this.name = FileNames.bytes(name);
            this.inode = inode;
            if (this.name.length > MergedTree.MAX_NAME) {
                throw new BadArchiveException(
                        "the file name '" + name + "' is longer than " + MergedTree.MAX_NAME + " bytes");
            }
        }
    }

    /** Stores the tree. The result's size is a multiple of {@link LayerTable#BYTES}. */
    static Manifest write(FileNode root, ChunkSink sink) throws IOException {
        ErofsWriter writer = new ErofsWriter();
        writer.collect(root, null);
        return writer.store(sink);
    }

    private Inode collect(FileNode node, Inode parent) throws BadArchiveException {
        if (++names > Erofs.MAX_FILES) {
            throw new BadArchiveException("a layer has more than " + Erofs.MAX_FILES
                    + " files: remove files, or use --flat if this is an import");
        }
        if (byNode.containsKey(node)) {
            return byNode.get(node);
        }
        Inode inode = new Inode(node);
        byNode.put(node, inode);
        inodes.add(inode);
        if (node.isDirectory()) {
            inode.entries.add(new Dirent(".", inode));
            inode.entries.add(new Dirent("..", parent == null ? inode : parent));
            for (String name : node.children().keySet()) {
                inode.entries.add(new Dirent(name, collect(node.child(name), inode)));
            }
            inode.entries.sort((a, b) -> Arrays.compareUnsigned(a.name, b.name));
            inode.entries.forEach(entry -> entry.inode.links++);
        }
        inode.sizeBytes = inode.isRegular() ? node.content().sizeBytes() : body(inode).length;
        if (node.kind() == Kind.SYMLINK && (inode.sizeBytes == 0 || inode.sizeBytes >= MergedTree.MAX_PATH)) {
            throw new BadArchiveException("a symbolic link has an empty or overlong target");
        }
        return inode;
    }

    private Manifest store(ChunkSink sink) throws IOException {
        List<Inode> withBlocks = inodes.stream()
                .filter(inode -> inode.sizeBytes > 0 && !inode.isInline())
                .sorted(Comparator.comparing(Inode::isRegular))
                .toList();
        long end = place(withBlocks);
        try (DataChunker chunker =
                new DataChunker(sink, FastCdc.DISK, Runtime.getRuntime().availableProcessors())) {
            Output out = new Output(chunker);
            int number = 0;
            for (Inode inode : inodes) {
                out.padTo(inode.offset);
                out.write(encode(inode, ++number));
                out.write(inode.xattrs);
                if (inode.isInline()) {
                    out.write(body(inode));
                }
            }
            int boundaries = 0;
            for (Inode inode : withBlocks) {
                out.padTo(inode.dataOffset);
                if (inode.isRegular()) {
                    out.flush();
                    if (++boundaries < MAX_BOUNDARIES) {
                        chunker.boundary();
                    }
                    inode.node.content().copyTo(out);
                } else {
                    out.write(body(inode));
                }
            }
            out.padTo(end);
            out.flush();
            return withSuperblock(chunker.finish(Erofs.align(end, LayerTable.BYTES)), sink);
        }
    }

    /** Assigns all offsets, and returns the end of the last block. */
    private long place(List<Inode> withBlocks) throws BadArchiveException {
        long end = Erofs.BLOCK_BYTES;
        for (Inode inode : inodes) {
            long bytes = Erofs.INODE_BYTES + inode.xattrs.length + (inode.isInline() ? inode.sizeBytes : 0);
            // Inline data must not cross a block boundary.
            inode.offset =
                    end % Erofs.BLOCK_BYTES + bytes < Erofs.BLOCK_BYTES ? end : Erofs.align(end, Erofs.BLOCK_BYTES);
            end = Erofs.align(inode.offset + bytes, Erofs.SLOT_BYTES);
        }
        for (Inode inode : withBlocks) {
            inode.dataOffset = Erofs.align(end, Erofs.BLOCK_BYTES);
            end = inode.dataOffset + inode.sizeBytes;
            if (end > ArchiveImage.MAX_BYTES) {
                throw new BadArchiveException("a layer exceeds the limit of " + ArchiveImage.MAX_BYTES + " bytes");
            }
        }
        return Erofs.align(end, Erofs.BLOCK_BYTES);
    }

    /** The UUID is a hash of the other blocks, because overlayfs needs a different one for each layer. */
    private Manifest withSuperblock(Manifest rest, ChunkSink sink) throws IOException {
        MessageDigest uuid = Sha256.begin();
        for (int i = 0; i < rest.count(); i++) {
            uuid.update((rest.offset(i) + rest.id(i).hex()).getBytes(StandardCharsets.US_ASCII));
        }
        ByteBuffer block = Erofs.buffer(Erofs.BLOCK_BYTES)
                .putInt(Erofs.SB_MAGIC, Erofs.MAGIC)
                .put(Erofs.SB_BLKSZBITS, (byte) Erofs.BLOCK_BITS)
                .putChar(Erofs.SB_ROOT_NID, (char) (inodes.get(0).offset / Erofs.SLOT_BYTES))
                .putLong(Erofs.SB_INOS, inodes.size())
                .putInt(Erofs.SB_BLOCKS, (int) (rest.sizeBytes() / Erofs.BLOCK_BYTES))
                .put(Erofs.SB_UUID, uuid.digest(), 0, Erofs.UUID_BYTES);
        ChunkId id = Blake3.hash(bytes(block, Erofs.BLOCK_BYTES));
        sink.put(id, block);
        return Manifest.builder(rest.sizeBytes())
                .add(0, Erofs.BLOCK_BYTES, id)
                .addAll(0, rest)
                .build();
    }

    private static byte[] encode(Inode inode, int number) {
        FileNode node = inode.node;
        int device = (node.minor() & 0xff) | (node.major() & 0xfff) << 8 | (node.minor() & ~0xff) << 12;
        return bytes(
                Erofs.buffer(Erofs.INODE_BYTES)
                        .putChar(Erofs.I_FORMAT, inode.isInline() ? Erofs.FORMAT_INLINE : Erofs.FORMAT_PLAIN)
                        .putChar(Erofs.I_XATTR_ICOUNT, (char) xattrCount(inode.xattrs.length))
                        .putChar(Erofs.I_MODE, (char)
                                (node.kind().modeBits() | (node.kind() == Kind.SYMLINK ? 0777 : node.mode())))
                        .putLong(Erofs.I_SIZE, inode.sizeBytes)
                        .putInt(
                                Erofs.I_BLKADDR_OR_RDEV,
                                inode.sizeBytes == 0 ? device : (int) (inode.dataOffset / Erofs.BLOCK_BYTES))
                        .putInt(Erofs.I_INO, number)
                        .putInt(Erofs.I_UID, (int) node.uid())
                        .putInt(Erofs.I_GID, (int) node.gid())
                        .putLong(Erofs.I_MTIME, node.modifiedS())
                        .putInt(Erofs.I_NLINK, inode.links),
                Erofs.INODE_BYTES);
    }

    /** Returns the data of a directory or a symbolic link. */
    private static byte[] body(Inode inode) {
        if (!inode.node.isDirectory()) {
            return FileNames.bytes(inode.node.target());
        }
        ByteArrayOutputStream blocks = new ByteArrayOutputStream();
        int first = 0;
        int used = 0;
        for (int i = 0; i < inode.entries.size(); i++) {
            int needed = Erofs.DIRENT_BYTES + inode.entries.get(i).name.length;
            if (used + needed > Erofs.BLOCK_BYTES) {
                blocks.writeBytes(directoryBlock(inode.entries.subList(first, i), Erofs.BLOCK_BYTES));
                first = i;
                used = 0;
            }
            used += needed;
        }
        blocks.writeBytes(directoryBlock(inode.entries.subList(first, inode.entries.size()), used));
        return blocks.toByteArray();
    }

    private static byte[] directoryBlock(List<Dirent> entries, int length) {
        ByteBuffer block = Erofs.buffer(length);
        int nameAt = entries.size() * Erofs.DIRENT_BYTES;
        for (Dirent entry : entries) {
            block.putLong(entry.inode.offset / Erofs.SLOT_BYTES)
                    .putChar((char) nameAt)
                    .putChar(fileType(entry.inode.node.kind()))
                    .put(nameAt, entry.name);
            nameAt += entry.name.length;
        }
        return bytes(block, length);
    }

    private static char fileType(Kind kind) {
        return switch (kind) {
            case REGULAR -> 1;
            case DIRECTORY -> 2;
            case CHARACTER_DEVICE -> 3;
            case BLOCK_DEVICE -> 4;
            case FIFO -> 5;
            case SYMLINK -> 7;
        };
    }

    private static byte[] xattrs(FileNode node) throws BadArchiveException {
        ByteArrayOutputStream out = new ByteArrayOutputStream();
        for (Map.Entry<String, byte[]> xattr : Overlay.storedXattrs(node).entrySet()) {
            for (Map.Entry<Integer, String> prefix : Erofs.XATTR_PREFIXES.entrySet()) {
                if (xattr.getKey().startsWith(prefix.getValue())) {
                    out.writeBytes(new byte[out.size() == 0 ? Erofs.XATTR_HEADER_BYTES : 0]);
                    byte[] name =
                            xattr.getKey().substring(prefix.getValue().length()).getBytes(StandardCharsets.UTF_8);
                    byte[] value = xattr.getValue();
                    int length =
                            (int) Erofs.align((long) Integer.BYTES + name.length + value.length, Erofs.XATTR_ALIGNMENT);
                    if (name.length > 0xff || value.length > 0xffff || xattrCount(out.size() + length) > 0xffff) {
                        throw new BadArchiveException("the extended attribute '" + xattr.getKey() + "' is too large");
                    }
                    out.writeBytes(bytes(
                            Erofs.buffer(length)
                                    .put((byte) name.length)
                                    .put(prefix.getKey().byteValue())
                                    .putChar((char) value.length)
                                    .put(name)
                                    .put(value),
                            length));
                }
            }
        }
        return out.toByteArray();
    }

    private static int xattrCount(int bytes) {
        return bytes == 0 ? 0 : (bytes - Erofs.XATTR_HEADER_BYTES) / Erofs.XATTR_ALIGNMENT + 1;
    }

    private static byte[] bytes(ByteBuffer buffer, int length) {
        byte[] bytes = new byte[length];
        buffer.get(0, bytes);
        return bytes;
    }

    /** Passes whole blocks to the chunker, so that the chunks do not depend on the size of each write. */
    private static final class Output extends OutputStream {
        private static final byte[] ZEROS = new byte[Erofs.BLOCK_BYTES];

        private final NativeBuffer window = new NativeBuffer(WINDOW_BYTES);
        private final DataChunker chunker;
        private long start = Erofs.BLOCK_BYTES;
        private int filled;

        Output(DataChunker chunker) {
            this.chunker = chunker;
        }

        void padTo(long offset) throws IOException {
            write(ZEROS, 0, (int) (offset - start - filled));
        }

        @Override
        public void write(int b) throws IOException {
            write(new byte[] {(byte) b});
        }

        @Override
        public void write(byte[] bytes, int offset, int length) throws IOException {
            Objects.checkFromIndexSize(offset, length, bytes.length);
            for (int done = 0; done < length; ) {
                int n = Math.min(WINDOW_BYTES - filled, length - done);
                NativeBuffer.copy(bytes, offset + done, window.address() + filled, n);
                filled += n;
                done += n;
                if (filled == WINDOW_BYTES) {
                    flush();
                }
            }
        }

        @Override
        public void flush() throws IOException {
            chunker.data(start, window.address(), filled);
            start += filled;
            filled = 0;
        }
    }
}
