package dev.stardust.chunk.store.file;

import dev.stardust.hypervisor.sandbox.ToolSandbox;
import java.io.BufferedOutputStream;
import java.io.FileNotFoundException;
import java.io.IOException;
import java.io.InputStream;
import java.io.InterruptedIOException;
import java.io.OutputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;

/**
 * Runs external programs, such as qemu-img and mke2fs. If a program is missing, the error names the package to install.
 */
public final class Tool {
    private static final long TIMEOUT_S = 3_600;
    private static final long POLL_INTERVAL_MS = 50;

    /** The exit code with which shells and wrappers report "command not found". */
    private static final int EXIT_NOT_FOUND = 127;

    private static final Path SBIN = Path.of("/usr/sbin");

    private Tool() {}

    /** Writes a program's standard input. */
    @FunctionalInterface
    public interface Input {
        void writeTo(OutputStream stdin) throws IOException;
    }

    /** Reads a program's standard output. */
    @FunctionalInterface
    public interface Output {
        void readFrom(InputStream stdout) throws IOException;
    }

    /**
     * Returns the program's path in /usr/sbin if it is there, or else its name. On Debian, only root has /usr/sbin in
     * PATH.
     */
    public static String ofSystem(String program) {
        Path sbin = SBIN.resolve(program);
        return Files.isExecutable(sbin) ? sbin.toString() : program;
    }

    /**
     * Runs a program and waits for it to exit.
     *
     * @param debianPackage the Debian package that provides the program
     * @param purpose a phrase for error messages, such as "to read disk.qcow2"
     * @return the program's standard output and standard error
     * @throws IOException if the program is missing or fails; the message includes its output
     */
    public static String run(String debianPackage, String purpose, List<String> command) throws IOException {
        return run(debianPackage, purpose, command, stdin -> {});
    }

    /** Runs a program with standard input from {@code input}. An exception from {@code input} is propagated. */
    public static String run(String debianPackage, String purpose, List<String> command, Input input)
            throws IOException {
        return run(debianPackage, purpose, command, input, () -> {});
    }

    /** A check that is polled while a program runs. If it throws, the program is killed. */
    @FunctionalInterface
    public interface Watch {
        void look() throws IOException;
    }

    /** Runs a program with standard input from {@code input}, and polls {@code watch} until the program exits. */
    public static String run(String debianPackage, String purpose, List<String> command, Input input, Watch watch)
            throws IOException {
        return run(debianPackage, purpose, command, null, input, watch);
    }

    /** Runs a program that reads a guest's or an image's data. */
    public static String run(String debianPackage, String purpose, List<String> command, ToolSandbox sandbox)
            throws IOException {
        return run(debianPackage, purpose, command, sandbox, stdin -> {}, () -> {});
    }

    /** Runs a program in a sandbox, unless that is null. */
    public static String run(
            String debianPackage, String purpose, List<String> command, ToolSandbox sandbox, Input input, Watch watch)
            throws IOException {
        Process process = start(debianPackage, purpose, command, sandbox, true);
        try {
            CompletableFuture<String> said = CompletableFuture.supplyAsync(() -> text(process.getInputStream()));
            IOException unwritten = write(input, process.getOutputStream());
            boolean over = process.waitFor(POLL_INTERVAL_MS, TimeUnit.MILLISECONDS);
            for (long waited = 0; !over && waited < TimeUnit.SECONDS.toMillis(TIMEOUT_S); waited += POLL_INTERVAL_MS) {
                watch.look();
                over = process.waitFor(POLL_INTERVAL_MS, TimeUnit.MILLISECONDS);
            }
            if (!over || process.exitValue() != 0) {
                RunningTools.requireNotCancelled();
                String text = over ? said.join() : "timed out after " + TIMEOUT_S + " s";
                IOException failure = new IOException(command.get(0) + " failed " + purpose + ": " + text);
                if (unwritten != null) {
                    failure.addSuppressed(unwritten);
                }
                throw failure;
            }
            if (unwritten != null) {
                throw unwritten;
            }
            return said.join();
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new InterruptedIOException("interrupted while running " + command.get(0) + " " + purpose);
        } finally {
            process.destroyForcibly();
        }
    }

    /**
     * Runs a program and passes its standard output to {@code output}. Standard error is used only for error messages.
     *
     * @throws IOException as {@link #run} does, or if {@code output} fails
     */
    public static void read(String debianPackage, String purpose, List<String> command, Output output)
            throws IOException {
        read(debianPackage, purpose, command, null, output);
    }

    /** Reads from a program in a sandbox, unless that is null. */
    public static void read(
            String debianPackage, String purpose, List<String> command, ToolSandbox sandbox, Output output)
            throws IOException {
        Process process = start(debianPackage, purpose, command, sandbox, false);
        try {
            process.getOutputStream().close();
            CompletableFuture<String> said = CompletableFuture.supplyAsync(() -> text(process.getErrorStream()));
            output.readFrom(process.getInputStream());
            process.getInputStream().transferTo(OutputStream.nullOutputStream());
            if (!process.waitFor(TIMEOUT_S, TimeUnit.SECONDS) || process.exitValue() != 0) {
                if (!process.isAlive() && process.exitValue() == EXIT_NOT_FOUND) {
                    throw new IOException("a program that is needed " + purpose + " is missing: install it ("
                            + HostPackages.install(debianPackage) + "); " + said.join());
                }
                throw new IOException(command.get(0) + " failed " + purpose + ": " + said.join());
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new InterruptedIOException("interrupted while running " + command.get(0) + " " + purpose);
        } finally {
            process.destroyForcibly();
        }
    }

    private static Process start(
            String debianPackage, String purpose, List<String> command, ToolSandbox sandbox, boolean mergeErrors)
            throws IOException {
        ProcessContext context = ProcessContext.current();
        ProcessBuilder builder = context.builder(command).redirectErrorStream(mergeErrors);
        addLowerCaseProxies(builder.environment());
        try {
            return RunningTools.start(context, builder, sandbox);
        } catch (FileNotFoundException e) {
            throw new IOException(
                    command.get(0) + " is needed " + purpose + ": install it (" + HostPackages.install(debianPackage)
                            + ")",
                    e);
        }
    }

    /** apt, which downloads the packages of built images, reads only the lower-case variables. */
    static void addLowerCaseProxies(Map<String, String> environment) {
        for (String name : List.of("HTTP_PROXY", "HTTPS_PROXY", "NO_PROXY")) {
            String value = environment.getOrDefault(name, "").strip();
            if (!value.isEmpty()) {
                boolean lacksScheme = !name.equals("NO_PROXY") && !value.contains("://");
                environment.putIfAbsent(name.toLowerCase(Locale.ROOT), lacksScheme ? "http://" + value : value);
            }
        }
    }

    /**
     * Returns a write failure instead of throwing it: if the program has exited, its own output explains the cause
     * better.
     */
    private static IOException write(Input input, OutputStream stdin) {
        try (OutputStream out = new BufferedOutputStream(stdin)) {
            input.writeTo(out);
            return null;
        } catch (IOException e) {
            return e;
        }
    }

    private static String text(InputStream out) {
        try (out) {
            return new String(out.readAllBytes(), StandardCharsets.UTF_8).strip();
        } catch (IOException e) {
            return e.toString();
        }
    }
}
