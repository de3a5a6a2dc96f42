package dev.stardust.ops.tools.copy;

import dev.stardust.vm.guest.agent.ArchiveEntry;
import dev.stardust.vm.guest.agent.ArchiveRecord;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.util.ArrayDeque;
import java.util.HashSet;
import java.util.Set;
import java.util.function.Consumer;
import java.util.function.LongConsumer;

/**
 * Streams the entries of one {@code stardust cp} from a source to a target. A guest is untrusted, so each entry must be
 * a direct child of the currently open directory. This prevents writes outside the target through symbolic links.
 */
public final class Copy {
    private static final int ALL_PERMISSIONS = 07777;

    /** Drops the setuid, setgid and sticky bits from files that are copied to this machine. */
    private static final int HARMLESS_PERMISSIONS = 0777;

    private final Source source;
    private final Target target;
    private final boolean owners;
    private final int permissions;
    private final Consumer<String> skipped;
    private final LongConsumer progress;

    /** The open directories. Paths are decoded as ISO 8859-1, which preserves every byte. */
    private final ArrayDeque<String> folders = new ArrayDeque<>();

    private final Set<String> linked = new HashSet<>();
    private byte[] root;
    private boolean begun;
    private boolean inFile;
    private boolean skipping;
    private long done;
    private volatile boolean stopped;

    /**
     * Prepares a copy.
     *
     * @param owners whether to preserve numeric owners
     * @param toHost whether the target is on this machine
     * @param skipped receives a message for each entry that cannot be copied
     * @param progress receives the number of bytes copied so far
     */
    public Copy(
            Source source,
            Target target,
            boolean owners,
            boolean toHost,
            Consumer<String> skipped,
            LongConsumer progress) {
        this.source = source;
        this.target = target;
        this.owners = owners;
        this.permissions = toHost ? HARMLESS_PERMISSIONS : ALL_PERMISSIONS;
        this.skipped = skipped;
        this.progress = progress;
    }

    /** Cancels the copy, which is then rolled back. */
    public void stop() {
        stopped = true;
    }

    /**
     * Runs the copy.
     *
     * @param name the source's name when it is copied into a directory
     * @param contents whether to copy only the contents of a source directory
     * @param typed the target as the user typed it
     * @param parents whether missing parent directories of the target may be created
     */
    public void run(String name, boolean contents, String typed, boolean parents) throws IOException {
        try {
            ArchiveRecord record = source.next();
            if (record.type() != ArchiveRecord.ENTRY) {
                source.finish();
                throw new CopyException("there is nothing to copy");
            }
            ArchiveEntry first = ArchiveEntry.of(record);
            String kept = contents && first.isDirectory() ? "" : name;
            ArchiveEntry there = target.place();
            root = there == null
                    ? (kept.isEmpty() ? "." : kept).getBytes(StandardCharsets.UTF_8)
                    : Destination.of(first, kept, typed, there, parents);
            for (; record.type() != ArchiveRecord.END; record = source.next()) {
                take(record);
                requireNotCancelled();
            }
            requireNotCancelled();
            give(record);
        } catch (IOException e) {
            undo(e);
            throw e;
        }
        target.finish();
        source.finish();
    }

    private void requireNotCancelled() throws CopyException {
        if (stopped) {
            throw new CopyException("the copy was interrupted");
        }
    }

    /** Writes a record. If that fails, finishing the target reports the real cause. */
    private void give(ArchiveRecord record) throws IOException {
        try {
            target.put(record);
        } catch (IOException e) {
            target.finish();
            throw e;
        }
    }

    /** Finishing the target without an END record rolls the copy back. */
    private void undo(IOException why) {
        try {
            target.finish();
        } catch (IOException e) {
            why.addSuppressed(e);
        }
    }

    private void take(ArchiveRecord record) throws IOException {
        switch (record.type()) {
            case ArchiveRecord.ENTRY -> entry(ArchiveEntry.of(record));
            case ArchiveRecord.DATA, ArchiveRecord.HOLE -> {
                if (!inFile && !skipping) {
                    throw new IOException("invalid copy stream: file data arrived without a file entry");
                }
                if (inFile) {
                    give(record);
                    done += record.type() == ArchiveRecord.DATA ? record.payload().length : record.length();
                    progress.accept(done);
                }
            }
            default -> throw new IOException("invalid copy stream: unknown record type " + record.type());
        }
    }

    private void entry(ArchiveEntry entry) throws IOException {
        String path = new String(entry.path(), StandardCharsets.ISO_8859_1);
        inFile = false;
        skipping = false;
        if (entry.isDirectory() && entry.again()) {
            if (!path.equals(folders.poll())) {
                throw new IOException("invalid copy stream: it closes a directory that is not open");
            }
        } else {
            requireInDirectory(path);
        }
        String same = entry.same() == null ? null : new String(entry.same(), StandardCharsets.ISO_8859_1);
        if (entry.isDirectory()) {
            if (!entry.again()) {
                folders.push(path);
            }
        } else if (entry.isFile()) {
            if (same != null && !same.equals(path) && !linked.contains(same)) {
                throw new IOException("invalid copy stream: a hard link refers to a file that was not sent");
            }
            if (path.equals(same)) {
                linked.add(path);
                same = null;
            }
            inFile = same == null;
        } else if (!entry.isLink()) {
            skipping = true;
            skipped.accept("skipping " + new String(Destination.joined(root, entry.path()), StandardCharsets.UTF_8)
                    + ": it is a device, a socket or a pipe");
            return;
        }
        ArchiveEntry placed = entry.at(
                placed(entry.path()), same == null ? null : placed(same.getBytes(StandardCharsets.ISO_8859_1)));
        give((owners ? placed.with(permissions) : placed.withoutOwner(permissions)).toRecord());
    }

    private byte[] placed(byte[] path) {
        boolean top = root.length == 1 && root[0] == '/' && path.length > 0;
        return top ? path : Destination.joined(root, path);
    }

    private void requireInDirectory(String path) throws IOException {
        if (!begun && path.isEmpty()) {
            begun = true;
            return;
        }
        String parent = folders.peek();
        String name = parent != null && path.startsWith(parent + "/") ? path.substring(parent.length() + 1) : "";
        if (name.isEmpty() || name.contains("/") || name.equals(".") || name.equals("..")) {
            throw new IOException("invalid copy stream: an entry lies outside its parent directory");
        }
    }
}
