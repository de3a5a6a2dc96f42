package dev.stardust.chaos.docker;

import dev.stardust.chaos.External;
import dev.stardust.chaos.ToolException;
import dev.stardust.cluster.background.Background;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.CompletableFuture;

/**
 * Testcontainers for Java in a JVM of its own, because the library reads {@code DOCKER_HOST} only once. The JVM runs
 * {@code TestcontainersSteps}, which is among the tests so that only they depend on the library.
 */
public final class JavaClient implements AutoCloseable {
    private static final String MAIN = "dev.stardust.chaos.docker.TestcontainersSteps";
    private static final int STEP_S = 600;
    private static final int LOG_CHARACTERS = 5000;

    private final Path log;
    private final Process process;
    private final PrintStream requests;
    private final BufferedReader responses;

    /** @param classPath a class path with the tests and their dependencies */
    public JavaClient(DockerHost host, String classPath, Path directory) throws IOException {
        // As its home, this directory also hides the user's settings for Docker and Testcontainers.
        log = Files.createTempDirectory(directory, "java-").resolve("client.log");
        String java = Path.of(System.getProperty("java.home"), "bin", "java").toString();
        process = new ProcessBuilder(host.wrap(List.of(
                        java,
                        "-XX:TieredStopAtLevel=1",
                        "-XX:+UseSerialGC",
                        "-Duser.home=" + log.getParent(),
                        "-cp",
                        classPath,
                        MAIN)))
                .redirectError(log.toFile())
                .start();
        requests = new PrintStream(process.getOutputStream(), true, StandardCharsets.UTF_8);
        responses = process.inputReader(StandardCharsets.UTF_8);
    }

    /** Runs a step and returns its result. The first failure ends the client. */
    public String step(String... step) throws IOException {
        CompletableFuture<Void> timeout = CompletableFuture.runAsync(
                process::destroyForcibly, Background.shared().delayed("step-timeout", STEP_S * 1000L));
        try {
            requests.println(String.join("\t", step));
            String response = responses.readLine();
            if (response == null) {
                String text = Files.readString(log, StandardCharsets.ISO_8859_1);
                throw new ToolException(
                        ToolException.INTERNAL,
                        "Testcontainers failed, or took more than " + STEP_S + " s, at " + List.of(step) + ":\n"
                                + text.substring(Math.max(0, text.length() - LOG_CHARACTERS)));
            }
            return response;
        } finally {
            timeout.cancel(false);
        }
    }

    /** Kills the JVM with SIGKILL, so that it removes no container. */
    @Override
    public void close() {
        External.kill(process);
    }
}
