package dev.stardust.hypervisor.libc;

import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.nio.file.FileSystems;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.FileAttribute;
import java.nio.file.attribute.PosixFilePermission;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.Collections;
import java.util.Set;

/**
 * Creates and checks files that only their owner can read. On systems without POSIX modes, such as Windows, a file
 * inherits the permissions of its directory.
 */
public final class OwnerOnly {
    private static final boolean MODES =
            FileSystems.getDefault().supportedFileAttributeViews().contains("posix");
    private static final String OF_FILE = "rw-------";

    private OwnerOnly() {}

    /** Returns the attributes for creating a private file. */
    public static FileAttribute<?>[] file() {
        return mode(OF_FILE);
    }

    /** Returns the attributes for creating a private directory. */
    public static FileAttribute<?>[] directory() {
        return mode("rwx------");
    }

    private static FileAttribute<?>[] mode(String text) {
        return MODES
                ? new FileAttribute<?>[] {PosixFilePermissions.asFileAttribute(PosixFilePermissions.fromString(text))}
                : new FileAttribute<?>[0];
    }

    /** Fills an existing private file. {@code Files.copy} would replace it with one that follows the umask. */
    public static void fill(Path file, InputStream content) throws IOException {
        try (OutputStream out =
                Files.newOutputStream(file, StandardOpenOption.WRITE, StandardOpenOption.TRUNCATE_EXISTING)) {
            content.transferTo(out);
        }
    }

    /** Makes an existing file private. */
    public static void make(Path file) throws IOException {
        if (MODES) {
            Files.setPosixFilePermissions(file, PosixFilePermissions.fromString(OF_FILE));
        }
    }

    /** Returns whether the file's mode lets other users read it. */
    public static boolean isExposed(Path file) throws IOException {
        return MODES
                && !Collections.disjoint(
                        Files.getPosixFilePermissions(file),
                        Set.of(PosixFilePermission.GROUP_READ, PosixFilePermission.OTHERS_READ));
    }
}
