package dev.stardust.ops.cli;

import dev.stardust.chunk.store.file.ProcessContext;
import dev.stardust.ops.cli.context.CliContext;
import dev.stardust.ops.setup.launch.Installation;
import java.io.File;
import java.io.IOException;
import java.nio.channels.FileChannel;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.ArrayList;
import java.util.List;
import java.util.regex.Pattern;

/** Starts the resident JVM in the background after a plain JVM has run a command in its place. */
final class ResidentStarter {
    /** Each login session has its own resident JVM, and a script may open hundreds of sessions. */
    private static final int MAX_PER_USER = 4;

    private static final String LOCK_SUFFIX = ".lock";
    private static final Pattern INHERITED = Pattern.compile(
            "LANG|LC_.*|TZ|JAVA_TOOL_OPTIONS|JDK_JAVA_OPTIONS|_JAVA_OPTIONS|STARDUST_RESIDENT_IDLE_SECONDS");

    private ResidentStarter() {}

    /** Returns the file that holds a resident JVM's secret, and that it keeps locked. */
    static Path lockFile(Path socket) {
        return socket.resolveSibling(socket.getFileName() + LOCK_SUFFIX);
    }

    /** Does nothing unless the launcher has asked for a resident JVM. */
    public static void after(String... typed) {
        String socket = CliContext.current().variable("STARDUST_RESIDENT_SOCKET");
        if (socket == null || !ResidentCommands.includes(typed)) {
            return;
        }
        try {
            List<Path> running = running(Path.of(socket).getParent());
            if (running.size() < MAX_PER_USER && !running.contains(lockFile(Path.of(socket)))) {
                start(socket);
            }
        } catch (IOException e) {
            // The command has succeeded or failed on its own, and the next one also works without a resident JVM.
        }
    }

    /** Returns the lock files of the running JVMs, and deletes the files of killed ones. */
    private static List<Path> running(Path directory) throws IOException {
        List<Path> running = new ArrayList<>();
        try (DirectoryStream<Path> files = Files.newDirectoryStream(directory, "*" + LOCK_SUFFIX)) {
            for (Path file : files) {
                try (FileChannel channel = FileChannel.open(file, StandardOpenOption.WRITE)) {
                    if (channel.tryLock() == null) {
                        running.add(file);
                    } else {
                        Files.deleteIfExists(
                                directory.resolve(file.getFileName().toString().replace(LOCK_SUFFIX, "")));
                        Files.delete(file);
                    }
                }
            }
        }
        return running;
    }

    private static void start(String socket) throws IOException {
        List<String> command = new ArrayList<>(List.of(
                // Without --fork, this JVM's exit would wait for the thread that watches the child.
                "setsid",
                "--fork",
                Path.of(System.getProperty("java.home"), "bin", "java").toString(),
                "-Xms24m",
                "-XX:+UseSerialGC",
                "-XX:TieredStopAtLevel=1",
                "-XX:-UsePerfData",
                "-XX:CompileThresholdScaling=0.1",
                // A plain JVM would look a name up again for each command.
                "-Dsun.net.inetaddr.ttl=1"));
        command.addAll(Installation.homeOptions());
        command.addAll(Installation.readingArchive(Installation.Jvm.CLI));
        command.addAll(List.of("-cp", Installation.classPath(), ResidentJvm.class.getName(), socket));
        ProcessBuilder builder = ProcessContext.current()
                .builder(command)
                .directory(new File("/"))
                .redirectOutput(ProcessBuilder.Redirect.DISCARD)
                .redirectError(ProcessBuilder.Redirect.DISCARD);
        builder.environment().keySet().removeIf(INHERITED.asMatchPredicate().negate());

        builder.start();
    }
}
