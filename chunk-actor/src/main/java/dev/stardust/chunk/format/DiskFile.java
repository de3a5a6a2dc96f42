package dev.stardust.chunk.format;

import dev.stardust.chunk.manifest.DiskData;
import dev.stardust.chunk.manifest.Manifest;
import dev.stardust.chunk.manifest.RawFile;
import dev.stardust.chunk.store.FreeSpaceReserve;
import dev.stardust.chunk.store.file.TemporaryDirectory;
import dev.stardust.chunk.store.file.Tool;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;

/**
 * Opens any supported import source as a raw disk ({@link DiskData}). Raw images are read directly, and other disk
 * formats are converted. A directory, an archive or a container image becomes a new ext4 file system.
 */
public final class DiskFile implements DiskData {
    /** The deepest supported nesting: a zip of a compressed OVA. */
    private static final int MAX_NESTING = 3;

    private final String name;
    private RawFile raw;
    private final Path path;
    private final boolean temporary;
    private final ContainerConfig container;
    private boolean createdFromFiles;

    private DiskFile(String name, RawFile raw, Path path, boolean temporary, ContainerConfig container) {
        this.name = name;
        this.raw = raw;
        this.path = path;
        this.temporary = temporary;
        this.container = container;
    }

    /** Converts a source to a raw image. */
    @FunctionalInterface
    private interface Maker {
        /**
         * Fills the existing empty file {@code raw}, using {@code directory} for temporary files. Returns the container
         * configuration if the source has one.
         */
        Optional<ContainerConfig> make(Path source, Path raw, Path directory) throws IOException;
    }

    /**
     * Opens a disk image of any supported format, a directory or an archive, compressed or not.
     *
     * @param directory holds the converted raw copy until this is closed
     * @throws IOException if the source is not a disk; the message names its apparent type
     */
    public static DiskFile open(Path source, Path directory) throws IOException {
        return open(source, source.toString(), directory);
    }

    /** Opens a source, and calls it {@code name} in messages. */
    public static DiskFile open(Path source, String name, Path directory) throws IOException {
        return open(source, source, name, directory);
    }

    /** Opens a stream in any of these formats. It is copied to {@code directory} first, because the checks need random access. */
    public static DiskFile open(InputStream source, String name, Path directory) throws IOException {
        Path copy = Files.createTempFile(Files.createDirectories(directory), "stream-", "");
        try {
            WrappedDisk.copy(Path.of(name), source, copy, Manifest.MAX_SIZE_BYTES);
        } catch (IOException | RuntimeException e) {
            Files.deleteIfExists(copy);
            throw e;
        }
        return open(copy, null, name, directory);
    }

    /** Opens a temporary file system that {@link Ext4} has just created. */
    static DiskFile ofCreated(Path image) throws IOException {
        DiskFile disk = new DiskFile(image.toString(), RawFile.open(image), image, true, null);
        disk.createdFromFiles = true;
        return disk;
    }

    /** Opens {@code file}, which is deleted after use unless it is the user's {@code source}. */
    private static DiskFile open(Path file, Path source, String name, Path directory) throws IOException {
        Path current = file;
        try {
            for (int i = 0; i < MAX_NESTING; i++) {
                Path inner = WrappedDisk.unwrapped(current, directory);
                if (inner == null) {
                    break;
                }
                delete(current, source);
                current = inner;
            }
            if (Files.isRegularFile(current) && Files.size(current) == 0) {
                throw new IOException((name.equals("-") ? "the standard input" : name)
                        + " has 0 bytes: check whether the command or download that produced it failed");
            }
            Maker maker = maker(current);
            if (maker == null) {
                Optional<String> other =
                        Files.isRegularFile(current) ? NonDiskDetector.apparentType(current) : Optional.empty();
                if (other.isPresent()) {
                    throw new IOException(name + " is not a disk image: it seems to be " + other.get());
                }
                if (Files.isRegularFile(current)) {
                    RawLayout.check(current);
                }
                return new DiskFile(name, RawFile.open(current), current, !current.equals(source), null);
            }
            Path copy = Files.createTempFile(Files.createDirectories(directory), "converted-", ".raw");
            try {
                boolean fromFiles = Files.isDirectory(current) || ArchiveImage.is(current);
                ContainerConfig container = maker.make(current, copy, directory).orElse(null);
                DiskFile disk = new DiskFile(name, RawFile.open(copy), copy, true, container);
                disk.createdFromFiles = fromFiles;
                delete(current, source);
                return disk;
            } catch (IOException | RuntimeException e) {
                Files.deleteIfExists(copy);
                throw e;
            }
        } catch (IOException e) {
            delete(current, source);
            throw named(e, current, name);
        } catch (RuntimeException e) {
            delete(current, source);
            throw e;
        }
    }

