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
 * Finds out what this host's KVM is good for in a process of its own: a KVM that hangs, or ends whoever uses it, is only a
 * KVM that is not used.
 */
public final class KvmProof {
    private static final int LIMIT_S = 20;
    private static final int KILL_WAIT_S = 1;
    private static final int PARTS = 3;

    private KvmProof() {}

    /**
     * Runs that process. Blocks for about a second; the probe is killed after 20.
     *
     * @param folder where files may be put meanwhile; it is there
     * @param javaOptions of its JVM, without class path
     * @param classPath has this class and all that it needs
     */
    public static KvmSupport run(Path folder, List<String> javaOptions, String classPath) {
        if (!KvmSystem.mayBeOpened()) {
            return KvmSupport.find(folder); // Which tells why, and runs nothing.
        }
        List<String> command = new ArrayList<>();
        command.add(Path.of(System.getProperty("java.home"), "bin", "java").toString());
        command.addAll(javaOptions);
        command.addAll(List.of("-cp", classPath, KvmProof.class.getName(), folder.toString()));
        return answer(command, folder, LIMIT_S);
    }

    /** What a process that prints as {@link #main} does found out, in the time that it has. */
    static KvmSupport answer(List<String> command, Path folder, int limitS) {
        Process process = null;
        try {
            process = new ProcessBuilder(command)
                    .redirectError(ProcessBuilder.Redirect.DISCARD)
                    .start();
            if (!process.waitFor(limitS, TimeUnit.SECONDS)) {
                return KvmSupport.none("the KVM probe" + KvmSupport.TIMED_OUT + limitS + " s");
            }
            String said = new String(process.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
            List<String> lines = said.strip().lines().toList();
            String[] parts =
                    lines.isEmpty() ? new String[0] : lines.get(0).strip().split(" ", PARTS);
            if (process.exitValue() != 0 || parts.length < 2) {
                return KvmSupport.none(
                        "the process that tried KVM ended with code " + process.exitValue() + ", before it could tell");
            }
            return new KvmSupport(
                    Boolean.parseBoolean(parts[0]),
                    Boolean.parseBoolean(parts[1]),
                    parts.length < PARTS ? "" : parts[2],
                    lines.stream()
                            .skip(1)
                            .flatMap(level -> CpuTemplate.labelled(level).stream())
                            .toList());
        } catch (IOException e) {
            return KvmSupport.none("KVM could not be tried: " + e.getMessage());
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            return KvmSupport.none("interrupted while KVM was tried");
        } finally {
            if (process != null) {
                cleanUp(process, folder);
            }
        }
    }

    /** A probe that timed out or crashed has not removed its files. */
    private static void cleanUp(Process process, Path folder) {
        // The wait is bounded, because a process that hangs in KVM may ignore even SIGKILL.
        process.destroyForcibly()
                .onExit()
                .completeOnTimeout(process, KILL_WAIT_S, TimeUnit.SECONDS)
                .join();
        try {
            KvmSupport.removeFiles(folder);
        } catch (IOException e) {
            // The result is valid anyway, and the next probe replaces the files.
        }
    }

    /**
     * Prints {@code USABLE LINUX WHY}, and a line for each level of CPU that is lacking.
     *
     * @param args a folder where files may be put; without one, one is made
     */
    public static void main(String[] args) throws IOException {
        Path folder = args.length > 0 ? Path.of(args[0]) : Files.createTempDirectory("stardust-kvm-");
        KvmSupport found = KvmSupport.find(folder);
        if (args.length == 0) {
            Files.delete(folder);
        }
        System.out.println(found.usable() + " " + found.linux() + " "
                + String.valueOf(found.why()).replaceAll("\\s+", " "));
        found.lacks().forEach(level -> System.out.println(level.label()));
        System.out.flush();
        // Whatever KVM still holds up must not hold up the answer.
        Runtime.getRuntime().halt(0);
    }
}
