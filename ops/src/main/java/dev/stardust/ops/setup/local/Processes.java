package dev.stardust.ops.setup.local;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;

/** Finds processes in {@code /proc} by their command line, and kills them. */
public final class Processes {
    private static final Path PROC = Path.of("/proc");
    private static final int KILL_TIMEOUT_S = 10;

    private Processes() {}

    /** Returns, by process id, the command lines that contain the main class and a path in {@code directory}. */
    public static Map<Integer, List<String>> find(String mainClass, Path directory) {
        Map<Integer, List<String>> found = new LinkedHashMap<>();
        for (int pid : pids()) {
            List<String> arguments = arguments(pid);
            if (arguments.contains(mainClass)
                    && arguments.stream()
                            .anyMatch(a -> a.startsWith("/") && Path.of(a).startsWith(directory))) {
                found.put(pid, arguments);
            }
        }
        return found;
    }

    /** Sends SIGKILL to the processes that {@link #find} returns, and waits until they have exited. */
    public static void kill(String mainClass, Path directory) {
        find(mainClass, directory).keySet().forEach(pid -> ProcessHandle.of(pid).ifPresent(Processes::kill));
    }

    private static void kill(ProcessHandle process) {
        process.destroyForcibly();
        try {
            process.onExit().get(KILL_TIMEOUT_S, TimeUnit.SECONDS);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        } catch (ExecutionException | TimeoutException e) {
            throw new IllegalStateException("process " + process.pid() + " did not exit after SIGKILL", e);
        }
    }

    /** Returns the ids of all processes. */
    public static List<Integer> pids() {
        List<Integer> pids = new ArrayList<>();
        try (DirectoryStream<Path> entries = Files.newDirectoryStream(PROC, "[0-9]*")) {
            for (Path entry : entries) {
                pids.add(Integer.parseInt(entry.getFileName().toString()));
            }
        } catch (IOException e) {
            throw new IllegalStateException("cannot read /proc: " + e.getMessage(), e);
        }
        return pids;
    }

    private static List<String> arguments(int pid) {
        try {
            byte[] raw = Files.readAllBytes(PROC.resolve(pid + "/cmdline"));
            return List.of(new String(raw, StandardCharsets.UTF_8).split("\0"));
        } catch (IOException e) {
            return List.of();
        }
    }
}
