package dev.stardust.vm.worker.qemu;

import dev.stardust.hypervisor.sandbox.Confinement;
import dev.stardust.hypervisor.sandbox.Landlock;
import dev.stardust.vm.platform.Programs;
import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.IntConsumer;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * A QEMU child process. The kernel kills it when the thread that started it exits. That thread lives as long as QEMU,
 * so QEMU is killed exactly when its worker dies.
 */
final class QemuProcess {
    private static final Logger LOG = LoggerFactory.getLogger(QemuProcess.class);
    private static final int STACK_BYTES = 256 << 10;
    private static final int PIECE_BYTES = 16 << 10;
    private static final int OUTPUT_TAIL_BYTES = 2_000;

    private final String name;
    private final CompletableFuture<Process> started = new CompletableFuture<>();
    private final CompletableFuture<Integer> status = new CompletableFuture<>();
    private final CompletableFuture<Integer> exit = new CompletableFuture<>();
    private final StringBuilder outputTail = new StringBuilder();

    private QemuProcess(String name) {
        this.name = name;
    }

    /**
     * Starts the process.
     *
     * @param words its command line
     * @param input the file for its standard input
     * @param output the file for its standard output, or null to log that output
     * @param directory its working directory
     * @param environment additional environment variables
     * @param files its Landlock rules, or null to inherit this process's access
     */
    static QemuProcess start(
            String name,
            List<String> words,
            Path input,
            Path output,
            Path directory,
            Map<String, String> environment,
            Landlock files)
            throws IOException {
        QemuProcess qemu = new QemuProcess(name);
        ProcessBuilder builder = new ProcessBuilder(words)
                .directory(directory.toFile())
                .redirectInput(input.toFile())
                .redirectOutput(
                        output == null
                                ? ProcessBuilder.Redirect.PIPE
                                : ProcessBuilder.Redirect.appendTo(output.toFile()))
                .redirectErrorStream(output == null);
        Programs.keepOnly(Set.of("PATH", "LANG", "TZ"), builder);
        builder.environment().putAll(environment);
        qemu.thread("qemu-", () -> qemu.startAndWait(builder, files));
        try {
            Process process = qemu.started.get();
            qemu.thread(
                    "words-",
                    () -> qemu.readOutput(output == null ? process.getInputStream() : process.getErrorStream()));
            return qemu;
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new IOException("interrupted while starting QEMU", e);
        } catch (ExecutionException e) {
            throw new IOException("cannot start QEMU: " + e.getCause().getMessage(), e.getCause());
        }
    }

    private void thread(String prefix, Runnable work) {
        Thread thread = new Thread(null, work, prefix + name, STACK_BYTES);
        thread.setDaemon(true);
        thread.start();
    }

    /** Runs on QEMU's parent thread. Landlock restricts this thread like QEMU, so it calls no listeners. */
    private void startAndWait(ProcessBuilder builder, Landlock files) {
        Process process;
        try {
            if (files != null) {
                Confinement.restrictThread(files);
            }
            process = builder.start();
        } catch (IOException | RuntimeException e) {
            started.completeExceptionally(e);
            return;
        }
        started.complete(process);
        while (true) {
            try {
                status.complete(process.waitFor());
                return;
            } catch (InterruptedException e) {
                LOG.warn("ignoring an interrupt of QEMU's parent thread");
            }
        }
    }

    /** Registers a listener for the exit status. A status above 128 is 128 plus a signal number. */
    void onExit(IntConsumer listener) {
        var unused = exit.thenAccept(listener::accept);
    }

    long pid() {
        return started.join().pid();
    }

    /** Kills the process if it is running. */
    void kill() {
        started.join().destroyForcibly();
    }

    /** Returns whether the process exited within the timeout. */
    boolean awaitExit(long timeoutMs) {
        try {
            exit.get(timeoutMs, TimeUnit.MILLISECONDS);
            return true;
        } catch (TimeoutException e) {
            return false;
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            return false;
        } catch (ExecutionException e) {
            throw new IllegalStateException(e);
        }
    }

    /** Returns the end of the process's output. */
    String outputTail() {
        synchronized (outputTail) {
            return outputTail.toString().strip();
        }
    }

    private void readOutput(InputStream said) {
        byte[] piece = new byte[PIECE_BYTES];
        try (said) {
            for (int n = said.read(piece); n >= 0; n = said.read(piece)) {
                String text = new String(piece, 0, n, StandardCharsets.UTF_8);
                LOG.info("QEMU of {}: {}", name, text.strip());
                synchronized (outputTail) {
                    outputTail.append(text);
                    outputTail.delete(0, Math.max(0, outputTail.length() - OUTPUT_TAIL_BYTES));
                }
            }
        } catch (IOException e) {
            LOG.debug("cannot read the output of QEMU for {}: {}", name, e.getMessage());
        } finally {
            exit.complete(status.join());
        }
    }
}
