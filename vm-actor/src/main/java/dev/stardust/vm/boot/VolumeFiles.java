package dev.stardust.vm.boot;

import dev.stardust.chunk.store.file.Tool;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.List;
import java.util.Optional;

/**
 * Read-only access to a file system inside a disk image, through an external program and without mounting. Paths have
 * no leading slash.
 */
abstract class VolumeFiles {
    /** Lists a directory. Returns an empty list if it does not exist. */
    abstract List<Entry> list(String path) throws IOException;

    /** Looks up the entry at that path. */
    abstract Optional<Entry> find(String path) throws IOException;

    /** Returns the target of a link, if it can be determined. */
    abstract Optional<String> target(Entry link) throws IOException;

    /** Passes a file's content to {@code output}. */
    abstract void read(Entry file, Tool.Output output) throws IOException;

    /** The type of a directory entry. */
    enum Kind {
        DIRECTORY,
        FILE,
        LINK,
        OTHER
    }

    /**
     * A directory entry.
     *
     * @param at the implementation's handle for it, such as an inode number
     */
    record Entry(String at, Kind kind, String name, long sizeBytes) {
        boolean isDirectory() {
            return kind == Kind.DIRECTORY;
        }

        boolean isFile() {
            return kind == Kind.FILE;
        }

        boolean isLink() {
            return kind == Kind.LINK;
        }
    }

    /** Reads a small file as text. */
    final String text(Entry file, int maxBytes) throws IOException {
        requireSize(file, maxBytes);
        ByteArrayOutputStream out = new ByteArrayOutputStream();
        read(file, in -> copy(in, out, maxBytes));
        return out.toString(StandardCharsets.UTF_8);
    }

    /** Writes a file's content into a new file. */
    final void copy(Entry file, Path to, long maxBytes) throws IOException {
        requireSize(file, maxBytes);
        try (OutputStream out = Files.newOutputStream(to, StandardOpenOption.CREATE_NEW, StandardOpenOption.WRITE)) {
            read(file, in -> copy(in, out, file.sizeBytes()));
        }
        if (Files.size(to) != file.sizeBytes()) {
            throw new IOException("the file " + file.name() + " in the image is damaged: it has " + Files.size(to)
                    + " bytes, not " + file.sizeBytes());
        }
    }

    private static void requireSize(Entry file, long maxBytes) throws IOException {
        if (!file.isFile() || file.sizeBytes() > maxBytes) {
            throw new IOException("the file " + file.name() + " in the image has " + file.sizeBytes()
                    + " bytes, more than the limit of " + maxBytes);
        }
    }

    static void copy(InputStream in, OutputStream out, long maxBytes) throws IOException {
        byte[] part = new byte[1 << 16];
        long left = maxBytes;
        for (int n = in.read(part); n >= 0; n = in.read(part)) {
            if (n > left) {
                throw new IOException("a file in the image is longer than its recorded size");
            }
            out.write(part, 0, n);
            left -= n;
        }
    }
}
