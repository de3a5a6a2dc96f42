package dev.stardust.chaos.everyday;

import dev.stardust.chaos.External;
import dev.stardust.chaos.ToolException;
import dev.stardust.chaos.linux.ContainerArchive;
import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;

/** Runs shell commands in a private directory, with {@code $it} set to the tool under test (Stardust or podman). */
public final class Shell {
    private static final int LIMIT_S = 180;
    private static final String IMAGE =
            """
            {"Cmd": ["echo", "the image's own"], "Env": ["PATH=/bin", "GREETING=hello"], "WorkingDir": "/srv"}
            """;

    private final Path directory;
    private final Map<String, String> environment;

    private Shell(Path directory, Map<String, String> environment) {
        this.directory = directory;
        this.environment = environment;
    }

    /**
     * Creates a shell whose directory contains the test image {@code box.tar}.
     *
     * @param command the command that {@code $it} runs
     * @param environment additional environment variables
     */
    public static Shell of(Path directory, List<String> command, Map<String, String> environment) throws IOException {
        Files.createDirectories(directory);
        ContainerArchive.write(directory.resolve("box.tar"), IMAGE);
        String words = command.stream()
                .map(word -> "'" + word.replace("'", "'\\''") + "'")
                .collect(Collectors.joining(" "));
        Path it = Files.writeString(directory.resolve("it"), "#!/bin/sh\nexec " + words + " \"$@\"\n");
        if (!it.toFile().setExecutable(true)) {
            throw new IOException("cannot make " + it + " executable");
        }
        Map<String, String> all = new HashMap<>(environment);
        all.put("it", it.toAbsolutePath().toString());
        try (ServerSocket free = new ServerSocket(0, 1, InetAddress.getLoopbackAddress())) {
            all.put("port", Integer.toString(free.getLocalPort()));
        }
        return new Shell(directory, all);
    }

    /** Runs a command line and waits for it to exit. */
    public CommandResult type(String line) throws IOException, InterruptedException {
        Path out = directory.resolve("line.out");
        Path err = directory.resolve("line.err");
        ProcessBuilder builder = new ProcessBuilder("sh", "-c", line).directory(directory.toFile());
        builder.environment().putAll(environment);
        long beganNs = System.nanoTime();
        Process process = builder.redirectInput(Path.of("/dev/null").toFile())
                .redirectOutput(out.toFile())
                .redirectError(err.toFile())
                .start();
        if (!process.waitFor(LIMIT_S, TimeUnit.SECONDS)) {
            process.descendants().forEach(ProcessHandle::destroy);
            External.kill(process);
            throw new ToolException(ToolException.TIMEOUT, line + " did not exit within " + LIMIT_S + " s");
        }
        long ms = TimeUnit.NANOSECONDS.toMillis(System.nanoTime() - beganNs);
        return new CommandResult(process.exitValue(), text(out), text(err), ms);
    }

    private static String text(Path file) throws IOException {
        return Files.readString(file, StandardCharsets.ISO_8859_1);
    }
}
