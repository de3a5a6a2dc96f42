package dev.stardust.vm.worker.export;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Collection;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;

/** The time that threads have run, and have waited for a CPU, as Linux counts it. */
record ProcessorTime(long busyMs, long waitingMs) {
    /** The position of utime in {@code /proc/PID/stat}, counted from the state. It is followed by stime. */
    private static final int USER_TICKS = 11;

    private static final int MS_PER_TICK = 10;

    static ProcessorTime ofProcess(long pid) {
        Path process = Path.of("/proc", Long.toString(pid));
        try (Stream<Path> threads = Files.list(process.resolve("task"))) {
            return new ProcessorTime(
                    busyMs(process), threads.mapToLong(ProcessorTime::waitingMs).sum());
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    static ProcessorTime ofOwnThreads(Collection<? extends Number> ids) {
        List<Path> threads = ids.stream()
                .map(id -> Path.of("/proc/self/task", id.toString()))
                .toList();
        return new ProcessorTime(
                threads.stream().mapToLong(ProcessorTime::busyMs).sum(),
                threads.stream().mapToLong(ProcessorTime::waitingMs).sum());
    }

    private static long busyMs(Path task) {
        try {
            String stat = Files.readString(task.resolve("stat"), StandardCharsets.ISO_8859_1);
            String[] fields = stat.substring(stat.lastIndexOf(')') + 2).split(" ", -1);
            return (Long.parseLong(fields[USER_TICKS]) + Long.parseLong(fields[USER_TICKS + 1])) * MS_PER_TICK;
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    private static long waitingMs(Path thread) {
        try {
            String[] nanoseconds = Files.readString(thread.resolve("schedstat")).split(" ", -1);
            return TimeUnit.NANOSECONDS.toMillis(Long.parseLong(nanoseconds[1]));
        } catch (IOException e) {
            return 0; // The thread has exited, or the kernel lacks CONFIG_SCHED_INFO.
        }
    }
}
