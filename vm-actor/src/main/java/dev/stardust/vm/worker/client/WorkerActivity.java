package dev.stardust.vm.worker.client;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.stream.Stream;

/**
 * Counts the MiB that a worker and its children read, write or allocate, also for the worker's other VMs. The kernel
 * measures them, so a worker of any version is covered. It stays 0 on a host without {@code /proc}. Not thread-safe.
 */
final class WorkerActivity {
    private static final int PAGE_BYTES = 4096;
    private static final Path PROC = Path.of("/proc");

    private final long pid;
    private long lastBytes = -1;
    private long lastWrittenBytes;
    private long mib;

    WorkerActivity(long pid) {
        this.pid = pid;
    }

    /** Less than a MiB since the last call is not counted, because an idle worker also sends messages. Blocks. */
    long measure() {
        List<Path> processes = ProcessHandle.of(pid).stream()
                .flatMap(worker -> Stream.concat(Stream.of(worker), worker.descendants()))
                .map(process -> PROC.resolve(Long.toString(process.pid())))
                .toList();
        long bytes = processes.stream().mapToLong(WorkerActivity::bytesOf).sum();
        long writtenBytes = sum(PROC.resolve("vmstat"), "nr_written") * PAGE_BYTES;
        if (lastBytes >= 0) {
            mib += Math.abs(bytes - lastBytes) >> 20;
            // A sync changes no counter of its process.
            mib += processes.stream().anyMatch(WorkerActivity::waitsForDisk)
                    ? (writtenBytes - lastWrittenBytes) >> 20
                    : 0;
        }
        lastBytes = bytes;
        lastWrittenBytes = writtenBytes;
        return mib;
    }

    private static long bytesOf(Path process) {
        return sum(process.resolve("io"), "rchar:|wchar:|read_bytes:|write_bytes:")
                + (sum(process.resolve("status"), "VmRSS:") << 10);
    }

    private static boolean waitsForDisk(Path process) {
        try (Stream<Path> threads = Files.list(process.resolve("task"))) {
            return threads.anyMatch(thread -> read(thread.resolve("status")).contains("State:\tD"));
        } catch (IOException | UncheckedIOException exited) {
            return false;
        }
    }

    private static long sum(Path file, String names) {
        return read(file)
                .lines()
                .map(line -> line.split("\\s+"))
                .filter(fields -> fields.length > 1 && fields[0].matches(names))
                .mapToLong(fields -> Long.parseLong(fields[1]))
                .sum();
    }

    private static String read(Path file) {
        try {
            return Files.readString(file, StandardCharsets.ISO_8859_1);
        } catch (IOException exited) {
            return "";
        }
    }
}
