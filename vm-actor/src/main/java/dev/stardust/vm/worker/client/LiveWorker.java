package dev.stardust.vm.worker.client;

import dev.stardust.vm.worker.protocol.MachineMarkers;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;

/**
 * A worker process with VMs, as its directory and {@code /proc} show it without a connection.
 *
 * @param commandLine its arguments, each followed by a NUL
 */
public record LiveWorker(String commandLine, List<String> vms) {
    /** Returns the workers of a node, given the parent of their directories. */
    public static List<LiveWorker> in(Path workers) throws IOException {
        List<LiveWorker> found = new ArrayList<>();
        if (!Files.isDirectory(workers)) {
            return found;
        }
        try (Stream<Path> directories = Files.list(workers)) {
            for (Path directory : directories.toList()) {
                List<String> vms = MachineMarkers.left(directory).stream()
                        .map(MachineMarkers.Held::vm)
                        .toList();
                if (!vms.isEmpty()) {
                    WorkerProcess.commandLineOf(directory).ifPresent(line -> found.add(new LiveWorker(line, vms)));
                }
            }
        }
        return found;
    }
}
