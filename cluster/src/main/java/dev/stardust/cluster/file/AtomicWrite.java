package dev.stardust.cluster.file;

import java.io.IOException;
import java.io.OutputStream;
import java.nio.channels.AsynchronousFileChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.StandardOpenOption;

/**
 * Writes a file under a temporary name and renames it, so that readers see either the old or the new content. A failed
 * write leaves the old file and removes the temporary one. An interrupt does not cancel a write.
 *
 * <p>By default nothing is synced, the umask decides the permissions, and the temporary file is {@code TARGET.tmp}. The
 * next write replaces the leftover of a crash, so concurrent writers of one target need different temporary names. Only
 * the target's directory is accessed, which a confined worker relies on.
 */
public final class AtomicWrite {
    /** Work on the temporary file. */
    @FunctionalInterface
    public interface Step<T> {
        void accept(T temporary) throws IOException;
    }

    private interface TemporaryName {
        Path claim() throws IOException;
    }

    /** Each thread keeps a native buffer of the size of its largest write. */
    private static final int WRITE_BYTES = 64 << 10;

    private final Path target;
    private TemporaryName temporaryName;
    private StandardOpenOption opening;
    private Step<Path> beforeRename = temporary -> {};
    private boolean durable;
    private boolean replaces = true;
    private boolean cleansUpOnExit;

    private AtomicWrite(Path target) {
        this.target = target;
    }

    public static AtomicWrite to(Path target) {
        return new AtomicWrite(target).viaSuffix(".tmp");
    }

    /** Makes the write survive a power failure: syncs the content before the rename, and the directory after it. */
    public AtomicWrite durable() {
        durable = true;
        return this;
    }

    /** Sets the temporary file, which must be on the target's file system. */
    public AtomicWrite via(Path temporary) {
        temporaryName = () -> {
            Files.deleteIfExists(temporary);
            return temporary;
        };
        opening = StandardOpenOption.CREATE_NEW;
        return this;
    }

    /** Names the temporary file after the target. */
    public AtomicWrite viaSuffix(String suffix) {
        return via(target.resolveSibling(target.getFileName() + suffix));
    }

    /**
     * Uses a temporary file that has mode 0600 from its creation, and a random number between the two parts of its
     * name. Later writes do not remove the leftover of a crash.
     */
    public AtomicWrite viaPrivateFile(String prefix, String suffix) {
        temporaryName = () -> Files.createTempFile(directory(), prefix, suffix);
        opening = StandardOpenOption.WRITE;
        return this;
    }

    /** Runs a step on the complete file, for example to set its permissions. */
    public AtomicWrite beforeRename(Step<Path> step) {
        beforeRename = step;
        return this;
    }

    /** Fails with {@code FileAlreadyExistsException} if the target exists just before the rename. */
    public AtomicWrite withoutReplacing() {
        replaces = false;
        return this;
    }

    /** Also removes the temporary file if a signal stops the process. The JVM keeps each name in memory until it exits. */
    public AtomicWrite cleanUpOnExit() {
        cleansUpOnExit = true;
        return this;
    }

    /** Writes the text as UTF-8. */
    public void write(String text) throws IOException {
        write(text.getBytes(StandardCharsets.UTF_8));
    }

    public void write(byte[] bytes) throws IOException {
        stream(out -> {
            for (int at = 0; at < bytes.length; at += WRITE_BYTES) {
                out.write(bytes, at, Math.min(WRITE_BYTES, bytes.length - at));
            }
        });
    }

    /** Passes an unbuffered stream to {@code content}. */
    public void stream(Step<OutputStream> content) throws IOException {
        create(temporary -> {
            // A descriptor reports only the write errors since it was opened, so the one that syncs is opened first.
            try (OutputStream out = Files.newOutputStream(temporary, opening);
                    AsynchronousFileChannel file = durable ? openToSync(temporary, StandardOpenOption.WRITE) : null) {
                content.accept(out);
                if (durable) {
                    file.force(true);
                }
            }
        });
    }

    /** Replaces the target with a symbolic link. */
    public void link(Path destination) throws IOException {
        create(temporary -> Files.createSymbolicLink(temporary, destination));
    }

    /**
     * Lets {@code creator} create the temporary file. In a durable write, the creator must sync the content, because
     * a descriptor that is opened later may miss a write error.
     */
    public void create(Step<Path> creator) throws IOException {
        Path temporary = temporaryName.claim();
        try {
            if (cleansUpOnExit) {
                temporary.toFile().deleteOnExit();
            }
            creator.accept(temporary);
            publish(temporary);
        } catch (IOException | RuntimeException | Error failure) {
            try {
                Files.deleteIfExists(temporary);
            } catch (IOException e) {
                failure.addSuppressed(e);
            }
            throw failure;
        }
    }

    /**
     * Renames a file that the caller has written over time, and has synced if the write is durable. The file stays if
     * the rename fails.
     */
    public void publish(Path complete) throws IOException {
        beforeRename.accept(complete);
        if (replaces) {
            Files.move(complete, target, StandardCopyOption.ATOMIC_MOVE);
        } else {
            Files.move(complete, target);
        }
        if (durable) {
            syncDirectory(directory());
        }
    }

    private Path directory() {
        return target.toAbsolutePath().getParent();
    }

    /**
     * Syncs a directory's entries. Does nothing on Windows, where Java cannot open a directory and the file system's
     * journal must suffice.
     */
    public static void syncDirectory(Path directory) throws IOException {
        if (System.getProperty("os.name").startsWith("Windows")) {
            return;
        }
        AsynchronousFileChannel entries = openToSync(directory, StandardOpenOption.READ);
        try (entries) {
            entries.force(true);
        } catch (IOException e) {
            throw new IOException("cannot sync " + directory + ": " + e.getMessage(), e);
        }
    }

    /** An interrupt would close a {@code FileChannel}. This channel also syncs on the calling thread. */
    private static AsynchronousFileChannel openToSync(Path path, StandardOpenOption access) throws IOException {
        return AsynchronousFileChannel.open(path, access);
    }
}
