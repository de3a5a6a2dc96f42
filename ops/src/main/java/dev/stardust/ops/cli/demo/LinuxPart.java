package dev.stardust.ops.cli.demo;

import dev.stardust.chunk.store.file.TemporaryDirectory;
import dev.stardust.chunk.store.file.Tool;
import dev.stardust.cluster.json.JsonMappers;
import dev.stardust.ops.setup.launch.Installation;
import dev.stardust.ops.tools.build.BuildCache;
import dev.stardust.ops.tools.build.BusyboxImage;
import dev.stardust.ops.tools.build.CloudKernel;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.TimeUnit;

/**
 * Launches the Linux part of the demo, {@link LinuxShow}, as a child process in a new network namespace. The namespace
 * is anonymous, so the kernel removes it when its last process exits.
 */
final class LinuxPart implements AutoCloseable {
    /** The number of steps that {@link LinuxShow} prints. */
    static final int STEPS = 5;

    private static final long IMAGE_BYTES = 256L << 20;
    private static final int END_TIMEOUT_S = 60;

    private final Path directory;
    private Process show;

    /**
     * The result that the child process writes.
     *
     * @param claims the checked claims
     */
    record Shown(List<Claim> claims) {}

    /** @param directory the directory for its files, which need not exist */
    LinuxPart(Path directory) {
        this.directory = directory;
    }

    /**
     * Runs the Linux part.
     *
     * @param portBase the first port of its nodes, inside the namespace
     * @param firstStep the number of its first step
     * @param steps the number of steps in the whole demo
     * @param moves how many times the VM is migrated
     * @throws IOException if the child process fails
     */
    Shown run(int portBase, int firstStep, int steps, int moves) throws IOException, InterruptedException {
        Files.createDirectories(directory);
        // Both may need the network, which the namespace does not have.
        Path kernel = CloudKernel.newest().download();
        try (TemporaryDirectory work = new TemporaryDirectory(BuildCache.newDirectory())) {
            Path image = BusyboxImage.make(work.path(), IMAGE_BYTES);
            Path shown = directory.resolve("shown.json");
            List<String> command = new ArrayList<>(namespace());
            command.addAll(jvm());
            command.addAll(List.of(
                    directory.toString(),
                    Integer.toString(portBase),
                    Integer.toString(firstStep),
                    Integer.toString(steps),
                    kernel.toString(),
                    image.toString(),
                    shown.toString(),
                    Integer.toString(moves),
                    (isRoot() ? DemoNetwork.CLUSTER : DemoNetwork.BRIDGE).name()));
            synchronized (this) {
                show = new ProcessBuilder(command).inheritIO().start();
            }
            int code = show.waitFor();
            if (code != 0 || !Files.exists(shown)) {
                throw new IOException("the Linux part of the demo exited with code " + code);
            }
            return JsonMappers.STRICT.readValue(shown.toFile(), Shown.class);
        }
    }

    /** Returns the reason why this user cannot run the Linux part on this machine, if any. */
    static Optional<String> impossible() {
        if (!Files.isWritable(Path.of("/dev/net/tun"))) {
            return Optional.of(
                    "/dev/net/tun is missing or not writable by this user: run 'modprobe tun', or run the demo"
                            + " as root");
        }
        List<String> command = new ArrayList<>(namespace());
        command.add("true");
        try {
            Tool.run(
                    "util-linux",
                    "to create a network namespace (if this user is not allowed to, run the demo as root)",
                    command);
            return Optional.empty();
        } catch (IOException e) {
            return Optional.of(e.getMessage());
        }
    }

    /** A non-root user also needs a user namespace, which the kernel may not allow. */
    private static List<String> namespace() {
        return isRoot() ? List.of("unshare", "--net") : List.of("unshare", "--user", "--map-root-user", "--net");
    }

    private static boolean isRoot() {
        return System.getProperty("user.name").equals("root");
    }

    private static List<String> jvm() {
        List<String> command = new ArrayList<>();
        command.add(Path.of(System.getProperty("java.home"), "bin", "java").toString());
        command.addAll(List.of(
                "-XX:TieredStopAtLevel=1",
                "-XX:+UseSerialGC",
                "-Djava.io.tmpdir=" + System.getProperty("java.io.tmpdir")));
        command.addAll(Installation.homeOptions());
        command.addAll(List.of("-cp", Installation.classPath(), LinuxShow.class.getName()));
        return command;
    }

    static void write(Path file, Shown shown) throws IOException {
        JsonMappers.STRICT.writeValue(file.toFile(), shown);
    }

    /** Terminates the child process, which cleans up after itself. */
    @Override
    public synchronized void close() {
        if (show != null && show.isAlive()) {
            show.destroy();
            try {
                if (!show.waitFor(END_TIMEOUT_S, TimeUnit.SECONDS)) {
                    show.destroyForcibly();
                }
            } catch (InterruptedException e) {
                Thread.currentThread().interrupt();
            }
        }
    }
}
