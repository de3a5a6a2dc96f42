package dev.stardust.vm.worker;

import static dev.stardust.vm.process.ProcessKind.BOTH;

import dev.stardust.chunk.store.NativeFile;
import dev.stardust.hypervisor.libc.Libc;
import dev.stardust.hypervisor.libc.NativeException;
import dev.stardust.vm.process.RunsIn;
import java.io.IOException;
import java.lang.ref.Reference;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The placeholder VM directory of a dedicated worker that is started before its VM is known. Landlock rules follow a
 * directory rather than its name, so swapping it with the VM's directory gives the worker access to that VM.
 */
@RunsIn(BOTH)
final class SpareDirectory {
    private static final Logger LOG = LoggerFactory.getLogger(SpareDirectory.class);
    private static final int SYS_RENAMEAT2 = 316;
    private static final int AT_FDCWD = -100;
    private static final int RENAME_EXCHANGE = 2;

    private SpareDirectory() {}

    static Path of(Path worker) {
        return worker.resolve("spare");
    }

    /**
     * Turns the placeholder into the directory of a VM that is not running. Every file stays at its path throughout.
     * Returns false on failure.
     */
    static boolean swapInto(Path worker, CreateMachine vm) {
        Path spare = of(worker);
        try (Stream<Path> files = Files.list(vm.folder())) {
            for (Path file : files.toList()) {
                Files.createLink(spare.resolve(file.getFileName()), file);
            }
            NativeFile.syncDirectory(spare);
            exchange(spare, vm.folder());
            NativeFile.syncDirectory(vm.folder().getParent());
            FileTree.delete(spare);
            return true;
        } catch (IOException | NativeException e) {
            LOG.info("cannot use a pre-started worker for VM {}, starting a new one: {}", vm.vm(), e.toString());
            return false;
        }
    }

    private static void exchange(Path one, Path other) {
        ByteBuffer first = Libc.cString(one.toString());
        ByteBuffer second = Libc.cString(other.toString());
        try {
            Libc.check(
                    Libc.C.syscall(
                            SYS_RENAMEAT2,
                            AT_FDCWD,
                            Libc.address(first),
                            AT_FDCWD,
                            Libc.address(second),
                            RENAME_EXCHANGE,
                            0),
                    "exchanging " + one + " and " + other);
        } finally {
            Reference.reachabilityFence(first);
            Reference.reachabilityFence(second);
        }
    }
}
