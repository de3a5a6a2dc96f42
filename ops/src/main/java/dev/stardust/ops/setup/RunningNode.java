package dev.stardust.ops.setup;

import dev.stardust.chunk.store.file.ProcessUser;
import dev.stardust.ops.setup.config.Settings;
import dev.stardust.ops.setup.local.LocalNode;
import dev.stardust.ops.setup.local.Processes;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.Iterator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;

/**
 * The process of a node, found by its command line. There is no pid file, so a crash or a reboot leaves nothing stale,
 * and the node is found no matter how it was started.
 *
 * @param options the node's arguments, named as in {@code node.yaml}
 */
record RunningNode(ProcessHandle process, Map<String, String> options, Map<String, String> environment) {
    /** Finds the node of a data directory. Only root finds the nodes of other users. */
    static Optional<RunningNode> find(Path data) {
        return Processes.pids().stream()
                .flatMap(pid -> read(pid, data).stream())
                .findFirst();
    }

    private static Optional<RunningNode> read(int pid, Path data) {
        Path proc = Path.of("/proc", Integer.toString(pid));
        // Taken first: a handle knows its start time, and never signals a later process with the same pid.
        Optional<ProcessHandle> process = ProcessHandle.of(pid);
        try {
            Map<String, String> options = options(proc);
            // A node in a container may use the same path for another directory.
            if (!options.containsKey("data")
                    || !Files.isSameFile(Path.of(proc + "/root", options.get("data")), data)
                    || !isTrusted(proc, data)) {
                return Optional.empty();
            }
            Map<String, String> environment = new HashMap<>();
            for (String variable : strings(proc.resolve("environ"))) {
                String[] parts = variable.split("=", 2);
                if (parts.length == 2) {
                    environment.put(parts[0], parts[1]);
                }
            }
            Path directory = Files.readSymbolicLink(proc.resolve("cwd"));
            environment.computeIfPresent(
                    Settings.variable("token-file"),
                    (name, file) -> directory.resolve(file).toString());
            return process.map(handle -> new RunningNode(handle, options, environment));
        } catch (IOException e) {
            return Optional.empty(); // The process has exited, or belongs to another user.
        }
    }

    /** Any user can imitate a node's arguments. Checks the real user id, which a setuid program does not change. */
    static boolean isTrusted(Path proc, Path data) throws IOException {
        String owner = Integer.toUnsignedString((Integer) Files.getAttribute(data, "unix:uid"));
        // Only a line feed separates lines: the process's name may contain a carriage return.
        String status = Files.readString(proc.resolve("status"), StandardCharsets.ISO_8859_1);
        return status.contains("\nUid:\t0\t")
                || status.contains("\nUid:\t" + owner + "\t")
                || status.contains("\nUid:\t" + ProcessUser.id() + "\t");
    }

    /** Returns the settings from the node's flags and variables, named as in {@code node.yaml}. */
    Map<String, String> settings() {
        Map<String, String> settings = new TreeMap<>();
        for (String field : Settings.fields()) {
            String value = options.getOrDefault(field, environment.get(Settings.variable(field)));
            if (value != null) {
                settings.put(field, value);
            }
        }
        return settings;
    }

    private static Map<String, String> options(Path proc) throws IOException {
        Iterator<String> arguments = strings(proc.resolve("cmdline")).stream()
                .dropWhile(argument -> !argument.equals(LocalNode.NODE_MAIN))
                .skip(1)
                .iterator();
        Map<String, String> options = new LinkedHashMap<>();
        while (arguments.hasNext()) {
            String name = arguments.next().replaceFirst("^--", "");
            String value = name.equals("insecure") || !arguments.hasNext() ? "true" : arguments.next();
            boolean isPath = name.equals("data") || name.equals("token-file");
            options.put(
                    name,
                    isPath
                            ? Files.readSymbolicLink(proc.resolve("cwd"))
                                    .resolve(value)
                                    .toString()
                            : value);
        }
        return options;
    }

    private static List<String> strings(Path file) throws IOException {
        return List.of(new String(Files.readAllBytes(file), StandardCharsets.UTF_8).split("\0"));
    }

    /** Whether the process has released its files. In a container without an init process it stays a zombie forever. */
    boolean hasExited() {
        try {
            List<String> status = Files.readAllLines(Path.of("/proc/" + process.pid() + "/status"));
            return !process.isAlive() || status.containsAll(List.of("State:\tZ (zombie)", "Threads:\t1"));
        } catch (IOException e) {
            return true;
        }
    }
}
