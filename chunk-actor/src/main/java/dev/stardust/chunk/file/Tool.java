package dev.stardust.chunk.file;

import java.io.BufferedOutputStream;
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

/** Programs of others that do a part of an import. */
public final class Tool {
    private static final long TIMEOUT_S = 3_600;
    private static final long LOOK_MS = 50;

    /** What programs that start others end with if there is no such one. */
    private static final int MISSING = 127;

    private static final Path SBIN = Path.of("/usr/sbin");

    private Tool() {}

    /** Writes what a program reads from its standard input. */
    @FunctionalInterface
    public interface Input {
        void writeTo(OutputStream stdin) throws IOException;
    }

    /** Takes what a program writes to its standard output. */
    @FunctionalInterface
    public interface Output {
        void readFrom(InputStream stdout) throws IOException;
    }

    /** What to call a program by that Debian may have where only root's shell looks. */
    public static String ofSystem(String program) {
        Path sbin = SBIN.resolve(program);
        return Files.isExecutable(sbin) ? sbin.toString() : program;
    }

    /**
     * Runs a program to its end.
     *
     * @param debianPackage which package has it
     * @param purpose what it is for, in an error: "to read disk.qcow2"
     * @return what it said
     * @throws IOException when it is missing or fails, with what it said
     */
    public static String run(String debianPackage, String purpose, List<String> command) throws IOException {
        return run(debianPackage, purpose, command, stdin -> {});
    }

    /** As the other, with something to read; an error of {@code input} itself is passed on. */
    public static String run(String debianPackage, String purpose, List<String> command, Input input)
            throws IOException {
        return run(debianPackage, purpose, command, input, () -> {});
    }

    /** Looked at again and again while a program runs; it is ended if this fails. */
    @FunctionalInterface
    public interface Watch {
        void look() throws IOException;
    }

    /** As the other, while somebody watches. */
    public static String run(String debianPackage, String purpose, List<String> command, Input input, Watch watch)
            throws IOException {
        Process process = start(debianPackage, purpose, command, true);
        try {
            CompletableFuture<String> said = CompletableFuture.supplyAsync(() -> text(process.getInputStream()));
            IOException unwritten = write(input, process.getOutputStream());
            boolean over = process.waitFor(LOOK_MS, TimeUnit.MILLISECONDS);
            for (long waited = 0; !over && waited < TimeUnit.SECONDS.toMillis(TIMEOUT_S); waited += LOOK_MS) {
                watch.look();
                over = process.waitFor(LOOK_MS, TimeUnit.MILLISECONDS);
            }
            if (!over || process.exitValue() != 0) {
                RunningTools.requireNotCancelled();
                String text = over ? said.join() : "not done within " + TIMEOUT_S + " s";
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
            throw new InterruptedIOException("interrupted while " + command.get(0) + " ran " + purpose);
        } finally {
            process.destroyForcibly();
        }
    }

    /**
     * Runs a program to its end, whose output is read by {@code output}; what it says beside that is for errors.
     *
     * @throws IOException as {@link #run}, or what {@code output} fails with
     */
    public static void read(String debianPackage, String purpose, List<String> command, Output output)
            throws IOException {
        Process process = start(debianPackage, purpose, command, false);
        try {
            process.getOutputStream().close();
            CompletableFuture<String> said = CompletableFuture.supplyAsync(() -> text(process.getErrorStream()));
            output.readFrom(process.getInputStream());
            process.getInputStream().transferTo(OutputStream.nullOutputStream());
            if (!process.waitFor(TIMEOUT_S, TimeUnit.SECONDS) || process.exitValue() != 0) {
                if (!process.isAlive() && process.exitValue() == MISSING) {
                    throw new IOException("a program is missing " + purpose + ": install it ("
                            + HostPackages.install(debianPackage) + "); " + said.join());
                }
                throw new IOException(command.get(0) + " failed " + purpose + ": " + said.join());
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new InterruptedIOException("interrupted while " + command.get(0) + " ran " + purpose);
        } finally {
            process.destroyForcibly();
        }
    }

    private static Process start(String debianPackage, String purpose, List<String> command, boolean mergeErrors)
            throws IOException {
        ProcessContext context = ProcessContext.current();
        ProcessBuilder builder = context.builder(command).redirectErrorStream(mergeErrors);
        addLowerCaseProxies(builder.environment());
        try {
            return RunningTools.start(context, builder);
        } catch (IOException e) {
            RunningTools.requireNotCancelled();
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

    /** Returns what went wrong: a program that has ended says better why. */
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
