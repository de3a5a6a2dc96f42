package dev.stardust.ops.cli.support;

import dev.stardust.chunk.store.file.ProcessContext;
import dev.stardust.hypervisor.sandbox.ToolSandbox;
import dev.stardust.ops.cli.context.CliContext;
import java.io.FileNotFoundException;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.io.PrintStream;
import java.util.List;
import java.util.stream.Stream;

/** A tar process on this machine, with the command's directory, environment and standard error. */
public final class LocalTar implements AutoCloseable {
    private static final long LAST_MESSAGES_MS = 1_000;

    private final Process process;
    private final Thread errors;

    public LocalTar(String... arguments) throws IOException {
        this((ToolSandbox) null, arguments);
    }

    /** @param sandbox null if tar reads only the user's own files */
    public LocalTar(ToolSandbox sandbox, String... arguments) throws IOException {
        ProcessContext context = ProcessContext.current();
        List<String> command =
                Stream.concat(Stream.of("tar"), Stream.of(arguments)).toList();
        try {
            process = context.start(context.builder(command), sandbox);
        } catch (FileNotFoundException e) {
            throw new IOException("tar is needed to copy a directory: install it (apt-get install tar)", e);
        }
        errors = new Thread(this::forwardErrors, "tar-errors");
        errors.setDaemon(true);
        errors.start();
    }

    private void forwardErrors() {
        PrintStream err = CliContext.current().err();
        try {
            process.getErrorStream().transferTo(err);
        } catch (IOException e) {
            // close() has stopped the process.
        }
        err.flush();
    }

    public OutputStream stdin() {
        return process.getOutputStream();
    }

    public InputStream stdout() {
        return process.getInputStream();
    }

    /** Returns the exit code, after all of tar's messages have been printed. */
    public int waitFor() throws InterruptedException {
        errors.join();
        return process.waitFor();
    }

    /** Stops tar if it still runs. Its last messages often explain why the command failed, so they are printed first. */
    @Override
    public void close() {
        process.toHandle().destroy();
        try {
            errors.join(LAST_MESSAGES_MS);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
        process.destroy();
    }
}
