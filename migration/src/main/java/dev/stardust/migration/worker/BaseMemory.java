package dev.stardust.migration.worker;

import dev.stardust.hypervisor.libc.Libc;
import dev.stardust.hypervisor.libc.MappedMemory;
import dev.stardust.hypervisor.libc.OpenFlags;
import dev.stardust.hypervisor.memory.DirtyBitmap;
import dev.stardust.hypervisor.memory.TouchedPages;
import dev.stardust.migration.page.PageRange;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;

/**
 * A read-only mapping of a saved memory file. For a clone, it shows the base as it was before the guest wrote to it.
 */
final class BaseMemory implements AutoCloseable {
    private final MappedMemory mapping;

    private BaseMemory(MappedMemory mapping) {
        this.mapping = mapping;
    }

    /**
     * Maps the base.
     *
     * @param path the base's memory file; null if the VM has no base
     * @throws IOException if its size differs from the guest's memory
     */
    static BaseMemory map(String path, PageRange memory) throws IOException {
        if (path == null) {
            return new BaseMemory(null);
        }
        long bytes = (long) memory.pages() * MappedMemory.PAGE_SIZE;
        if (Files.size(Path.of(path)) != bytes) {
            throw new IOException(
                    "the size of base " + path + " differs from the VM's memory size of " + bytes + " bytes");
        }
        return map(path);
    }

    /** Maps a memory file of any size. */
    static BaseMemory map(String path) throws IOException {
        long bytes = Files.size(Path.of(path));
        int fd = Libc.open(path, OpenFlags.READ_ONLY);
        try {
            return new BaseMemory(MappedMemory.readOnly(fd, bytes));
        } finally {
            Libc.C.close(fd);
        }
    }

    /** Adds the pages of a memory file that are not holes. */
    static void addData(String path, DirtyBitmap pages) {
        int fd = Libc.open(path, OpenFlags.READ_ONLY);
        try {
            TouchedPages.ofFile(fd, pages.pages() * MappedMemory.PAGE_SIZE, pages);
        } finally {
            Libc.C.close(fd);
        }
    }

    /** Returns the mapped pages, or null without a base. */
    PageRange range() {
        return mapping == null
                ? null
                : new PageRange(mapping.address(), Math.toIntExact(mapping.length() / MappedMemory.PAGE_SIZE));
    }

    @Override
    public void close() {
        if (mapping != null) {
            mapping.close();
        }
    }
}
