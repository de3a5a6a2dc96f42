package dev.stardust.chaos.linux;

import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chaos.Cli;
import dev.stardust.chaos.External;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;

/** Runs shell scripts next to the output of {@code stardust ssh-config}, and kills those that are left. */
final class SshUser implements AutoCloseable {
    /** The scripts' ssh, scp, sftp and rsync read only that file. */
    private static final String PROLOGUE =
            """
            ssh() { command ssh -F config "$@"; }
            scp() { command scp -F config "$@"; }
            sftp() { command sftp -F config "$@"; }
            export RSYNC_RSH='ssh -F config'
            """;

    private final Path directory;
    private final Cli cli;
    private final List<Process> processes = new ArrayList<>();

    /** A running script. */
    record Script(Process process, Path out, Path err) {
        void awaitOutput(String text) {
            eventually("the script prints " + text, () -> read(out).contains(text) || !process.isAlive());
            assertTrue(read(out).contains(text), () -> read(out) + read(err));
        }

        Cli.Answer await() throws InterruptedException {
            assertTrue(process.waitFor(PortableNodes.LIMIT_MS, TimeUnit.MILLISECONDS), () -> read(out) + read(err));
            return new Cli.Answer(process.exitValue(), read(out), read(err));
        }
    }

    SshUser(Path directory, Cli cli) throws Exception {
        this.directory = directory;
        this.cli = cli;
        Files.writeString(
                directory.resolve("config"), cli.run("ssh-config").ok().out() + "  ControlPath shared-%r\n");
    }

    Script start(String script) throws IOException {
        Path out = Files.createTempFile(directory, "out", "");
        Path err = Files.createTempFile(directory, "err", "");
        ProcessBuilder builder = new ProcessBuilder("bash", "-ec", PROLOGUE + script)
                .directory(directory.toFile())
                .redirectOutput(out.toFile())
                .redirectError(err.toFile());
        builder.environment().putAll(cli.environment());
        builder.environment().put("STARDUST", Cli.home().resolve("stardust").toString());
        Process process = builder.start();
        processes.add(process);
        process.getOutputStream().close();
        return new Script(process, out, err);
    }

    Cli.Answer run(String script) throws Exception {
        return start(script).await();
    }

    /** Opens a connection that root's later commands share, which saves the start of a JVM for each. */
    Script share(String arguments) throws IOException {
        Script master = start("ssh -M -N -o PermitLocalCommand=yes -o LocalCommand='echo connected' " + arguments);
        master.awaitOutput("connected");
        return master;
    }

    static String read(Path file) {
        try {
            return new String(Files.readAllBytes(file), StandardCharsets.UTF_8);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    @Override
    public void close() {
        processes.forEach(External::kill);
    }
}
