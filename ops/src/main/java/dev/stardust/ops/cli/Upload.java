package dev.stardust.ops.cli;

import dev.stardust.chunk.store.NativeFile;
import dev.stardust.ops.resource.FileMark;
import dev.stardust.ops.resource.Uploads;
import dev.stardust.ops.resource.Uploads.State;
import java.io.IOException;
import java.io.InputStream;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.Optional;
import java.util.UUID;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;

/**
 * A file of this machine where a node can import it: the node reads it itself if it finds the very same one by its path, else it is sent. What
 * broke off goes on where it was, within a command and when that is typed again; what has no name here is sent anew.
 */
final class Upload {
    private static final int PART_BYTES = 1 << 20;
    private static final byte[] ZEROS = new byte[PART_BYTES];
    private static final long PATIENCE_S = 60;
    private static final long PAUSE_MS = 500;

    private final ApiClient client;
    private final String file;
    private final String label;

    /** For what is read once, and cannot be sent again: nothing of it is kept if it is not imported. */
    private final boolean passing;

    private String id;
    private String there;

    private Upload(ApiClient client, String file, String label, boolean passing) {
        this.client = client;
        this.file = file;
        this.label = label;
        this.passing = passing;
    }

    /**
     * Has something done by a node that reads a file.
     *
     * @param file a file or a folder; what can be read only once, as a pipe, is sent
     * @param image the name that is to be given to an image of it, or null
     * @param use takes its path on the node's host
     */
    static <A> A to(ApiClient client, Path file, String image, Function<String, A> use) {
        return to(client, file, image, "./", use);
    }

    /** As the other; a folder's files have {@code before} before their names when they are sent. */
    static <A> A to(ApiClient client, Path file, String image, String before, Function<String, A> use) {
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
                upload.sendFolder(real, before);
            }
            return upload.used(use);
        } catch (IOException e) {
            upload.giveUp();
            throw new CliException(CliException.REFUSED, "cannot read " + file + ": " + e.getMessage());
        }
    }

    /** The path by which the node finds that very file, if it does. Else {@link #to} sends it, or tells what is wrong. */
    static Optional<String> inPlace(ApiClient client, Path file) {
        try {
            Path real = file.toRealPath();
            String name = file.toAbsolutePath().normalize().getFileName().toString();
            State found =
                    client.ask(Uploads.BEGIN, new Uploads.File(name, real.toString(), FileMark.of(real), null, 0));
            if (found.upload() != null && found.offset() == 0) {
                client.ask(Uploads.REMOVE, null, found.upload()); // Nothing may ever be sent.
            }
            return found.upload() == null ? Optional.of(found.path()) : Optional.empty();
        } catch (IOException | CliException e) {
            return Optional.empty();
        }
    }

    /** The same for what comes from there. */
    static <A> A to(ApiClient client, InputStream in, String image, Function<String, A> use) {
        Upload upload = new Upload(client, "-", image == null ? "stdin" : image, true);
        try {
            return upload.used(in, image, use);
        } catch (IOException e) {
            upload.giveUp();
            throw new CliException(CliException.REFUSED, "cannot read what comes from stdin: " + e.getMessage());
        }
    }

    private <A> A used(InputStream in, String image, Function<String, A> use) throws IOException {
        begin(new Uploads.File(label, null, UUID.randomUUID().toString(), image, 0));
        end(send(in));
        return used(use);
    }

    /** People know the file that they typed. */
    private <A> A used(Function<String, A> use) {
        try {
            return use.apply(there);
        } catch (CliException e) {
            giveUp();
            throw id == null ? e : new CliException(e.exitCode(), e.getMessage().replace(there, file));
        }
    }

    private void giveUp() {
        if (id != null && passing) {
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
            CliContext.current().err().println(label + ": the upload goes on at " + Units.bytes(begin));
        }
        try (FileChannel in = FileChannel.open(real);
                NativeFile holes = NativeFile.openRead(real);
                ByteProgress bar = ByteProgress.of("sending " + label)) {
            long size = in.size();
            long at = begin < size ? holes.nextData(begin) : size;
            while (at < size) {
                ByteBuffer part = ByteBuffer.allocate((int) Math.min(PART_BYTES, holes.nextHole(at) - at));
                while (part.hasRemaining() && in.read(part, at + part.position()) > 0) {
                    // Until the part is whole.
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
                        file + " changed while it was sent: stop what writes to it and try again");
            }
            end(size);
        }
    }

    /** As a tar, with owners, modes and attributes as they are. */
    private void sendFolder(Path folder, String before) throws IOException {
        try (LocalTar tar = new LocalTar(
                "-c",
                "--sort=name",
                "--numeric-owner",
                "--xattrs",
                "--xattrs-include=*",
                "--transform=flags=r;s,^\\./," + before + ",",
                "-C",
                folder.toString(),
                ".")) {
            tar.stdin().close();
            long size = send(tar.stdout());
            if (tar.waitFor() != 0) {
                throw new IOException("tar could not read all of it");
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

    /** Zeros are left out: the node's file has holes there. */
    private void put(long at, byte[] part, int length) {
        if (!Arrays.equals(part, 0, length, ZEROS, 0, length)) {
            byte[] bytes = length == part.length ? part : Arrays.copyOf(part, length);
            patiently(() -> client.askWith("offset=" + at, Uploads.PUT, bytes, id));
        }
    }

    private void end(long size) {
        patiently(() -> client.askWith("size=" + size, Uploads.END, null, id));
    }

    /** While nobody answers it is tried again: a node may be started anew, a connection be gone for a while. */
    private void patiently(Runnable step) {
        long since = System.nanoTime();
        while (true) {
            try {
                step.run();
                return;
            } catch (CliException e) {
                if (!e.isOfConnection() || System.nanoTime() - since > TimeUnit.SECONDS.toNanos(PATIENCE_S)) {
                    throw e.isOfConnection() && !passing
                            ? new CliException(
                                    e.exitCode(), e.getMessage() + "; the same command goes on where this one was")
                            : e;
                }
                pause();
            }
        }
    }

    private static void pause() {
        try {
            Thread.sleep(PAUSE_MS);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new CliException(CliException.INTERNAL, "interrupted; the same command goes on where this one was");
        }
    }
}
