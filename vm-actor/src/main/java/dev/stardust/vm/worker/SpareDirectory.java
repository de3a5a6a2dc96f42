package dev.stardust.vm.worker;

import static dev.stardust.vm.process.ProcessKind.NODE;

import dev.stardust.vm.process.RunsIn;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** The placeholder VM directory of a dedicated worker that is started before its VM is known. */
@RunsIn(NODE)
final class SpareDirectory {
    private static final Logger LOG = LoggerFactory.getLogger(SpareDirectory.class);

    private SpareDirectory() {}

    static Path of(Path worker) {
        return worker.resolve("spare");
    }

    /** Turns the placeholder into the directory of a VM that is not running. Returns false on failure. */
    static boolean swapInto(Path worker, CreateMachine vm) {
        try {
            DirectorySwap.swap(of(worker), vm.folder());
            Files.delete(of(worker));
            return true;
        } catch (IOException e) {
            LOG.info("cannot use a pre-started worker for VM {}, starting a new one: {}", vm.vm(), e.toString());
            return false;
        }
    }
}
