package dev.stardust.ops.cli.support;

import dev.stardust.chunk.store.HoleFinder;
import dev.stardust.chunk.store.NativeFile;
import dev.stardust.cluster.retry.Retry;
import dev.stardust.cluster.retry.RetryPolicy;
import dev.stardust.cluster.text.Sizes;
import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.cli.context.ByteProgress;
import dev.stardust.ops.cli.context.CliContext;
import dev.stardust.ops.resource.Uploads;
import dev.stardust.ops.resource.Uploads.State;
import dev.stardust.vm.platform.FileMark;
import java.io.IOException;
import java.io.InputStream;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.Optional;
import java.util.UUID;
import java.util.function.Function;

/**
 * Makes a local file available to a node. If the node sees the same file at the same path, it reads it in place;
 * otherwise the file is uploaded. An interrupted upload of a regular file is resumed, also by a later command. Streams
 * and directories are sent again.
 */
public final class Upload {
    private static final int PART_BYTES = 1 << 20;
    private static final byte[] ZEROS = new byte[PART_BYTES];
    private static final RetryPolicy RECONNECT = RetryPolicy.everyMs(500).withinSeconds(60);

    private final ApiClient client;
    private final String file;
    private final String label;

    /** True for input that cannot be resumed. Its upload is deleted if the import fails. */
    private final boolean singleUse;

    private String id;
    private String there;

    private Upload(ApiClient client, String file, String label, boolean passing) {
        this.client = client;
        this.file = file;
        this.label = label;
        this.singleUse = passing;
    }

    /**
     * Makes the file available to the node and calls {@code use}.
     *
     * @param file a file, directory or pipe; a pipe is always uploaded
     * @param image the name of the image to be created from it, or null
     * @param use receives the file's path on the node's host
     */
    public static <A> A to(ApiClient client, Path file, String image, Function<String, A> use) {
        return to(client, file, image, "./", use);
    }

    /** Like the method above, but prefixes the paths of an uploaded directory with {@code before}. */
    public static <A> A to(ApiClient client, Path file, String image, String before, Function<String, A> use) {
        boolean regular = Files.isRegularFile(file);
        Upload upload = new Upload(
                client, file.toString(), image == null ? file.getFileName().toString() : image, !regular);
        try {
            if (!regular && !Files.isDirectory(file)) {
                try (InputStream in = Files.newInputStream(file)) {
                    return upload.used(in, image, use);
                }
            }
            Path real = file.toRealPath();
            String mark = FileMark.of(real);
            State begun = upload.begin(new Uploads.File(
                    file.toAbsolutePath().normalize().getFileName().toString(),
                    real.toString(),
                    mark,
                    image,
                    regular ? dataBytes(real) : 0));
            if (upload.id != null && regular) {
                upload.send(real, mark, begun.offset());
            } else if (upload.id != null) {
                upload.sendDirectory(real, before);
            }
            return upload.used(use);
        } catch (IOException e) {
            upload.discard();
            throw new CliException(CliException.REFUSED, "cannot read " + file + ": " + e.getMessage());
        }
    }

    /**
     * Returns the path at which the node can read this same file. If empty, {@link #to} uploads it or reports the
     * error.
     */
    public static Optional<String> inPlace(ApiClient client, Path file) {
        try {
            Path real = file.toRealPath();
            String name = file.toAbsolutePath().normalize().getFileName().toString();
            State found =
                    client.ask(Uploads.BEGIN, new Uploads.File(name, real.toString(), FileMark.of(real), null, 0));
            if (found.upload() != null && found.offset() == 0) {
                client.ask(Uploads.REMOVE, null, found.upload()); // An upload may never follow.
            }
            return found.upload() == null ? Optional.of(found.path()) : Optional.empty();
        } catch (IOException | CliException e) {
            return Optional.empty();
        }
    }

    /** Uploads a stream and calls {@code use}. */
    public static <A> A to(ApiClient client, InputStream in, String image, Function<String, A> use) {
        Upload upload = new Upload(client, "-", image == null ? "stdin" : image, true);
        try {
            return upload.used(in, image, use);
        } catch (IOException e) {
            upload.discard();
            throw new CliException(CliException.REFUSED, "cannot read standard input: " + e.getMessage());
        }
    }

    private <A> A used(InputStream in, String image, Function<String, A> use) throws IOException {
        begin(new Uploads.File(label, null, UUID.randomUUID().toString(), image, 0));
        end(send(in));
        return used(use);
    }

