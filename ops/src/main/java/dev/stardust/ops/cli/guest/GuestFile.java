package dev.stardust.ops.cli.guest;

import dev.stardust.cluster.file.AtomicWrite;
import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.cli.context.ByteProgress;
import dev.stardust.ops.resource.Guests;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.Arrays;
import java.util.UUID;

/** Copies one file to or from a VM through the node's API. It also works with older guest agents. */
public final class GuestFile {
    private static final int PART_BYTES = 64 << 10;
    private static final int PERMISSIONS = 0777;

    private final ApiClient client;
    private final String vm;
    private final String path;
    private final String id = UUID.randomUUID().toString();

    public GuestFile(ApiClient client, String vm, String path) {
        this.client = client;
        this.vm = vm;
        this.path = path;
    }

    /** Copies a local file into the guest. */
    void upload(Path file) throws IOException {
        if (!Files.isRegularFile(file)) {
            throw new CliException(CliException.USAGE, file + " is not a regular file");
        }
        long size = Files.size(file);
        Guests.Copy order = new Guests.Copy(
                id,
                true,
                path,
                file.toRealPath() + " " + Files.getAttribute(file, "unix:ino"),
                size,
                (int) Files.getAttribute(file, "unix:mode") & PERMISSIONS,
                Files.getLastModifiedTime(file).toMillis());
        long begin = client.ask(Guests.COPY, order, vm).offset();
        try (FileChannel in = FileChannel.open(file, StandardOpenOption.READ);
                ByteProgress bar = ByteProgress.of(file.getFileName().toString())) {
            ByteBuffer part = ByteBuffer.allocate(PART_BYTES);
            for (long at = begin; at < size; at += part.position()) {
                part.clear().limit((int) Math.min(PART_BYTES, size - at));
                while (part.hasRemaining() && in.read(part, at + part.position()) > 0) {
                    // Read until the buffer is full.
                }
                if (part.hasRemaining()) {
                    throw new CliException(CliException.CONFLICT, file + " was truncated during the copy: try again");
                }
                put(at, Arrays.copyOf(part.array(), part.position()));
                bar.to(at + part.position(), size);
            }
        }
        awaitGuest();
        step("leave", 0, null);
    }

    /** Skips parts that are all zeros; they become holes in the guest's file. */
    private void put(long offset, byte[] bytes) {
        for (byte b : bytes) {
            if (b != 0) {
                step("put", offset, bytes);
                return;
            }
        }
    }

    /** Copies the guest's file to a local file. */
    void download(Path file) throws IOException {
        Path parent = file.toAbsolutePath().getParent();
        if (!Files.isDirectory(parent)) {
            throw new CliException(CliException.NOT_FOUND, "the directory " + parent + " does not exist");
        }
        Guests.Part known = fetched();
        long size = known.size();
        AtomicWrite.to(file).viaSuffix("." + id + ".part").cleanUpOnExit().create(beside -> {
            try (FileChannel out = FileChannel.open(beside, StandardOpenOption.CREATE_NEW, StandardOpenOption.WRITE);
                    ByteProgress bar = ByteProgress.of(file.getFileName().toString())) {
                parts(size, (offset, data) -> {
                    ByteBuffer bytes = ByteBuffer.wrap(data);
                    while (bytes.hasRemaining()) {
                        out.write(bytes, offset + bytes.position());
                    }
                    bar.to(offset + data.length, size);
                });
                if (out.size() < size) {
                    out.write(ByteBuffer.wrap(new byte[1]), size - 1);
                }
                out.force(true);
            }
            Files.setAttribute(beside, "unix:mode", known.mode() & PERMISSIONS);
        });
        step("leave", 0, null);
    }

    /** Writes the file's content to {@code out}. */
    public void write(OutputStream out) throws IOException {
        long size = fetched().size();
        long[] at = {0};
        parts(size, (offset, data) -> {
            zeros(out, offset - at[0]);
            out.write(data);
            at[0] = offset + data.length;
        });
        zeros(out, size - at[0]);
        out.flush();
        step("leave", 0, null);
    }

    private static void zeros(OutputStream out, long count) throws IOException {
        byte[] zeros = new byte[PART_BYTES];
        for (long left = count; left > 0; left -= PART_BYTES) {
            out.write(zeros, 0, (int) Math.min(left, PART_BYTES));
        }
    }

    private Guests.Part fetched() {
        client.ask(Guests.COPY, new Guests.Copy(id, false, path, null, 0, 0, 0), vm);
        return awaitGuest();
    }

    /** Waits until the transfer between the VM's host and the guest is complete. */
    private Guests.Part awaitGuest() {
        Guests.Part state = step("finish", 0, null);
        while (!state.done()) {
            state = step("finish", 0, null);
        }
        return state;
    }

    /** Receives one part of a file. */
    private interface Part {
        void at(long offset, byte[] data) throws IOException;
    }

    private void parts(long size, Part part) throws IOException {
        for (long at = 0; at < size; ) {
            Guests.Part answer = step("get", at, null);
            long offset = answer.offset();
            byte[] data = answer.data();
            if (offset < at || offset > size - data.length || (data.length == 0 && offset != size)) {
                throw new CliException(
                        CliException.INTERNAL,
                        "the node sent an invalid part of the file, at offset " + offset + " of " + size + " bytes");
            }
            if (data.length > 0) {
                part.at(offset, data);
            }
            at = offset + data.length;
        }
    }

    private Guests.Part step(String step, long offset, byte[] data) {
        return client.ask(Guests.STEP, new Guests.Step(step, offset, data), vm, id);
    }
}
