package dev.stardust.vm.host.service;

import dev.stardust.hypervisor.platform.SerialLogTimes;
import dev.stardust.vm.host.LogOutput;
import dev.stardust.vm.machine.VmDirectories;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.time.Instant;
import java.time.ZoneOffset;
import java.time.format.DateTimeFormatter;
import java.util.Locale;
import java.util.Map;
import java.util.NavigableMap;
import java.util.OptionalLong;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.Executor;

/** Reads the serial logs of this host's VMs: the files to which workers append each guest's serial output. */
public final class SerialLogs {

    /** Small enough for one cluster message (an Artery frame). */
    private static final int MAX_PART_BYTES = 64 << 10;

    private static final DateTimeFormatter TIME = DateTimeFormatter.ofPattern(
                    "uuuu-MM-dd'T'HH:mm:ss.SSS'Z '", Locale.ROOT)
            .withZone(ZoneOffset.UTC);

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
    public CompletionStage<LogOutput> read(String vm, long offset) {
        return CompletableFuture.supplyAsync(() -> part(file(vm), offset), blocking);
    }

    /** Like {@link #read}, with the time before each line. */
    public CompletionStage<LogOutput> readTimed(String vm, long offset) {
        return CompletableFuture.supplyAsync(() -> timed(file(vm), offset), blocking);
    }

    private static LogOutput timed(Path file, long offset) {
        // The byte before the part shows whether it starts a line.
        LogOutput raw = part(file, Math.max(0, offset - 1));
        long from = raw.next() - raw.data().length;
        int first = from == offset - 1 ? 1 : 0;
        NavigableMap<Long, Long> times;
        try {
            times = new SerialLogTimes(file).byOffset();
        } catch (IOException e) {
            return LogOutput.failed("cannot read the log's timestamps: " + e.getMessage());
        }
        ByteArrayOutputStream out = new ByteArrayOutputStream();
        int at = Math.min(first, raw.data().length);
        for (; at < raw.data().length && out.size() < MAX_PART_BYTES; at++) {
            if (at == 0 || raw.data()[at - 1] == '\n') {
                Map.Entry<Long, Long> time = times.floorEntry(from + at);
                out.writeBytes(TIME.format(Instant.ofEpochMilli(time == null ? 0 : time.getValue()))
                        .getBytes(StandardCharsets.US_ASCII));
            }
            out.write(raw.data()[at]);
        }
        return new LogOutput(out.toByteArray(), from + at, raw.more() || at < raw.data().length, "");
    }

    /** An empty part whose {@link LogOutput#next} is the offset of the first output since that time. */
    public CompletionStage<LogOutput> seek(String vm, long sinceMs) {
        return CompletableFuture.supplyAsync(
                () -> {
                    Path log = file(vm);
                    try {
                        OptionalLong offset =
                                new SerialLogTimes(log).offsetSince(sinceMs, Files.exists(log) ? Files.size(log) : 0);
                        return offset.isPresent()
                                ? new LogOutput(new byte[0], offset.getAsLong(), false, "")
                                : LogOutput.failed("the log of VM " + vm
                                        + " has no timestamps, because an older version wrote it. Omit --since, or run 'stardust restart "
                                        + vm + "'");
                    } catch (IOException e) {
                        return LogOutput.failed("cannot read the log timestamps of VM " + vm + ": " + e.getMessage());
                    }
                },
                blocking);
    }

    /** Returns the path of a VM's serial log. */
    public Path file(String vm) {
        return directories.serialLog(vm);
    }

    private static LogOutput part(Path file, long offset) {
        if (!Files.exists(file)) {
            return new LogOutput(new byte[0], 0, false, "");
        }
        try (FileChannel in = FileChannel.open(file, StandardOpenOption.READ)) {
            long size = in.size();
            long from = offset > size ? 0 : offset;
            ByteBuffer bytes = ByteBuffer.allocate((int) Math.min(MAX_PART_BYTES, size - from));
            while (bytes.hasRemaining() && in.read(bytes, from + bytes.position()) > 0) {
                // Read on until the part is full or the file ends.
            }
            byte[] data = java.util.Arrays.copyOf(bytes.array(), bytes.position());
            return new LogOutput(data, from + data.length, from + data.length < size, "");
        } catch (IOException e) {
            throw new UncheckedIOException("cannot read " + file + ": " + e.getMessage(), e);
        }
    }
}
