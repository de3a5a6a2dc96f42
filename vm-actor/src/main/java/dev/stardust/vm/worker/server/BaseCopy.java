package dev.stardust.vm.worker.server;

import dev.stardust.chunk.store.NativeFile;
import dev.stardust.hypervisor.machine.LocalMachine;
import dev.stardust.hypervisor.memory.DirtyBitmap;
import dev.stardust.hypervisor.memory.GuestMemory;
import java.io.IOException;
import java.nio.file.Path;

/** Copies a saved memory into the RAM of a new machine, which then does not depend on the file. */
final class BaseCopy {
    private static final int MAX_READ_BYTES = 1 << 30;

    private BaseCopy() {}

    static void fill(LocalMachine machine, String file) throws IOException {
        GuestMemory memory = machine.memoryToFill();
        try (NativeFile saved = NativeFile.openRead(Path.of(file))) {
            if (saved.size() != memory.sizeBytes()) {
                throw new IOException(file + " does not have the size of the VM's memory");
            }
            for (long at = saved.nextData(0), end; at < saved.size(); at = saved.nextData(end)) {
                end = saved.nextHole(at);
                for (long from = at; from < end; from += MAX_READ_BYTES) {
                    saved.read(from, memory.address() + from, Math.min(MAX_READ_BYTES, end - from));
                }
                machine.filled(at >> DirtyBitmap.PAGE_SHIFT, (end - at) >> DirtyBitmap.PAGE_SHIFT);
            }
        }
    }
}
