package dev.stardust.vm.worker.persistent;

import dev.stardust.hypervisor.machine.ExtensibleMachine;
import dev.stardust.hypervisor.memory.DirtyBitmap;
import dev.stardust.hypervisor.memory.MemoryBlock;
import dev.stardust.vm.worker.save.Commit;
import java.io.IOException;
import java.nio.file.Path;
import java.util.HashSet;
import java.util.Set;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Saves a memory block as of one point in time. It writes the changed pages while the guest runs, and pauses the guest
 * only for the pages that changed meanwhile. Callers hold this object's monitor.
 */
final class MemorySaver {
    private static final Logger LOG = LoggerFactory.getLogger(MemorySaver.class);
    private static final int MAX_ROUNDS = 4;

    /** This many pages take about a millisecond to write. */
    private static final int FEW_PAGES = 256;

    /** A file is rewritten when it is this many times larger than its current pages. A reboot waits for that only rarely. */
    private static final int GROWTH = 2;

    private static final int GROWTH_AT_SHUTDOWN = 6;

    final MemoryBlock block;
    final GuestRegions regions;
    final Path directory;
    final byte[] key;

    private final ExtensibleMachine machine;
    private final boolean writtenOutside;
    private final DirtyBitmap dirty;

    /** The candidate pages of all files and streams that follow the dirty log. */
    private final Set<DirtyBitmap> followers = new HashSet<>();

    private SaveFile file;
    private Commit last = Commit.NONE;
    private long nextSequence;
    private int pins;

    /** Runs before the guest is paused for a save. */
    Runnable beforePause = () -> {};

    /** {@code writtenOutside} means that another process, which no dirty log covers, can write to the block. */
    MemorySaver(
            ExtensibleMachine machine,
            MemoryBlock block,
            GuestRegions regions,
            Path directory,
            byte[] key,
            boolean writtenOutside) {
        this.machine = machine;
        this.block = block;
        this.regions = regions;
        this.directory = directory;
        this.key = key;
        this.writtenOutside = writtenOutside;
        dirty = DirtyBitmap.forBytes(block.sizeBytes());
    }

    /** Takes over a file that has all pages, and commits it as not clean, which it is if the worker dies now. */
    void start(SaveFile opened, long sequence) throws IOException {
        file = opened;
        follow(opened.pages().candidates());
        nextSequence = sequence;
        commit(opened, false);
    }

    /** Returns the VM's file; null before {@link #start}. */
    SaveFile file() {
        return file;
    }

    /** Postpones rewrites until {@link #unpin}: a snapshot needs the file, and a paused guest must not wait for one. */
    void pin() {
        pins++;
    }

    void unpin() {
        pins--;
    }

    void follow(DirtyBitmap pages) {
        followers.add(pages);
    }

    void unfollow(DirtyBitmap pages) {
        followers.remove(pages);
    }

    /** Returns the current regions, with the number, time and size of the last save. */
    Commit state() {
        return regions.commit(last.sequence(), last.savedAtMs(), last.writtenBytes(), false);
    }

    /** Returns the commit for a snapshot or a migration. */
    Commit copyCommit() {
        return regions.commit(nextSequence++, System.currentTimeMillis(), 0, false);
    }

    /** Passes the dirty pages to all followers. Returns false if it had to nominate all pages. */
    boolean collect() {
        block.deviceDirty().drainInto(dirty); // Includes the freed pages, which are no longer touched.
        boolean exact = !writtenOutside && machine.collectDirty(block, dirty);
        if (!exact) {
            block.addTouched(dirty);
        }
        followers.forEach(dirty::orInto);
        dirty.clear();
        return exact;
    }

    /** Saves, unless the guest keeps running and nothing has changed. */
    void save(boolean stopped) throws IOException {
        if (file.isBroken()) {
            rewrite(stopped);
            return;
        }
        if (pins == 0 && file.exceeds(stopped ? GROWTH_AT_SHUTDOWN : GROWTH)) {
            try {
                rewrite(stopped);
                return;
            } catch (IOException e) {
                if (file.isBroken()) {
                    throw e;
                }
                LOG.warn("cannot rewrite the save file, so it keeps growing: {}", e.getMessage());
            }
        }
        saveTo(file, stopped);
    }

    private void rewrite(boolean stopped) throws IOException {
        SaveFile fresh = SaveFile.create(directory, key, block);
        follow(fresh.pages().candidates());
        try {
            saveTo(fresh, stopped);
        } finally {
            SaveFile obsolete = fresh.isInstalled() ? file : fresh;
            file = fresh.isInstalled() ? fresh : file;
            unfollow(obsolete.pages().candidates());
            obsolete.close();
        }
    }

    private void saveTo(SaveFile target, boolean stopped) throws IOException {
        if (!stopped) {
            preCopy(target);
            if (target.isInstalled() && target.uncommittedBytes() == 0 && state().equals(last)) {
                return;
            }
            beforePause.run();
        }
        IOException[] failure = {null};
        machine.whilePaused(() -> {
            try {
                collect();
                target.writePages();
            } catch (IOException e) {
                failure[0] = e;
            }
        });
        if (failure[0] != null) {
            throw failure[0];
        }
        commit(target, stopped);
    }

    /** Writes changed pages while the guest runs, as long as each round halves them. */
    void preCopy(SaveFile target) throws IOException {
        long before = Long.MAX_VALUE;
        for (int round = 0; round < MAX_ROUNDS; round++) {
            collect();
            long written = target.writePages();
            if (written <= FEW_PAGES || written > before / 2) {
                return;
            }
            before = written;
        }
    }

    private void commit(SaveFile target, boolean stopped) throws IOException {
        Commit commit = regions.commit(nextSequence++, System.currentTimeMillis(), target.uncommittedBytes(), stopped);
        target.commit(commit);
        last = commit;
    }
}
