package dev.stardust.vm.worker;

import static dev.stardust.vm.process.ProcessKind.BOTH;

import dev.stardust.vm.process.RunsIn;
import java.nio.file.Path;

/** The placeholder VM directory of a dedicated worker that is started before its VM is known. */
@RunsIn(BOTH)
final class SpareDirectory {
    private SpareDirectory() {}

    static Path of(Path worker) {
        return worker.resolve("spare");
    }
}
