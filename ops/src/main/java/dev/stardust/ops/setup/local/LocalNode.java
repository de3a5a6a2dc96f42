package dev.stardust.ops.setup.local;

import dev.stardust.ops.setup.host.SharedMemoryDirectory;
import dev.stardust.ops.setup.launch.DataDirectory;
import dev.stardust.ops.setup.launch.NodeProcess;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.function.UnaryOperator;

/**
 * A node that runs as a background process on this machine.
 *
 * @param name the host's name
 * @param address the address that it listens on
 * @param portBase its first port
 * @param data its data directory, as a real path
 */
public record LocalNode(String name, String address, int portBase, Path data) {
    /** The main class of a node process. */
    public static final String NODE_MAIN = "dev.stardust.ops.node.NodeMain";

    /** The main class of a worker process. */
    public static final String WORKER_MAIN = "dev.stardust.ops.node.WorkerMain";

    /** Returns the arguments of the node's main class. */
    public List<String> arguments(Path tokenFile, List<String> options) {
        List<String> arguments = new ArrayList<>(List.of(
                "--data",
                data.toString(),
                "--name",
                name,
                "--bind",
                address,
                "--port-base",
                Integer.toString(portBase),
                "--token-file",
                tokenFile.toString()));
        arguments.addAll(options);
        return arguments;
    }

    /** Starts the node's process. Its output goes to {@code node.log} in the data directory. */
    public Process start(Path tokenFile, List<String> options, UnaryOperator<List<String>> wrap) throws IOException {
        DataDirectory.create(data);
        ProcessBuilder node = NodeProcess.builder(arguments(tokenFile, options));
        List<String> command = new ArrayList<>(wrap.apply(node.command()));
        // Give the node its own session, like a service. The kernel divides CPU time by session, and each worker has
        // one.
        command.add(0, "setsid");
        node.command(command);
        node.redirectErrorStream(true);
        node.redirectOutput(
                ProcessBuilder.Redirect.appendTo(data.resolve("node.log").toFile()));
        return node.start();
    }

    /** Whether the node's process exists. */
    public boolean isRunning() {
        return !Processes.find(NODE_MAIN, data).isEmpty();
    }

    /** Kills the node with this data directory, and then its workers. */
    public static void killHost(Path data) {
        Processes.kill(NODE_MAIN, data);
        Processes.kill(WORKER_MAIN, data);
    }

    /** Removes the shared memory that a killed node has left behind. */
    public static void removeSharedMemory(Path data) {
        try {
            SharedMemoryDirectory.removeLeft(data);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }
}
