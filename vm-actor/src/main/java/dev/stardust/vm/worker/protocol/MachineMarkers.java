package dev.stardust.vm.worker.protocol;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;

/** The marker files {@code vms/NAME@EPOCH}, from which the node learns which VMs a dead worker held. */
public final class MachineMarkers {
    public static final String DIRECTORY = "vms";

    /** A VM that a worker held. */
    public record Held(String vm, long epoch) {}

    private MachineMarkers() {}

    /** Reads the marker files in a worker's directory. */
    public static List<Held> left(Path workerDir) throws IOException {
        Path directory = workerDir.resolve(DIRECTORY);
        List<Held> held = new ArrayList<>();
        if (Files.isDirectory(directory)) {
            try (Stream<Path> files = Files.list(directory)) {
                for (Path file : files.toList()) {
                    String[] parts = file.getFileName().toString().split("@", 2);
                    if (parts.length == 2 && parts[1].matches("[0-9]{1,18}")) {
                        held.add(new Held(parts[0], Long.parseLong(parts[1])));
                    }
                }
            }
        }
        return held;
    }
}
