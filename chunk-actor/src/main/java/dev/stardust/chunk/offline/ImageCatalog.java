package dev.stardust.chunk.offline;

import dev.stardust.chunk.store.DurableDirectory;
import dev.stardust.chunk.store.NativeFile;
import dev.stardust.chunk.store.file.DamagedFileException;
import dev.stardust.chunk.store.file.SealedJson;
import java.io.IOException;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.regex.Pattern;

/** The catalog of a local store's images, with one JSON file per image. Changes are durable on return. Thread safe. */
final class ImageCatalog {
    private static final String KIND = "stardust-image";
    private static final int VERSION = 1;
    private static final String SUFFIX = ".json";
    private static final Pattern ID = Pattern.compile("[0-9a-f]{64}");

    private final Path directory;

    ImageCatalog(Path directory) throws IOException {
        this.directory = DurableDirectory.create(directory);
    }

    /**
     * Returns all images, sorted by name.
     *
     * @throws DamagedFileException if any record is unreadable, because that image's chunks would be unknown
     */
    synchronized List<ImageRecord> all() throws IOException {
        List<ImageRecord> records = new ArrayList<>();
        try (DirectoryStream<Path> files = Files.newDirectoryStream(directory, "*" + SUFFIX)) {
            for (Path file : files) {
                records.add(read(file));
            }
        }
        records.sort(Comparator.comparing(ImageRecord::name));
        return records;
    }

    synchronized Optional<ImageRecord> get(String name) throws IOException {
        Path file = file(name);
        return Files.exists(file) ? Optional.of(read(file)) : Optional.empty();
    }

    synchronized void put(ImageRecord image) throws IOException {
        SealedJson.write(file(image.name()), KIND, VERSION, image);
    }

    /** Removes an image; false when there is none of that name. */
    synchronized boolean remove(String name) throws IOException {
        boolean removed = Files.deleteIfExists(file(name));
        NativeFile.syncDirectory(directory);
        return removed;
    }

    private Path file(String name) throws IOException {
        return directory.resolve(StoreName.require(name, "an image") + SUFFIX);
    }

    private static ImageRecord read(Path file) throws IOException {
        ImageRecord image = SealedJson.read(file, KIND, VERSION, ImageRecord.class);
        boolean sound = image.name() != null
                && file.getFileName().toString().equals(image.name() + SUFFIX)
                && image.manifest() != null
                && ID.matcher(image.manifest()).matches();
        if (!sound) {
            throw new DamagedFileException(
                    file + " is not a valid record of the image that it is named after: if the file was renamed,"
                            + " restore its name");
        }
        return image;
    }
}
