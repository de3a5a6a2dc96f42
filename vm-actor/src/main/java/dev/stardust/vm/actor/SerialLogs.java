package dev.stardust.vm.actor;

import dev.stardust.hypervisor.platform.SerialLogTimes;
import dev.stardust.vm.start.VmDirectories;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.OptionalLong;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.Executor;

/** Reads the serial logs of this host's VMs: the files to which workers append each guest's serial output. */
public final class SerialLogs {

    /** Small enough for one cluster message (an Artery frame). */
    private static final int MAX_PART_BYTES = 64 << 10;

    private final VmDirectories directories;
    private final Executor blocking;

    /**
     * Creates a reader for the VMs under {@code vmsDir}.
     *
     * @param blocking executor for file I/O
     */
    public SerialLogs(Path vmsDir, Executor blocking) {
        this.directories = new VmDirectories(vmsDir);
        this.blocking = blocking;
    }

    /** Reads up to 64 KiB from {@code offset}. An offset past the end, as after a rotation, reads from the start. */
    public CompletionStage<LogPart> read(String vm, long offset) {
        return CompletableFuture.supplyAsync(() -> part(file(vm), offset), blocking);
    }

    /**
     * An empty part whose {@link LogPart#next} is the offset of the first output since that time.
     *
     * <p>Internal: not part of the supported API.
     */
    public CompletionStage<LogPart> seek(String vm, long sinceMs) {
        return CompletableFuture.supplyAsync(
                () -> {
                    Path log = file(vm);
                    try {
                        OptionalLong offset =
                                new SerialLogTimes(log).offsetSince(sinceMs, Files.exists(log) ? Files.size(log) : 0);
                        return offset.isPresent()
                                ? new LogPart(new byte[0], offset.getAsLong(), false, "")
                                : LogPart.failed("the log of VM " + vm
                                        + " has no timestamps, because an older version wrote it. Omit --since, or run 'stardust restart "
                                        + vm + "'");
                    } catch (IOException e) {
                        return LogPart.failed("cannot read the log timestamps of VM " + vm + ": " + e.getMessage());
                    }
                },
                blocking);
    }

    /** Returns the path of a VM's serial log. */
    public Path file(String vm) {
        return directories.serialLog(vm);
    }

    private static LogPart part(Path file, long offset) {
        if (!Files.exists(file)) {
            return new LogPart(new byte[0], 0, false, "");
        }
        try (FileChannel in = FileChannel.open(file, StandardOpenOption.READ)) {
            long size = in.size();
            long from = offset > size ? 0 : offset;
            ByteBuffer bytes = ByteBuffer.allocate((int) Math.min(MAX_PART_BYTES, size - from));
            while (bytes.hasRemaining() && in.read(bytes, from + bytes.position()) > 0) {
                // Read on until the part is full or the file ends.
            }
            byte[] data = java.util.Arrays.copyOf(bytes.array(), bytes.position());
            return new LogPart(data, from + data.length, from + data.length < size, "");
        } catch (IOException e) {
            throw new UncheckedIOException("cannot read " + file + ": " + e.getMessage(), e);
        }
    }
}
