package dev.stardust.vm.worker.export;

import dev.stardust.chunk.store.NativeFile;
import dev.stardust.hypervisor.libc.MappedMemory;
import dev.stardust.hypervisor.virtio.blk.DiskExtent;
import dev.stardust.hypervisor.virtio.blk.SharingRequests;
import dev.stardust.vm.spec.driver.DaxWindow;
import java.io.IOException;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;

/**
 * Resolves a Linux guest's requests to its DAX window, which shows the layers at their offsets on the root disk.
 *
 * @param window null for a disk without one
 */
record LayerMapper(DaxWindow window) implements SharingRequests.Mapper {
    @Override
    public long map(DiskExtent chunk) {
        boolean shown = window != null
                && window.parts().stream()
                        .anyMatch(layer ->
                                chunk.offset() >= layer.offset() && chunk.end() <= layer.offset() + layer.sizeBytes());
        return shown ? chunk.offset() : NO_ADDRESS;
    }

    /** The guest reads the layer files, so a copy in the memory tier would stay unused. Incomplete files need chunks. */
    @Override
    public long prefetch(long from, long to) throws IOException {
        if (window == null || window.loadsLazily()) {
            return from;
        }
        long rest = from;
        for (DaxWindow.Part layer : window.parts()) {
            long start = Math.max(from, layer.offset());
            long end = Math.min(to, layer.offset() + layer.sizeBytes());
            if (start < end) {
                try (NativeFile file = NativeFile.openRead(Path.of(layer.file()));
                        MappedMemory pages = file.map(false)) {
                    pages.readAhead(start - layer.offset(), end - start);
                } catch (NoSuchFileException moved) {
                    return rest; // The guest's mapping outlives the file's name.
                }
                rest = end;
            }
        }
        return rest;
    }
}
