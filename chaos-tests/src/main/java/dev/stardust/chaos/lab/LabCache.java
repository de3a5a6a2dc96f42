package dev.stardust.chaos.lab;

import dev.stardust.ops.tools.build.BuildCache;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.FileSystemException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.security.MessageDigest;
import java.security.NoSuchAlgorithmException;
import java.util.HexFormat;
import java.util.List;

/**
 * A disk cache of files that are built for the lab machine. An entry's name contains a version or a digest of its
 * inputs, so entries never change. The directory may be deleted at any time.
 */
public record LabCache(Path directory) {
    private static final int DIGEST_DIGITS = 16;

    /** Creates a cache entry (a file or a directory) at a path that does not exist yet. */
    public interface Maker {
        void make(Path path) throws IOException;
    }

    /** The current user's cache. */
    public static LabCache ofUser() {
        return new LabCache(BuildCache.directory().resolve("lab"));
    }

    /**
     * Returns an entry, creating it if it is missing. If several processes create it concurrently, the first to finish
     * wins.
     */
    public Path get(String name, Maker maker) throws IOException {
        Path entry = directory.resolve(name);
        if (Files.exists(entry)) {
            return entry;
        }
        Files.createDirectories(directory);
        try (TempDirectory work = TempDirectory.create(directory, "make-")) {
            Path made = work.path().resolve(name);
            maker.make(made);
            Files.move(made, entry, StandardCopyOption.ATOMIC_MOVE);
        } catch (FileSystemException e) {
            if (!Files.exists(entry)) {
                throw e;
            }
        }
        return entry;
    }

    /** A digest of texts and of the files' names and contents, for the name of an entry. */
    public static String digest(List<String> texts, List<Path> files) throws IOException {
        try {
            MessageDigest sha = MessageDigest.getInstance("SHA-256");
            for (String text : texts) {
                sha.update((text + "\0").getBytes(StandardCharsets.UTF_8));
            }
            for (Path file : files) {
                sha.update((file.getFileName() + "\0").getBytes(StandardCharsets.UTF_8));
                sha.update(Files.readAllBytes(file));
            }
            return HexFormat.of().formatHex(sha.digest()).substring(0, DIGEST_DIGITS);
        } catch (NoSuchAlgorithmException e) {
            throw new IllegalStateException("every JDK has SHA-256", e);
        }
    }
}
