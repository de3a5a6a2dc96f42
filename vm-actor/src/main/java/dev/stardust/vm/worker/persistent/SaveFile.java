package dev.stardust.vm.worker.persistent;

import dev.stardust.chunk.store.NativeFile;
import dev.stardust.cluster.file.AtomicWrite;
import dev.stardust.hypervisor.memory.MemoryBlock;
import dev.stardust.vm.worker.save.Commit;
import dev.stardust.vm.worker.save.SaveFormat;
import dev.stardust.vm.worker.save.SaveWriter;
import dev.stardust.vm.worker.save.SavedPages;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;

/** A VM's save file, open for appending. A new file replaces the previous one at its first commit. Not thread-safe. */
final class SaveFile implements AutoCloseable {
    /** Small files are not worth rewriting. */
    private static final long SLACK_BYTES = 16 << 20;

    private final NativeFile file;
    private final SavedPages pages;
    private final SaveWriter writer;
    private boolean installed;
    private boolean syncFailed;
    private long committed;

    /** Takes ownership of the arguments. */
    SaveFile(NativeFile file, SavedPages pages, SaveWriter writer) {
        this.file = file;
        this.pages = pages;
        this.writer = writer;
        installed = file.path().endsWith(SaveFormat.FILE);
        committed = writer.position();
    }

    /** Starts a file that will hold all pages of the block. */
    static SaveFile create(Path directory, byte[] key, MemoryBlock block) throws IOException {
        NativeFile file = createTemporary(directory);
        try {
            SaveWriter writer = SaveWriter.create(file::write, key);
            SavedPages pages = new SavedPages(block);
            pages.nominateAll();
            return new SaveFile(file, pages, writer);
        } catch (IOException e) {
            file.close();
            throw e;
        }
    }

    static NativeFile createTemporary(Path directory) throws IOException {
        if (Files.notExists(directory)) {
            throw new IOException("the directory " + directory + " is missing: if it is in --saves-dir, mount its"
                    + " device. 'stardust tier ls' shows the device");
        }
        Path path = directory.resolve(SaveFormat.FILE + ".new");
        Files.deleteIfExists(path);
        return NativeFile.create(path);
    }

    SavedPages pages() {
        return pages;
    }

    SaveWriter writer() {
        return writer;
    }

    long writePages() throws IOException {
        return writer.writePages(pages);
    }

    long uncommittedBytes() {
        return writer.position() - committed;
    }

    /** Returns whether the file is that many times larger than its current pages. */
    boolean exceeds(int factor) {
        return writer.position() > factor * pages.liveBytes() + SLACK_BYTES;
    }

    /** Returns whether appending is futile: a sync has failed, which may have dropped any write, or the file was removed. */
    boolean isBroken() {
        return syncFailed || (installed && !Files.exists(file.path().resolveSibling(SaveFormat.FILE)));
    }

    boolean isInstalled() {
        return installed;
    }

    /** Completes a save durably. */
    void commit(Commit commit) throws IOException {
        if (uncommittedBytes() > 0) {
            sync(file::sync);
        }
        writer.commit(commit, true);
        sync(file::sync);
        if (!installed) {
            AtomicWrite.to(file.path().resolveSibling(SaveFormat.FILE)).publish(file.path());
            installed = true;
            sync(() -> NativeFile.syncDirectory(file.path().getParent()));
        }
        committed = writer.position();
    }

    private interface Sync {
        void run() throws IOException;
    }

    private void sync(Sync sync) throws IOException {
        syncFailed = true;
        sync.run();
        syncFailed = false;
    }

    @Override
    public void close() throws IOException {
        writer.close();
        pages.close();
        file.close();
        if (!installed) {
            Files.deleteIfExists(file.path());
        }
    }
}
