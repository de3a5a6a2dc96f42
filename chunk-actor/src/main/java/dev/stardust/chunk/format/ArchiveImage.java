package dev.stardust.chunk.format;

import java.io.BufferedInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Optional;

/**
 * Builds ext4 disk images from archives: tars of a file tree, OCI image layouts, and the output of {@code docker save}.
 */
public final class ArchiveImage {
    /** The limit of an archive's unpacked size, as protection against decompression bombs. */
    public static final long MAX_BYTES = 64L << 30;

    private static final int BLOCK_BYTES = 512;
    private static final int MAGIC_AT = 257;
    private static final String MAGIC = "ustar";

    private ArchiveImage() {}

    /** Returns whether the path is a tar, compressed or not, or a directory with an OCI image layout. */
    public static boolean is(Path path) throws IOException {
        if (Files.isDirectory(path)) {
            return Files.isRegularFile(path.resolve("oci-layout"));
        }
        try (InputStream file = Files.newInputStream(path)) {
            return isTar(file);
        }
    }

    /** Returns whether the stream starts like a tar, compressed or not. Leaves it open. */
    static boolean isTar(InputStream file) {
        byte[] block = beginning(file);
        return block.length == BLOCK_BYTES
                && new String(block, MAGIC_AT, MAGIC.length(), StandardCharsets.ISO_8859_1).equals(MAGIC);
    }

    private static byte[] beginning(InputStream file) {
        try {
            return Compressed.unpacked(file).readNBytes(BLOCK_BYTES);
        } catch (IOException e) {
            return new byte[0]; // The file is damaged, or only looks compressed.
        }
    }

    /**
     * Creates an ext4 file system from an archive.
     *
     * @param image an existing empty file
     * @param directory a directory for temporary files
     * @return the container configuration; empty if the archive is not a container image
     * @throws BadArchiveException if the archive is damaged or has paths outside its root
     */
    public static Optional<ContainerConfig> make(Path archive, Path image, Path directory) throws IOException {
        return make(archive, image, directory, Ext4.Shape.FITTING);
    }

    /** Creates an ext4 file system with the given size and UUID from an archive. */
    public static Optional<ContainerConfig> make(Path archive, Path image, Path directory, Ext4.Shape shape)
            throws IOException {
        try (Spool spool = new Spool(directory, MAX_BYTES)) {
            MergedTree tree = new MergedTree();
            Optional<ContainerConfig> config = read(archive, new TarLayer(tree, spool), directory);
            new TreeDisk(tree, directory, shape).make(image);
            return config;
        }
    }

    /**
     * Reads an archive's file tree.
     *
     * @param spool receives the files' contents
     */
    static MergedTree read(Path archive, Spool spool, Path directory) throws IOException {
        MergedTree tree = new MergedTree();
        read(archive, new TarLayer(tree, spool), directory);
        return tree;
    }

    private static Optional<ContainerConfig> read(Path archive, TarLayer layers, Path directory) throws IOException {
        if (Files.isDirectory(archive)) {
            return Optional.of(
                    new ContainerImage(archive.toString(), ArchiveFiles.ofDirectory(archive)).applyTo(layers));
        }
        if (isOfImage(archive)) {
            try (ArchiveFiles files = unpacked(archive, directory)) {
                return Optional.of(new ContainerImage(archive.toString(), files).applyTo(layers));
            }
        }
        try (InputStream tar = open(archive)) {
            layers.apply(archive.toString(), tar);
            return Optional.empty();
        }
    }

    static boolean isOfImage(Path archive) throws IOException {
        try (InputStream tar = open(archive)) {
            return ImageArchiveDetector.isOfImage(tar);
        } catch (IllegalArgumentException | IOException e) {
            throw new BadArchiveException(archive + " is damaged at its beginning: " + e.getMessage(), e);
        }
    }

    static ArchiveFiles unpacked(Path archive, Path directory) throws IOException {
        try (InputStream tar = open(archive)) {
            Spool spool = new Spool(directory, MAX_BYTES);
            return tar instanceof BufferedInputStream
                    ? ArchiveFiles.ofPlainTar(archive, spool)
                    : ArchiveFiles.ofTar(archive.toString(), tar, spool);
        }
    }

    private static InputStream open(Path archive) throws IOException {
        return Compressed.unpacked(Files.newInputStream(archive));
    }
}
