package dev.stardust.vm.network;

import dev.stardust.cluster.retry.RetryPolicy;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;

/** Finds and stops helper processes through their pid files, also after the node has restarted. */
public final class PidFile {
    private static final RetryPolicy STOP_WAIT = RetryPolicy.FAST.withinSeconds(5);

    private PidFile() {}

    /** Returns the process named in the pid file if it has that argument, which guards against pid reuse. */
    public static Optional<ProcessHandle> process(Path file, String argument) {
        try {
            long pid = Long.parseLong(Files.readString(file).strip());
            return commandLine(pid).contains(argument) ? ProcessHandle.of(pid) : Optional.empty();
        } catch (IOException | NumberFormatException e) {
            return Optional.empty();
        }
    }

    /** Returns a process's arguments from /proc, or an empty list if it has exited. */
    public static List<String> commandLine(long pid) {
        try {
            byte[] bytes = Files.readAllBytes(Path.of("/proc", Long.toString(pid), "cmdline"));
            return List.of(new String(bytes, StandardCharsets.UTF_8).split("\0"));
        } catch (IOException e) {
            return List.of();
        }
    }

    /** Terminates a process and waits for it to release its resources. Kills it after five seconds. */
    public static void end(ProcessHandle process) {
        process.destroy();
        try {
            STOP_WAIT.awaitInterruptibly(() -> !holdsResources(process));
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
        if (process.isAlive()) {
            process.destroyForcibly();
        }
    }

    /** A daemon stays a zombie until init collects it, which some inits do only every few seconds. */
    private static boolean holdsResources(ProcessHandle process) {
        try {
            String status =
                    Files.readString(Path.of("/proc/" + process.pid() + "/status"), StandardCharsets.ISO_8859_1);
            return process.isAlive() && !(status.contains("\nState:\tZ") && status.contains("\nThreads:\t1\n"));
        } catch (IOException e) {
            return process.isAlive();
        }
    }
}
