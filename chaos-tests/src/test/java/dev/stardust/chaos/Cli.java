package dev.stardust.chaos;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import dev.stardust.ops.cli.Main;
import dev.stardust.ops.cli.context.CliContext;
import dev.stardust.ops.cli.demo.LocalCluster;
import dev.stardust.ops.cli.demo.LocalCluster.Member;
import dev.stardust.ops.setup.launch.Installation;
import java.io.ByteArrayOutputStream;
import java.io.FileInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;

/**
 * Runs {@code stardust} commands and captures their output and exit code. Commands run in the test's JVM, which saves a
 * JVM start; {@link #command} is for tests that need signals, a terminal or a separate process.
 */
public final class Cli {
    /** Longer than a node waits for a guest agent, so that a test shows the error of the node. */
    private static final int TIMEOUT_S = 150;

    private static final Path NO_INPUT = Path.of("/dev/null");
    private final Map<String, String> environment;

    /** Creates a CLI that is not configured for any node. */
    Cli() {
        this(Map.of());
    }

    Cli(Map<String, String> environment) {
        this.environment = environment;
    }

    /** Creates a CLI that finds its node through environment variables, as users configure it. */
    public static Cli of(LocalCluster nodes, Member member) {
        return new Cli(Map.of(
                "STARDUST_NODE",
                (member.address().startsWith("127.") ? "" : "http://") + member.address() + ":" + member.portBase(),
                "STARDUST_TOKEN_FILE",
                nodes.tokenFile().toString()));
    }

    /** Returns a CLI with more environment variables. */
    public Cli withVariables(Map<String, String> more) {
        Map<String, String> all = new HashMap<>(environment);
        all.putAll(more);
        return new Cli(all);
    }

    /** Returns the variables that are added to this process's environment. */
    public Map<String, String> environment() {
        return environment;
    }

    /** The exit code and output of a command. */
    public record Answer(int code, String out, String err) {
        /** Asserts that the command succeeded. */
        public Answer ok() {
            assertEquals(0, code, this::toString);
            return this;
        }

        /**
         * Asserts that the command failed with this exit code and an error message that contains all of these phrases.
         */
        public Answer refused(int wanted, String... words) {
            assertEquals(wanted, code, this::toString);
            assertTrue(err.startsWith("stardust: "), this::toString);
            assertTrue(!err.contains("\tat "), () -> "stderr contains a stack trace: " + this);
            for (String word : words) {
                assertTrue(err.contains(word), () -> "stderr does not contain '" + word + "': " + this);
            }
            return this;
        }

        /** Parses the standard output as JSON. */
        public JsonNode json() {
            try {
                return new ObjectMapper().readTree(ok().out());
            } catch (IOException e) {
                throw new AssertionError("the output is not JSON: " + this, e);
            }
        }
    }

    /** Returns the command line that runs the CLI in a JVM like the launcher's. */
    public static List<String> command(List<String> javaFlags, String... args) {
        List<String> command = new ArrayList<>();
        command.add(Path.of(System.getProperty("java.home"), "bin", "java").toString());
        command.add("@" + home().resolve("scripts/cli.options"));
        command.addAll(Installation.archiveOptions(Installation.Jvm.CLI));
        command.add("-Dstardust.home=" + home());
        command.add("-Djava.io.tmpdir=" + System.getProperty("java.io.tmpdir"));
        command.addAll(javaFlags);
        command.addAll(List.of("-cp", Installation.classPath(), "dev.stardust.ops.cli.Main"));
        command.addAll(List.of(args));
        return command;
    }

    /** Runs the command and waits for it to exit. */
    public Answer run(String... args) throws IOException, InterruptedException {
        // A node inherits the descriptors of the process that starts it.
        boolean startsNode = args.length > 1 && args[0].equals("node") && args[1].equals("start");
        return startsNode ? run(List.of(), args) : inThisJvm(NO_INPUT, TIMEOUT_S, args);
    }

    /** Runs the command in a separate JVM with these flags. */
    public Answer run(List<String> javaFlags, String... args) throws IOException, InterruptedException {
        return finish(command(javaFlags, args), environment, TIMEOUT_S);
    }

    /** Runs a command that may have to download and install packages. */
    public Answer runLong(String... args) throws IOException, InterruptedException {
        return inThisJvm(NO_INPUT, 5 * TIMEOUT_S, args);
    }

    /** Runs the command with a file as its standard input. */
    public Answer fed(Path input, String... args) throws IOException, InterruptedException {
        return inThisJvm(input, TIMEOUT_S, args);
    }

    /** Runs the command on this thread with these standard streams, and returns its exit code. */
    public int stream(InputStream in, OutputStream out, OutputStream err, String... args) {
        Map<String, String> all = new HashMap<>(System.getenv());
        all.putAll(environment);
        return Main.runTyped(new CliContext(Path.of(""), all, in, out, err), args);
    }

    private Answer inThisJvm(Path input, int timeoutS, String... args) throws IOException, InterruptedException {
        ByteArrayOutputStream out = new ByteArrayOutputStream();
        ByteArrayOutputStream err = new ByteArrayOutputStream();
        try (InputStream in = new FileInputStream(input.toFile())) {
            FutureTask<Integer> command = new FutureTask<>(() -> stream(in, out, err, args));
            Thread thread = new Thread(command, "cli");
            thread.setDaemon(true);
            thread.start();
            try {
                int code = command.get(timeoutS, TimeUnit.SECONDS);
                return new Answer(code, out.toString(StandardCharsets.UTF_8), err.toString(StandardCharsets.UTF_8));
            } catch (ExecutionException e) {
                throw new AssertionError(List.of(args) + " crashed", e.getCause());
            } catch (TimeoutException e) {
                throw new AssertionError(
                        List.of(args) + " did not exit within " + timeoutS + " s; so far: "
                                + out.toString(StandardCharsets.UTF_8) + err.toString(StandardCharsets.UTF_8),
                        e);
            } finally {
                command.cancel(true);
            }
        }
    }

    /** Runs any program and waits for it to exit. */
    static Answer finish(List<String> command, Map<String, String> environment, int timeoutS)
            throws IOException, InterruptedException {
        Path out = Files.createTempFile("stardust-cli-", ".out");
        Path err = Files.createTempFile("stardust-cli-", ".err");
        try {
            ProcessBuilder builder = new ProcessBuilder(command);
            builder.environment().putAll(environment);
            Process process = builder.redirectInput(NO_INPUT.toFile())
                    .redirectOutput(out.toFile())
                    .redirectError(err.toFile())
                    .start();
            if (!process.waitFor(timeoutS, TimeUnit.SECONDS)) {
                process.destroyForcibly();
                throw new AssertionError(command.subList(command.size() - 3, command.size()) + " did not exit within "
                        + timeoutS + " s; so far: " + Files.readString(out) + Files.readString(err));
            }
            return new Answer(process.exitValue(), text(out), text(err));
        } finally {
            Files.deleteIfExists(out);
            Files.deleteIfExists(err);
        }
    }

    private static String text(Path file) throws IOException {
        return new String(Files.readAllBytes(file), StandardCharsets.UTF_8);
    }

    /** Returns the project's root. Tests run in the directory of their module. */
    public static Path home() {
        return Path.of("").toAbsolutePath().getParent();
    }
}
