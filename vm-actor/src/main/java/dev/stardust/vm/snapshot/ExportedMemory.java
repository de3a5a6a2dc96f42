package dev.stardust.vm.snapshot;

import dev.stardust.chunk.manifest.Manifest;
import dev.stardust.chunk.manifest.PageRuns;
import dev.stardust.chunk.manifest.PatchedManifest;
import dev.stardust.chunk.store.ChunkSink;
import dev.stardust.hypervisor.libc.Libc;
import dev.stardust.hypervisor.libc.MappedMemory;
import dev.stardust.hypervisor.libc.OpenFlags;
import dev.stardust.hypervisor.memory.DirtyBitmap;
import dev.stardust.hypervisor.memory.TouchedPages;
import dev.stardust.vm.worker.protocol.BaseExport;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.util.BitSet;
import java.util.Optional;

/**
 * The RAM of an export, stored as chunks.
 *
 * @param copiedBytes the bytes that were copied and hashed
 */
record ExportedMemory(PatchedManifest manifest, long copiedBytes) {
    private static final int THREADS = 2;

    /** Stores the RAM that a worker has written to a directory. An incremental export is completed from its parent. Blocks. */
    static ExportedMemory store(Path directory, long length, Optional<ParentMemory> parent, ChunkSink sink)
            throws IOException {
        int fd = Libc.open(directory.resolve(BaseExport.MEMORY).toString(), OpenFlags.READ_ONLY);
        try (MappedMemory mapped = MappedMemory.readOnly(fd, length)) {
            DirtyBitmap data = DirtyBitmap.forBytes(length);
            TouchedPages.ofFile(fd, length, data);
            Manifest stored = parent.map(memory -> memory.manifest().extents()).orElse(null);
            if (Files.notExists(directory.resolve(BaseExport.WINDOWS))) {
                Manifest all = PageRuns.storeSparse(mapped.address(), length, data::nextSet, stored, sink, THREADS);
                return new ExportedMemory(PatchedManifest.of(all), all.dataBytes());
            }
            ParentMemory before =
                    parent.orElseThrow(() -> new IOException("the worker exported only part of the memory. Try again"));
            BitSet windows = bits(directory.resolve(BaseExport.WINDOWS), data.pages() / PageRuns.WINDOW_PAGES);
            Path pagesFile = directory.resolve(BaseExport.PAGES);
            BitSet single = Files.exists(pagesFile) ? bits(pagesFile, data.pages()) : new BitSet();
            if (single.cardinality() > before.maxPages()) {
                throw new IOException("the worker exported more single pages than it was allowed to. Try again");
            }
            Manifest runs = PageRuns.storeSparse(
                    mapped.address(), length, page -> nextInWindows(page, data, windows), stored, sink, THREADS);
            Manifest pages = PageRuns.storePages(mapped.address(), length, single, sink, THREADS);
            return new ExportedMemory(before.patched(windows, runs, pages), runs.dataBytes() + pages.dataBytes());
        } finally {
            Libc.C.close(fd);
        }
    }

    /** Returns the first page from this one on that has data and lies in one of the windows, or -1. */
    private static long nextInWindows(long from, DirtyBitmap data, BitSet windows) {
        long page = data.nextSet(from);
        while (page >= 0 && !windows.get((int) (page / PageRuns.WINDOW_PAGES))) {
            page = data.nextSet(page + 1);
        }
        return page;
    }

    private static BitSet bits(Path file, long count) throws IOException {
        try (InputStream in = Files.newInputStream(file, LinkOption.NOFOLLOW_LINKS)) {
            return BitSet.valueOf(in.readNBytes((int) (count / Byte.SIZE + 1)));
        }
    }
}