    /**
     * Returns the disk with 512-byte sectors, as guests need it. A disk that was partitioned for 4096-byte sectors gets
     * a second partition table.
     *
     * @return this disk, or a new one that must be closed before this one
     */
    public DiskFile forGuests(Path directory) throws IOException {
        if (!WideSectors.is(path)) {
            return this;
        }
        Path copy = path;
        if (!temporary) {
            copy = Files.createTempFile(Files.createDirectories(directory), "converted-", ".raw");
        }
        try {
            if (!temporary) {
                Tool.run(
                        "coreutils",
                        "to copy " + path,
                        List.of("cp", "--reflink=auto", "--sparse=always", "--", path.toString(), copy.toString()),
                        stdin -> {},
                        () -> FreeSpaceReserve.require(directory));
            }
            WideSectors.adapt(copy);
            return new DiskFile(name, RawFile.open(copy), copy, true, container);
        } catch (IOException e) {
            delete(copy, path);
            throw named(e, copy, name);
        }
    }

    private static void delete(Path file, Path unless) throws IOException {
        if (!file.equals(unless)) {
            Files.deleteIfExists(file);
        }
    }

    /** Replaces a temporary path in an error with the name that the user gave. */
    private static IOException named(IOException e, Path current, String name) {
        String message = String.valueOf(e.getMessage());
        return !current.toString().equals(name) && message.contains(current.toString())
                ? new IOException(message.replace(current.toString(), name), e)
                : e;
    }

    /** Removes a temporary directory that a crash left behind. */
    public static void removeLeftovers(Path directory) throws IOException {
        if (Files.isDirectory(directory)) {
            TemporaryDirectory.remove(directory);
        }
    }

    /** Returns null for a raw image. */
    private static Maker maker(Path source) throws IOException {
        boolean tree = Files.isDirectory(source);
        if (!tree && !Files.isRegularFile(source)) {
            return null;
        }
        if (ArchiveImage.is(source)) {
            return ArchiveImage::make;
        }
        if (tree) {
            return (from, raw, between) -> {
                Ext4.make(from, raw);
                return Optional.empty();
            };
        }
        return ForeignDisk.of(source)
                .<Maker>map(format -> (from, raw, between) -> {
                    format.convert(from, raw);
                    return Optional.empty();
                })
                .orElse(null);
    }

    /** Returns whether this process created the file system, from a directory or an archive. */
    public boolean isCreatedFromFiles() {
        return createdFromFiles;
    }

    /** Gives the root of a disk that was created from files the owner and mode of its source. */
    public void copyRootOf(Path source) throws IOException {
        raw.close();
        Ext4Root.copy(source, path);
        raw = RawFile.open(path);
    }

    /** Returns the raw image. A converted copy exists only until this is closed. */
    public Path path() {
        return path;
    }

    /** Returns the run configuration if the source is a container image. */
    public Optional<ContainerConfig> container() {
        return Optional.ofNullable(container);
    }

    /** Returns the build history if the source is a container image that has one. */
    public List<BuildStep> steps() {
        return container == null ? List.of() : container.steps();
    }

    @Override
    public String name() {
        return name;
    }

    @Override
    public long expectedBytes() {
        return raw.expectedBytes();
    }

    @Override
    public int read(long address, int capacity) throws IOException {
        return raw.read(address, capacity);
    }

    @Override
    public long offset() {
        return raw.offset();
    }

    @Override
    public long sizeBytes() throws IOException {
        return raw.sizeBytes();
    }

    @Override
    public long[] boundaries() throws IOException {
        return createdFromFiles ? FileBoundaries.of(path) : new long[0];
    }

    @Override
    public void close() throws IOException {
        RawFile open = raw;
        try (open) {
            if (temporary) {
                Files.deleteIfExists(path);
            }
        }
    }
}
