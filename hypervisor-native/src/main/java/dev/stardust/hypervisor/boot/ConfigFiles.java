package dev.stardust.hypervisor.boot;

import java.nio.charset.StandardCharsets;
import java.util.Optional;
import java.util.function.Function;

/**
 * Reads a boot loader's configuration files from an ISO image. It limits their number and size, because the files can
 * include each other.
 */
final class ConfigFiles {
    private static final int MAX_FILE_BYTES = 1 << 20;
    private static final int MAX_FILES = 64;
    private static final int MAX_COMMAND = 8192;
    private static final int MAX_ENTRIES = 1000;

    private final Function<String, Optional<String>> reader;
    private int count;

    /** Creates a reader from a function that returns the text of the file at an absolute path. */
    ConfigFiles(Function<String, Optional<String>> reader) {
        this.reader = reader;
    }

    static ConfigFiles of(IsoImage image) {
        return new ConfigFiles(path -> image.find(path)
                .filter(file -> file.kind() == IsoFile.Kind.FILE)
                .map(file -> new String(image.read(file, MAX_FILE_BYTES), StandardCharsets.UTF_8)));
    }

    /**
     * Reads a file. Returns empty if it is missing, because boot loaders ignore missing includes.
     *
     * @throws BootException if too many files were read
     */
    Optional<String> read(String path) {
        Optional<String> text = reader.apply(path);
        if (text.isPresent() && ++count > MAX_FILES) {
            throw new BootException("the boot configuration includes more than " + MAX_FILES + " files");
        }
        return text;
    }

    /**
     * Rejects a line or command that is longer than any boot loader accepts.
     *
     * @param length the length in characters
     */
    static void checkCommand(int length) {
        if (length > MAX_COMMAND) {
            throw new BootException("the boot configuration has a command of more than " + MAX_COMMAND + " characters");
        }
    }

    /** Rejects a menu with an unreasonable number of entries. */
    static void checkEntries(int count) {
        if (count > MAX_ENTRIES) {
            throw new BootException("the boot configuration has more than " + MAX_ENTRIES + " entries");
        }
    }

    /** Returns the directory of an absolute path, with its trailing slash. */
    static String directory(String path) {
        return path.substring(0, path.lastIndexOf('/') + 1);
    }
}
