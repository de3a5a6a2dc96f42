package dev.stardust.chunk.format;

import java.io.IOException;
import java.io.InputStream;
import java.nio.ByteOrder;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.Map;
import java.util.function.Supplier;
import java.util.regex.Pattern;
import org.apache.commons.compress.archivers.tar.TarArchiveEntry;

/**
 * Gives access by name to the files of a container image archive, which is either a directory or a tar. A compressed
 * tar is unpacked into a temporary file.
 */
final class ArchiveFiles implements AutoCloseable {
    private static final Pattern IMAGE_INDEX = Pattern.compile("index\\.json|manifest\\.json");
    private static final int MAX_FILES = 100_000;
    static final int MAX_JSON_BYTES = 4 << 20;

    /** The directory of the files; null if they are in a tar. */
    private final Path directory;

    private final Spool spool;

    private final Map<String, Supplier<InputStream>> ranges = new HashMap<>();
    /** An uncompressed tar, whose files are read in place; otherwise null. */
    private ImageFile plain;

    private ArchiveFiles(Path directory, Spool spool) {
        this.directory = directory;
        this.spool = spool;
    }

    static ArchiveFiles ofDirectory(Path directory) {
        return new ArchiveFiles(directory, null);
    }

    /** Unpacks a tar. The spool is closed with this. */
    static ArchiveFiles ofTar(String name, InputStream tar, Spool spool) throws IOException {
        return index(new ArchiveFiles(null, spool), name, new CheckedTar(tar, StandardCharsets.ISO_8859_1), null);
    }

    /** Opens an uncompressed tar, and reads only its headers. The spool is closed with this. */
    static ArchiveFiles ofPlainTar(Path tar, Spool spool) throws IOException {
        ArchiveFiles files = new ArchiveFiles(null, spool);
        files.plain = new ImageFile(tar);
        SeekingTar seeking = new SeekingTar(
                (offset, length) -> files.plain.read(offset, length, ByteOrder.BIG_ENDIAN), files.plain.size());
        return index(files, tar.toString(), seeking.reader(), seeking);
    }

    private static ArchiveFiles index(ArchiveFiles files, String name, CheckedTar in, SeekingTar seeking)
            throws IOException {
        try {
            TarArchiveEntry e;
            while ((e = seeking == null ? in.getNextEntry() : seeking.next()) != null) {
                if (files.ranges.size() > MAX_FILES) {
                    throw new BadArchiveException("the archive has more than " + MAX_FILES + " files");
                }
                String path = MergedTree.normal(FileNames.ofLatin1(e.getName()));
                if (e.isSymbolicLink() || e.isLink()) {
                    // Identical layers may be stored as links to each other.
                    String link = FileNames.ofLatin1(e.getLinkName());
                    String target = e.isLink() ? MergedTree.normal(link) : sibling(path, link);
                    Supplier<InputStream> range = files.ranges.get(target);
                    if (range != null) {
                        files.ranges.put(path, range);
                    }
                } else if (e.isFile()) {
                    files.ranges.put(
                            path,
                            seeking == null || e.isSparse() ? files.spool.append(in)::open : seeking.contentForLater());
                }
                if (IMAGE_INDEX.matcher(path).matches()) {
                    in.allowMissingEndMarker(); // The index names every file that is needed.
                }
            }
            in.verifyRest();
        } catch (BadArchiveException e) {
            files.close();
            throw new BadArchiveException(name + ": " + e.getMessage(), e);
        } catch (IOException | IllegalArgumentException e) {
            files.close();
            throw new BadArchiveException(
                    name + " is damaged at byte " + in.getBytesRead() + ": " + e.getMessage() + ". "
                            + ImageFile.COPY_AGAIN,
                    e);
        }
        return files;
    }

    private static String sibling(String path, String link) {
        Path parent = Path.of(path).getParent();
        return (parent == null ? Path.of(link) : parent.resolve(link))
                .normalize()
                .toString();
    }

    boolean has(String name) throws IOException {
        return directory == null
                ? ranges.containsKey(name)
                : Files.isRegularFile(inDirectory(name), LinkOption.NOFOLLOW_LINKS);
    }

    /**
     * Opens a file.
     *
     * @throws BadArchiveException when it is not there
     */
    InputStream open(String name) throws IOException {
        if (!has(name)) {
            throw new BadArchiveException(
                    "the file '" + name + "' is missing from the container image, which is truncated or incomplete. "
                            + ImageFile.COPY_AGAIN);
        }
        if (directory != null) {
            return Files.newInputStream(inDirectory(name), LinkOption.NOFOLLOW_LINKS);
        }
        return ranges.get(name).get();
    }

    /** Reads a whole JSON file, such as a manifest. */
    byte[] json(String name) throws IOException {
        try (InputStream in = open(name)) {
            byte[] bytes = in.readNBytes(MAX_JSON_BYTES + 1);
            if (bytes.length > MAX_JSON_BYTES) {
                throw new BadArchiveException("the file '" + name + "' in the container image exceeds the limit of "
                        + MAX_JSON_BYTES + " bytes");
            }
            return bytes;
        }
    }

    private Path inDirectory(String name) throws IOException {
        return directory.resolve(MergedTree.normal(name));
    }

    @Override
    public void close() throws IOException {
        if (plain != null) {
            plain.close();
        }
        if (spool != null) {
            spool.close();
        }
    }
}
