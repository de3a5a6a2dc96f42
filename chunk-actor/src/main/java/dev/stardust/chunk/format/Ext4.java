package dev.stardust.chunk.format;

import dev.stardust.chunk.store.file.Tool;
import dev.stardust.hypervisor.sandbox.ToolSandbox;
import java.io.IOException;
import java.nio.file.FileVisitResult;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.SimpleFileVisitor;
import java.nio.file.attribute.BasicFileAttributes;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;

/**
 * Creates ext4 file systems from directories with {@code mke2fs}, preserving owners, modes, links and extended
 * attributes.
 */
public final class Ext4 {
    static final String PACKAGE = "e2fsprogs";

    private static final int BLOCK_BYTES = 4096;
    private static final int INODE_BYTES = 256;

    /**
     * Extra space for the journal, the block group tables and the guest's writes. It stays a hole until it is written.
     */
    private static final long EXTRA_BYTES = 128L << 20;

    private static final int BYTES_PER_INODE = 16_384;

    /** Inodes beyond those that are needed. */
    private static final int SPARE_INODES = 4096;

    private Ext4() {}

    /**
     * The size and UUID of a file system to create.
     *
     * @param sizeBytes the size, or 0 to fit the files with some free space
     * @param uuid the UUID, which also seeds the directory hashes; null for a random one
     */
    public record Shape(long sizeBytes, UUID uuid) {
        /** Just large enough for the files, with a random UUID. */
        public static final Shape FITTING = new Shape(0, null);
    }

    /** Creates an image of a directory's contents in {@code image}, an existing empty file. */
    public static void make(Path directory, Path image) throws IOException {
        Size size = new Size();
        Ext4Edits edits = new Ext4Edits();
        Path root = directory.toRealPath();
        Files.walkFileTree(root, new Survey(root, size, edits));
        Tool.run(
                PACKAGE,
                "to create a disk image from " + directory,
                command(directory, image, size, Shape.FITTING),
                new ToolSandbox().archive(directory).create(image));
        edits.apply(image, new ToolSandbox());
    }

    /**
     * Returns the mke2fs command for a directory of this size.
     *
     * @throws IOException if the files do not fit
     */
    static List<String> command(Path directory, Path image, Size size, Shape shape) throws IOException {
        // A disk with an explicit size is meant to be filled, so it gets at least mke2fs's default number of inodes.
        long inodes = Math.max(size.inodes + size.inodes / 8 + SPARE_INODES, shape.sizeBytes() / BYTES_PER_INODE);
        long bytes = size.bytes + size.bytes / 16 + inodes * INODE_BYTES + size.extraBytes;
        if (shape.sizeBytes() != 0) {
            if (shape.sizeBytes() < bytes) {
                throw new IOException("the files need a disk of at least " + mib(bytes) + " MiB");
            }
            bytes = shape.sizeBytes();
        }
        List<String> command = new ArrayList<>(List.of(
                Tool.ofSystem("mke2fs"),
                "-q",
                "-F",
                "-t",
                "ext4",
                "-b",
                Integer.toString(BLOCK_BYTES),
                "-N",
                Long.toString(inodes)));
        if (shape.uuid() != null) {
            command.addAll(List.of("-U", shape.uuid().toString(), "-E", "hash_seed=" + shape.uuid()));
        }
        command.addAll(List.of("-d", directory.toString(), image.toString(), mib(bytes) + "M"));
        return command;
    }

    private static long mib(long bytes) {
        return (bytes + (1 << 20) - 1) / (1 << 20);
    }

    /** Sums the space and inodes that files need. */
    static final class Size {
        private final long extraBytes;
        private long bytes;
        private long inodes;

        Size() {
            this(EXTRA_BYTES);
        }

        Size(long extraBytes) {
            this.extraBytes = extraBytes;
        }

        /**
         * Adds a file.
         *
         * @param blocks that it needs beside those of its content
         */
        void add(long contentBytes, int blocks) {
            inodes++;
            bytes += (contentBytes + BLOCK_BYTES) / BLOCK_BYTES * BLOCK_BYTES + (long) blocks * BLOCK_BYTES;
        }
    }

    /** Collects the sizes of a tree's files, and the times that mke2fs would change. Follows no links. */
    private static final class Survey extends SimpleFileVisitor<Path> {
        private final int rootLength;
        private final Size size;
        private final Ext4Edits edits;

        Survey(Path root, Size size, Ext4Edits edits) {
            rootLength = FileNames.of(root).length();
            this.size = size;
            this.edits = edits;
        }

        @Override
        public FileVisitResult preVisitDirectory(Path directory, BasicFileAttributes attributes) throws IOException {
            return visitFile(directory, attributes);
        }

        @Override
        public FileVisitResult visitFile(Path file, BasicFileAttributes attributes) throws IOException {
            size.add(attributes.size(), 0);
            long seconds = attributes.lastModifiedTime().toInstant().getEpochSecond();
            if (Ext4Edits.isWide(seconds)) {
                edits.setTime("." + FileNames.of(file).substring(rootLength), seconds);
            }
            return FileVisitResult.CONTINUE;
        }
    }
}
