package dev.stardust.vm.machine.selftest;

import dev.stardust.vm.machine.selftest.worker.SelfTestMain;
import dev.stardust.vm.machine.selftest.worker.Transcript;
import dev.stardust.vm.worker.client.HelperProcess;
import dev.stardust.vm.worker.client.WorkerSettings;
import java.io.IOException;
import java.nio.file.DirectoryIteratorException;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.TimeUnit;

/** Runs {@link SelfTestMain} in a worker's sandbox, and measures how long the host keeps it waiting. */
final class SelfTestProcess {
    private static final long POLL_MS = 100;
    private static final Path PROC = Path.of("/proc");

    private SelfTestProcess() {}

    /** @param directory has the files {@code kernel} and {@code initrd} */
    static Attempt run(WorkerSettings settings, Path directory, String parameters, Duration limit)
            throws IOException, InterruptedException {
        Path file = directory.resolve("output");
        Process process = HelperProcess.start(
                settings, directory, file, List.of(SelfTestMain.class.getName(), directory.toString(), parameters));
        boolean exited = false;
        Duration delayed;
        try {
            // Counting polls leaves out the time in which this process was frozen too, and shows that time as a delay.
            long startNs = System.nanoTime();
            Duration stalledBefore = HostStalls.total(PROC);
            for (long ms = 0; ms < limit.toMillis() && !exited; ms += POLL_MS) {
                exited = process.waitFor(POLL_MS, TimeUnit.MILLISECONDS);
            }
            delayed = Duration.ofNanos(System.nanoTime() - startNs)
                    .minus(limit)
                    .plus(runQueueTime(process.pid(), limit))
                    .plus(HostStalls.total(PROC).minus(stalledBefore));
        } finally {
            // The wait is bounded, because a process that hangs in KVM may ignore even SIGKILL.
            process.destroyForcibly().waitFor(1, TimeUnit.SECONDS);
        }
        Transcript output = Transcript.read(file);
        String log = Transcript.read(directory.resolve(Transcript.CONSOLE_FILE)).tail() + output.tail();
        return exited
                ? Attempt.exited(output, process.exitValue(), log)
                : Attempt.timedOut(output, limit, delayed, log);
    }

    /** Returns how long the threads of a process have waited for a CPU: the second field of schedstat. */
    private static Duration runQueueTime(long pid, Duration ifUnknown) {
        long waitedNs = 0;
        try (DirectoryStream<Path> threads = Files.newDirectoryStream(Path.of("/proc/" + pid + "/task"))) {
            for (Path thread : threads) {
                waitedNs += Long.parseLong(
                        Files.readString(thread.resolve("schedstat")).split(" ")[1]);
            }
            return Duration.ofNanos(waitedNs);
        } catch (IOException | DirectoryIteratorException e) {
            return ifUnknown;
        }
    }
}
