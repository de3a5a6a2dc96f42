package dev.stardust.hypervisor.machine;

import dev.stardust.hypervisor.kvm.CpuTemplate;
import dev.stardust.hypervisor.kvm.KvmSystem;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;

/**
 * Probes this host's KVM support in a separate process. If KVM hangs or crashes that process, the node survives and
 * treats KVM as unusable.
 */
public final class KvmProof {
    private static final int LIMIT_S = 20;
    private static final int KILL_WAIT_S = 1;
    private static final String TIMED_OUT = "timed-out";
    private static final int PARTS = 3;

    private KvmProof() {}

    /**
     * Runs the probe process. Blocks for about a second. A probe is killed after 20 seconds, and one that timed out is
     * repeated once.
     *
     * @param directory an existing directory for temporary files
     * @param javaOptions the options for the probe's JVM, without the class path
     * @param classPath a class path with this class and its dependencies
     */
    public static KvmSupport run(Path directory, List<String> javaOptions, String classPath) {
        if (!KvmSystem.mayBeOpened()) {
            return KvmSupport.find(directory); // This only reports why KVM cannot be opened, and runs no guest.
        }
        List<String> command = new ArrayList<>();
        command.add(Path.of(System.getProperty("java.home"), "bin", "java").toString());
        command.addAll(javaOptions);
        command.addAll(List.of("-cp", classPath, KvmProof.class.getName(), directory.toString()));
        return runPatiently(command, directory, LIMIT_S);
    }

    /** A node is busiest while it starts, and the result lasts until it restarts. */
    static KvmSupport runPatiently(List<String> command, Path directory, int limitS) {
        KvmSupport first = runProbe(command, directory, limitS);
        if (!first.timedOut()) {
            return first;
        }
        KvmSupport second = runProbe(command, directory, limitS);
        return second.usable() || !first.usable() ? second : first;
    }

    /** Runs a command that prints in the format of {@link #main}, with a timeout, and parses its result. */
    static KvmSupport runProbe(List<String> command, Path directory, int limitS) {
        Process process = null;
        try {
            process = new ProcessBuilder(command)
                    .redirectError(ProcessBuilder.Redirect.DISCARD)
                    .start();
            if (!process.waitFor(limitS, TimeUnit.SECONDS)) {
                return new KvmSupport(false, false, "the KVM probe timed out after " + limitS + " s", List.of(), true);
            }
            String said = new String(process.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
            List<String> lines = said.strip().lines().toList();
            String[] parts =
                    lines.isEmpty() ? new String[0] : lines.get(0).strip().split(" ", PARTS);
            if (process.exitValue() != 0 || parts.length < 2) {
                return KvmSupport.none(
                        "the KVM probe exited with code " + process.exitValue() + " before it reported a result");
            }
            return new KvmSupport(
                    Boolean.parseBoolean(parts[0]),
                    Boolean.parseBoolean(parts[1]),
                    parts.length < PARTS ? "" : parts[2],
                    lines.stream()
                            .skip(1)
                            .flatMap(level -> CpuTemplate.labelled(level).stream())
                            .toList(),
                    lines.contains(TIMED_OUT));
        } catch (IOException e) {
            return KvmSupport.none("cannot run the KVM probe: " + e.getMessage());
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            return KvmSupport.none("interrupted while waiting for the KVM probe");
        } finally {
            if (process != null) {
                cleanUp(process, directory);
            }
        }
    }

    /** A probe that timed out or crashed has not removed its files. */
    private static void cleanUp(Process process, Path directory) {
        // The wait is bounded, because a process that hangs in KVM may ignore even SIGKILL.
        process.destroyForcibly()
                .onExit()
                .completeOnTimeout(process, KILL_WAIT_S, TimeUnit.SECONDS)
                .join();
        try {
            KvmSupport.removeFiles(directory);
        } catch (IOException e) {
            // The result is valid anyway, and the next probe replaces the files.
        }
    }

    /**
     * Prints {@code USABLE LINUX WHY}, then one line for each CPU level that the host lacks, then {@code timed-out} if the probe timed out.
     *
     * @param args a directory for temporary files; if omitted, a temporary directory is created
     */
    public static void main(String[] args) throws IOException {
        Path directory = args.length > 0 ? Path.of(args[0]) : Files.createTempDirectory("stardust-kvm-");
        KvmSupport found = KvmSupport.find(directory);
        if (args.length == 0) {
            Files.delete(directory);
        }
        System.out.println(found.usable() + " " + found.linux() + " "
                + String.valueOf(found.why()).replaceAll("\\s+", " "));
        found.lacks().forEach(level -> System.out.println(level.label()));
        if (found.timedOut()) {
            System.out.println(TIMED_OUT);
        }
        System.out.flush();
        // Halt, so that a thread that is stuck in KVM cannot delay the result.
        Runtime.getRuntime().halt(0);
    }
}
