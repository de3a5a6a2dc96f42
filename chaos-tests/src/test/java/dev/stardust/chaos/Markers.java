package dev.stardust.chaos;

import dev.stardust.chunk.chunk.NativeBuffer;
import dev.stardust.chunk.store.NativeFile;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.FileVisitResult;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.SimpleFileVisitor;
import java.nio.file.attribute.BasicFileAttributes;
import java.security.SecureRandom;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.function.Consumer;
import java.util.regex.Pattern;

/** Creates secrets, and searches files for them. */
public final class Markers {
    private static final int NEEDLE_BYTES = 24;
    private static final int WINDOW_BYTES = 1 << 20;

    private final Path directory;

    /** Literal patterns search with Boyer-Moore, which is several times faster than {@link String#contains} under C1. */
    private final Map<String, Pattern> needles = new TreeMap<>();

    public Markers(Path directory) {
        this.directory = directory;
    }

    /** Returns a new file of random bytes, which compression leaves as they are. */
    public Path file(String name) throws IOException {
        byte[] bytes = new byte[WINDOW_BYTES];
        new SecureRandom().nextBytes(bytes);
        text(name, new String(bytes, bytes.length / 2 + 100, NEEDLE_BYTES, StandardCharsets.ISO_8859_1));
        return Files.write(directory.resolve(name), bytes);
    }

    public String text(String name, String text) {
        needles.put(name, Pattern.compile(text, Pattern.LITERAL));
        return text;
    }

    /** Returns a line {@code MARKER in PATH} for each finding below a directory. Links are not followed. */
    public String findIn(Path root) throws IOException {
        Set<String> found = new TreeSet<>();
        Files.walkFileTree(root, new SimpleFileVisitor<>() {
            @Override
            public FileVisitResult visitFile(Path file, BasicFileAttributes attributes) throws IOException {
                try {
                    if (attributes.isRegularFile()) {
                        search(file, name -> found.add(name + " in " + root.relativize(file)));
                    }
                    return FileVisitResult.CONTINUE;
                } catch (IOException e) {
                    return visitFileFailed(file, e);
                }
            }

            @Override
            public FileVisitResult visitFileFailed(Path file, IOException failure) throws IOException {
                if (failure instanceof NoSuchFileException) {
                    return FileVisitResult.CONTINUE; // The node is running.
                }
                throw failure;
            }
        });
        return String.join("\n", found);
    }

    private void search(Path path, Consumer<String> found) throws IOException {
        NativeBuffer window = new NativeBuffer(WINDOW_BYTES + 1024);
        try (NativeFile file = NativeFile.openRead(path)) {
            for (long at = file.nextData(0); at < file.size(); at = file.nextData(at + WINDOW_BYTES)) {
                byte[] bytes = new byte[(int) file.readUpTo(at, window.address(), window.capacity())];
                window.buffer().get(0, bytes);
                String content = new String(bytes, StandardCharsets.ISO_8859_1);
                needles.keySet().stream()
                        .filter(name -> needles.get(name).matcher(content).find())
                        .forEach(found);
            }
        }
    }
}