    /** Calls {@code use}. In errors, replaces the upload's path with the path that the user typed. */
    private <A> A used(Function<String, A> use) {
        try {
            return use.apply(there);
        } catch (CliException e) {
            discard();
            throw id == null ? e : new CliException(e.exitCode(), e.getMessage().replace(there, file));
        }
    }

    private void discard() {
        if (id != null && singleUse) {
            try {
                client.ask(Uploads.REMOVE, null, id);
            } catch (CliException e) {
                // The node removes it after a day.
            }
        }
    }

    private State begin(Uploads.File what) {
        State begun = client.ask(Uploads.BEGIN, what);
        id = begun.upload();
        there = begun.path();
        return begun;
    }

    private static long dataBytes(Path file) throws IOException {
        try (NativeFile in = NativeFile.openRead(file)) {
            long size = in.size();
            long sum = 0;
            for (long at = size == 0 ? 0 : in.nextData(0); at < size; ) {
                long hole = in.nextHole(at);
                sum += hole - at;
                at = hole < size ? in.nextData(hole) : size;
            }
            return sum;
        }
    }

    private void send(Path real, String mark, long begin) throws IOException {
        if (begin > 0) {
            CliContext.current().err().println(label + ": resuming the upload at " + Sizes.format(begin));
        }
        try (FileChannel in = FileChannel.open(real);
                NativeFile holes = NativeFile.openRead(real);
                ByteProgress bar = ByteProgress.of("sending " + label)) {
            long size = in.size();
            HoleFinder finder = new HoleFinder();
            long at = begin < size ? holes.nextData(begin) : size;
            while (at < size) {
                ByteBuffer part = ByteBuffer.allocate((int) Math.min(PART_BYTES, finder.nextHole(holes, at) - at));
                while (part.hasRemaining() && in.read(part, at + part.position()) > 0) {
                    // Read until the buffer is full.
                }
                put(at, part.array(), part.position());
                at += part.capacity();
                bar.to(at, size);
                at = at < size ? holes.nextData(at) : size;
            }
            if (!FileMark.of(real).equals(mark)) {
                client.ask(Uploads.REMOVE, null, id);
                throw new CliException(
                        CliException.CONFLICT,
                        file + " changed during the upload: stop the program that writes to it and try again");
            }
            end(size);
        }
    }

    /** Uploads a directory as a tar archive, preserving owners, modes and extended attributes. */
    private void sendDirectory(Path directory, String before) throws IOException {
        try (LocalTar tar = new LocalTar(
                "-c",
                "--sort=name",
                "--numeric-owner",
                "--xattrs",
                "--xattrs-include=*",
                "--transform=flags=r;s,^\\./," + before + ",",
                "-C",
                directory.toString(),
                ".")) {
            tar.stdin().close();
            long size = send(tar.stdout());
            if (tar.waitFor() != 0) {
                throw new IOException("tar could not read all files");
            }
            end(size);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new IOException("interrupted", e);
        }
    }

    private long send(InputStream in) throws IOException {
        try (ByteProgress bar = ByteProgress.of("sending " + label)) {
            byte[] part = new byte[PART_BYTES];
            long at = 0;
            for (int n = in.readNBytes(part, 0, PART_BYTES); n > 0; n = in.readNBytes(part, 0, PART_BYTES)) {
                put(at, part, n);
                at += n;
                bar.to(at, 0);
            }
            return at;
        }
    }

    /** Skips parts that are all zeros; they become holes in the node's file. */
    private void put(long at, byte[] part, int length) {
        if (!Arrays.equals(part, 0, length, ZEROS, 0, length)) {
            byte[] bytes = length == part.length ? part : Arrays.copyOf(part, length);
            withRetries(() -> client.askWith("offset=" + at, Uploads.PUT, bytes, id));
        }
    }

    private void end(long size) {
        withRetries(() -> client.askWith("size=" + size, Uploads.END, null, id));
    }

    /** Retries a step after connection failures, so that an upload survives a node restart or a short outage. */
    private void withRetries(Runnable step) {
        for (Retry retry = RECONNECT.start(); ; ) {
            try {
                step.run();
                return;
            } catch (CliException e) {
                if (!e.isConnectionFailure() || !pause(retry)) {
                    throw e.isConnectionFailure() && !singleUse
                            ? new CliException(
                                    e.exitCode(), e.getMessage() + "; run the same command again to resume the upload")
                            : e;
                }
            }
        }
    }

    private static boolean pause(Retry retry) {
        try {
            return retry.sleep();
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new CliException(
                    CliException.INTERNAL, "interrupted; run the same command again to resume the upload");
        }
    }
}
