package dev.stardust.chunk.store.file;

import dev.stardust.hypervisor.sandbox.ToolSandbox;
import java.io.File;
import java.io.FileNotFoundException;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.function.IntSupplier;
import java.util.stream.Stream;

/**
 * The working directory and environment that child processes get. They are the JVM's own, except in a command that was
 * given others.
 */
public record ProcessContext(Path directory, Map<String, String> environment) {
    public static final ProcessContext OF_JVM = new ProcessContext(Path.of(""), System.getenv());

    /** Not inherited: a pool's thread would keep the context of the command that happened to start it. */
    private static final ThreadLocal<ProcessContext> CURRENT = ThreadLocal.withInitial(() -> OF_JVM);

    public ProcessContext {
        // A child would resolve paths below a relative directory a second time.
        directory = directory.toString().isEmpty() ? directory : directory.toAbsolutePath();
        environment = Map.copyOf(environment);
    }

    public static ProcessContext current() {
        return CURRENT.get();
    }

    /** Runs a command with this as the thread's current context. */
    public int run(IntSupplier command) {
        ProcessContext before = CURRENT.get();
        CURRENT.set(this);
        try {
            return command.getAsInt();
        } finally {
            CURRENT.set(before);
        }
    }

    /** Returns a builder for a child process in this context. */
    public ProcessBuilder builder(List<String> command) {
        ProcessBuilder builder = new ProcessBuilder(new ArrayList<>(command));
        // Inheriting preserves variables whose bytes are not valid text.
        if (!equals(OF_JVM)) {
            builder.directory(directory.toAbsolutePath().toFile());
            builder.environment().clear();
            builder.environment().putAll(environment);
        }
        return builder;
    }

    /** Starts the process. The program is looked up in this context's PATH; the builder itself would search the JVM's. */
    public Process start(ProcessBuilder builder) throws IOException {
        if (!equals(OF_JVM) && environment.containsKey("PATH")) {
            findProgram(builder);
        }
        return builder.start();
    }

    /**
     * Starts the process in a sandbox, if this host supports that.
     *
     * @param sandbox null for a program that reads only trusted data
     * @throws FileNotFoundException if the program is missing or cannot be executed. Other errors are the sandbox's
     */
    public Process start(ProcessBuilder builder, ToolSandbox sandbox) throws IOException {
        if (sandbox == null || !ToolSandbox.isAvailable()) {
            try {
                return start(builder);
            } catch (IOException e) {
                FileNotFoundException missing = new FileNotFoundException(e.getMessage());
                missing.initCause(e);
                throw missing;
            }
        }
        findProgram(builder);
        return sandbox.start(builder);
    }

    private void findProgram(ProcessBuilder builder) throws FileNotFoundException {
        String program = builder.command().get(0);
        if (!program.contains(File.separator)) {
            Path found = Stream.of(
                            environment.getOrDefault("PATH", "/usr/bin:/bin").split(File.pathSeparator))
                    .map(entry -> directory.resolve(entry).resolve(program).toAbsolutePath())
                    .filter(file -> Files.isRegularFile(file) && Files.isExecutable(file))
                    .findFirst()
                    .orElseThrow(() -> new FileNotFoundException(program + " is not in PATH"));
            builder.command().set(0, found.toString());
        }
    }
}
