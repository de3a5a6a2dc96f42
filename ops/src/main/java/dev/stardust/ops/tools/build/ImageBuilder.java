package dev.stardust.ops.tools.build;

import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.background.Lane;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.BooleanSupplier;
import java.util.stream.Stream;

/**
 * An installed program that builds container images.
 *
 * @param environment the variables that the program gets
 */
public record ImageBuilder(Path program, Map<String, String> environment) {
    private static final long CHECK_MS = 250;

    /** How long a cancelled builder may take to fail and to remove its containers. */
    private static final long CANCEL_CHECKS = 10_000 / CHECK_MS;

    /** Returns the first of these programs in the {@code PATH} of the environment. */
    public static Optional<ImageBuilder> find(List<String> programs, Map<String, String> environment) {
        return programs.stream()
                .flatMap(program -> Stream.of(
                                environment.getOrDefault("PATH", "").split(":", -1))
                        .filter(directory -> directory.startsWith("/"))
                        .map(directory -> Path.of(directory, program)))
                .filter(Files::isExecutable)
                .findFirst()
                .map(program -> new ImageBuilder(program, environment));
    }

    /** Returns this builder with the registry logins in a file, instead of those of its user. */
    public ImageBuilder withLogins(Path file) {
        Map<String, String> variables = new HashMap<>(environment);
        variables.put("REGISTRY_AUTH_FILE", file.toString());
        variables.remove("DOCKER_CONFIG"); // Buildah prefers it, and fails if it has no config.json.
        return new ImageBuilder(program, variables);
    }

    /** Removes the result of a build from the builder's storage, if it is there, with the layers that only it uses. */
    public void remove(String name) throws IOException {
        execute(List.of("rmi", ImageBuild.tagOf(name)), OutputStream.nullOutputStream(), () -> false);
    }

    /** Runs the program, and returns its exit code. */
    int execute(List<String> arguments, OutputStream log, BooleanSupplier cancelled) throws IOException {
        ProcessBuilder command = new ProcessBuilder(Stream.concat(Stream.of(program.toString()), arguments.stream())
                        .toList())
                .redirectErrorStream(true);
        command.environment().clear();
        command.environment().putAll(environment);
        String own = program.toRealPath().toString();
        Process process = command.start();
        AtomicInteger checks = new AtomicInteger();
        Lane watch = Background.shared().lane("image-build");
        try (InputStream output = process.getInputStream()) {
            watch.every(CHECK_MS, "cancelling a build", () -> {
                if (cancelled.getAsBoolean()) {
                    cancel(process, own, checks.incrementAndGet() > CANCEL_CHECKS);
                }
            });
            process.getOutputStream().close();
            output.transferTo(log);
            return process.onExit().join().exitValue();
        } finally {
            watch.shutdownNow();
            process.destroy();
        }
    }

    /** A builder that is killed leaves its containers, but it removes them after a step has failed. */
    private static void cancel(Process builder, String own, boolean force) {
        builder.descendants()
                .filter(child -> force || !child.info().command().orElse(own).equals(own))
                .forEach(ProcessHandle::destroyForcibly);
        if (force) {
            builder.toHandle().destroyForcibly();
        }
    }
}
