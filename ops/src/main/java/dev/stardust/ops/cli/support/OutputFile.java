package dev.stardust.ops.cli.support;

import dev.stardust.cluster.file.AtomicWrite;
import java.io.BufferedOutputStream;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;

/** Writes a command's output file so that a failure or an interrupt leaves no incomplete file. */
public final class OutputFile {
    /** Produces the file's content. */
    public interface Content {
        void writeTo(OutputStream out) throws IOException;
    }

    private OutputFile() {}

    /** Creates or replaces {@code target}. A device, pipe or link, such as {@code /dev/stdout}, is written directly. */
    public static void write(Path target, Content content) throws IOException {
        boolean exists = Files.exists(target, LinkOption.NOFOLLOW_LINKS);
        if (exists && !Files.isRegularFile(target, LinkOption.NOFOLLOW_LINKS)) {
            fill(target, content);
            return;
        }
        AtomicWrite.to(target).viaSuffix(".partial").cleanUpOnExit().create(partial -> {
            Files.createFile(partial);
            if (exists && Files.getFileStore(target).supportsFileAttributeView("posix")) {
                Files.setPosixFilePermissions(partial, Files.getPosixFilePermissions(target));
            }
            fill(partial, content);
        });
    }

    private static void fill(Path file, Content content) throws IOException {
        try (OutputStream out = new BufferedOutputStream(Files.newOutputStream(file))) {
            content.writeTo(out);
        }
    }
}
