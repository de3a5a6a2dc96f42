package dev.stardust.ops.cli.demo;

import dev.stardust.ops.setup.local.Processes;
import java.io.IOException;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;

/**
 * Reads Stardust's processes and threads from {@code /proc}, as evidence that does not depend on the cluster's own
 * records.
 */
public final class ProcessTable {
    private static final Path PROC = Path.of("/proc");

    private ProcessTable() {}

    /**
     * A process of ours.
     *
     * @param pid process id
     * @param arguments its command line
     */
    public record Found(int pid, List<String> arguments) {
        /** The argument after {@code flag}, or null. */
        public String option(String flag) {
            int at = arguments.indexOf(flag);
            return at >= 0 && at + 1 < arguments.size() ? arguments.get(at + 1) : null;
        }
    }

    /** Processes whose command line has the main class and an argument that is {@code directory} or lies below it. */
    public static List<Found> of(String mainClass, Path directory) {
        return Processes.find(mainClass, directory).entrySet().stream()
                .map(process -> new Found(process.getKey(), process.getValue()))
                .collect(Collectors.toList());
    }

    /**
     * Returns the ids of the processes whose name starts with {@code program} and whose working directory is {@code directory}.
     */
    public static List<Integer> inDirectory(String program, Path directory) {
        List<Integer> found = new ArrayList<>();
        for (int pid : Processes.pids()) {
            if (isInDirectory(pid, program, directory)) {
                found.add(pid);
            }
        }
        return found;
    }

    private static boolean isInDirectory(int pid, String program, Path directory) {
        Path process = PROC.resolve(Integer.toString(pid));
        try {
            return Files.readString(process.resolve("comm")).startsWith(program)
                    && Files.readSymbolicLink(process.resolve("cwd")).equals(directory);
        } catch (IOException e) {
            // The process has just exited, or belongs to another user.
            return false;
        }
    }

    /** A process's threads by their ids, with their names; empty when it is gone. */
    static Map<Integer, String> threads(int pid) {
        Map<Integer, String> names = new HashMap<>();
        try (DirectoryStream<Path> tasks = Files.newDirectoryStream(PROC.resolve(pid + "/task"))) {
            for (Path task : tasks) {
                names.put(
                        Integer.valueOf(task.getFileName().toString()),
                        Files.readString(task.resolve("comm")).strip());
            }
        } catch (IOException e) {
            // The process or one of its threads has just exited.
            return names;
        }
        return names;
    }

    /** CPU time a process used so far, user and system, in milliseconds; 0 when it is gone. */
    public static long cpuMs(int pid) {
        try {
            String stat = Files.readString(PROC.resolve(pid + "/stat"));
            String[] fields = stat.substring(stat.lastIndexOf(')') + 2).split(" ");
            return (Long.parseLong(fields[11]) + Long.parseLong(fields[12])) * 10;
        } catch (IOException e) {
            return 0;
        }
    }
}
