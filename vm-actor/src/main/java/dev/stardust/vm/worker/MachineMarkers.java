package dev.stardust.vm.worker;

import static dev.stardust.vm.process.ProcessKind.BOTH;

import dev.stardust.vm.process.RunsIn;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;

/** The marker files {@code vms/NAME@EPOCH}, from which the node learns which VMs a dead worker held. */
@RunsIn(BOTH)
final class MachineMarkers {
    static final String FOLDER = "vms";

    /** A VM that a worker held. */
    record Held(String vm, long epoch) {}

    private MachineMarkers() {}

    /** Reads the marker files in a worker's directory. */
    static List<Held> left(Path workerDir) throws IOException {
        Path folder = workerDir.resolve(FOLDER);
        List<Held> held = new ArrayList<>();
        if (Files.isDirectory(folder)) {
            try (Stream<Path> files = Files.list(folder)) {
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
