package dev.stardust.vm.machine.container;

import java.io.BufferedReader;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * A subtree of cgroup v2 that systemd delegates to this process. Outside such a subtree, systemd disables the controllers
 * that no unit asks for, which removes the limits of running containers. Thread-safe.
 *
 * <p>systemd removes a scope that has no processes. A holder process therefore stays in it until this process exits.
 */
final class DelegatedScope {
    private static final List<String> CONTROLLERS = List.of("cpu", "memory", "pids");
    private static final String UNIFIED_LINE = "0::/";
    private static final long START_TIMEOUT_S = 60;

    private final List<String> systemdRun;
    private Process holder;
    private Path directory;

    /** @param systemdRun the command that starts systemd-run */
    DelegatedScope(List<String> systemdRun) {
        this.systemdRun = systemdRun;
    }

    /** Returns whether systemd is the init of this process's PID namespace. */
    static boolean isAvailable() throws IOException {
        Path init = Path.of("/proc/1/cgroup");
        return Files.isDirectory(Path.of("/run/systemd/system"))
                && Files.isReadable(init)
                && Files.readString(init).contains("/init.scope\n");
    }

    /** Returns the scope's cgroup, if the scope has been created. */
    synchronized Optional<Path> directory() {
        return Optional.ofNullable(directory);
    }

    /** Returns the scope's cgroup. Creates a scope at the first call, and after the previous one was stopped. */
    synchronized Path open(Path mount) throws IOException {
        if (holder == null || !holder.isAlive()) {
            String unit = "stardust-containers-"
                    + Long.toHexString(ThreadLocalRandom.current().nextLong()) + ".scope";
            Process started = null;
            try {
                started = new ProcessBuilder(command(unit))
                        .redirectErrorStream(true)
                        .start();
                directory = enableControllers(mount.resolve(awaitCgroup(started, unit)), started.pid());
                holder = started;
            } catch (IOException e) {
                if (started != null) {
                    started.destroyForcibly();
                }
                throw new IOException(
                        "cannot create the systemd scope for containers: " + e.getMessage()
                                + ". Check that 'systemd-run --scope true' works on this host",
                        e);
            }
        }
        return directory;
    }

    private List<String> command(String unit) {
        List<String> command = new ArrayList<>(systemdRun);
        command.addAll(List.of(
                "--scope",
                "--quiet",
                "--collect",
                "--unit=" + unit,
                "--description=Stardust containers",
                "--property=Delegate=" + String.join(" ", CONTROLLERS),
                "--property=TasksMax=infinity",
                // At a shutdown, the node must exit first. It would otherwise record that its containers have exited.
                "--property=DefaultDependencies=no",
                // The holder prints its cgroup, and then reads a pipe that this process never writes to.
                "cat",
                "/proc/self/cgroup",
                "-"));
        return command;
    }

    /** Returns the holder's cgroup, relative to the root. */
    private static String awaitCgroup(Process holder, String unit) throws IOException {
        CompletableFuture<Boolean> late =
                new CompletableFuture<Boolean>().completeOnTimeout(true, START_TIMEOUT_S, TimeUnit.SECONDS);
        var unused = late.thenApply(expired -> expired && holder.toHandle().destroyForcibly());
        List<String> errors = new ArrayList<>();
        try (BufferedReader output = holder.inputReader(StandardCharsets.UTF_8)) {
            for (String line; (line = output.readLine()) != null; ) {
                if (line.startsWith(UNIFIED_LINE) && line.endsWith("/" + unit)) {
                    return line.substring(UNIFIED_LINE.length());
                }
                errors.add(line);
            }
        } finally {
            late.complete(false);
        }
        throw new IOException(
                late.join() ? "it was not ready within " + START_TIMEOUT_S + " s" : String.join("; ", errors));
    }

    private static Path enableControllers(Path scope, long holderPid) throws IOException {
        // A cgroup that has processes cannot pass controllers on.
        Path leaf = Files.createDirectory(scope.resolve("holder"));
        Files.writeString(leaf.resolve("cgroup.procs"), Long.toString(holderPid));
        Files.writeString(
                scope.resolve("cgroup.subtree_control"),
                Stream.of(Files.readString(scope.resolve("cgroup.controllers")).split("\\s+"))
                        .filter(CONTROLLERS::contains)
                        .map("+"::concat)
                        .collect(Collectors.joining(" ")));
        return scope;
    }
}
