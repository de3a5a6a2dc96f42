package dev.stardust.vm.storage;

import dev.stardust.chunk.store.AtomicFile;
import dev.stardust.vm.state.VolumeEntry;
import java.io.IOException;
import java.io.InputStream;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.Supplier;

/**
 * Records in a volume's directory which volume of that name it belongs to. Only two different, valid ids make a
 * directory a leftover, so that a missing id or an unreachable leader never hides a volume's data. Methods block.
 *
 * @param confirmed the cluster's volumes as the leader confirms them, or empty
 */
record VolumeIds(Supplier<Optional<Map<String, VolumeEntry>>> confirmed) {
    private static final String FILE = "id";
    private static final int DIGITS = 32;

    /** Matches no volume. */
    private static final String UNLISTED = "0".repeat(DIGITS);

    /** Returns the id of the cluster's volume of that name, if it is known. */
    Optional<String> of(String volume) {
        return confirmed.get().map(volumes -> volumes.get(volume)).map(VolumeEntry::id);
    }

    static boolean belongsToAnother(Path directory, Optional<String> id) throws IOException {
        return id.isPresent()
                && read(directory).filter(has -> !has.equals(id.get())).isPresent();
    }

    /** Writes the id into a directory that has none. */
    static void mark(Path directory, Optional<String> id) throws IOException {
        if (id.isPresent() && read(directory).isEmpty()) {
            AtomicFile.write(
                    directory.resolve(FILE),
                    ByteBuffer.allocateDirect(DIGITS)
                            .put(id.get().getBytes(StandardCharsets.US_ASCII))
                            .flip());
        }
    }

    /** Marks the leftovers of older versions, which have no id: the directories whose volume is not in the cluster. */
    void markUnlisted(Path parent, List<String> names) throws IOException {
        List<String> unmarked = names.stream()
                .filter(name -> Files.isDirectory(parent.resolve(name))
                        && !Files.exists(parent.resolve(name).resolve(FILE)))
                .toList();
        Map<String, VolumeEntry> listed =
                unmarked.isEmpty() ? null : confirmed.get().orElse(null);
        for (String name : unmarked) {
            if (listed != null && !listed.containsKey(name)) {
                mark(parent.resolve(name), Optional.of(UNLISTED));
            }
        }
    }

    /** A worker can write to the directory, so the file may be a link or have any content. */
    static Optional<String> read(Path directory) throws IOException {
        Path file = directory.resolve(FILE);
        if (!Files.isRegularFile(file, LinkOption.NOFOLLOW_LINKS)) {
            return Optional.empty();
        }
        try (InputStream in = Files.newInputStream(file, LinkOption.NOFOLLOW_LINKS)) {
            return Optional.of(new String(in.readNBytes(DIGITS + 1), StandardCharsets.US_ASCII))
                    .filter(text -> text.matches("[0-9a-f]{" + DIGITS + "}"));
        }
    }
}
