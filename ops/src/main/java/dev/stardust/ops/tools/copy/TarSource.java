package dev.stardust.ops.tools.copy;

import dev.stardust.chunk.format.CheckedTar;
import dev.stardust.vm.guest.agent.ArchiveEntry;
import dev.stardust.vm.guest.agent.ArchiveRecord;
import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.CharacterCodingException;
import java.nio.charset.StandardCharsets;
import java.util.ArrayDeque;
import java.util.Arrays;
import java.util.concurrent.TimeUnit;
import org.apache.commons.compress.archivers.tar.TarArchiveEntry;
import org.apache.commons.compress.archivers.tar.TarArchiveInputStream;

/** A copy source that presents a tar stream as the contents of a directory. */
final class TarSource implements Source {
    private static final int PIECE_BYTES = 64 << 10;
    private static final int MODES = 07777;

    private final TarArchiveInputStream tar;
    private final byte[] buffer = new byte[PIECE_BYTES];

    /** Records to return before reading more of the stream. */
    private final ArrayDeque<ArchiveRecord> ready = new ArrayDeque<>();

    /** The directories that contain the last entry. Paths are in ISO 8859-1. */
    private final ArrayDeque<ArchiveEntry> folders = new ArrayDeque<>();

    private boolean inFile;

    public TarSource(InputStream in) {
        tar = new CheckedTar(in, StandardCharsets.ISO_8859_1);
        open(directory("", 0755, -1, -1, System.currentTimeMillis() / 1000));
    }

    private static ArchiveEntry directory(String path, int mode, long owner, long group, long seconds) {
        return new ArchiveEntry(
                bytes(path), ArchiveEntry.mode(true, false, mode), owner, group, 0, seconds, 0, false, null, null);
    }

    private static byte[] bytes(String path) {
        return path.getBytes(StandardCharsets.ISO_8859_1);
    }

    private static String path(ArchiveEntry entry) {
        return new String(entry.path(), StandardCharsets.ISO_8859_1);
    }

    private void open(ArchiveEntry directory) {
        folders.push(directory);
        ready.add(directory.toRecord());
    }

    private void closeLast() {
        ArchiveEntry last = folders.pop();
        ready.add(new ArchiveEntry(
                        last.path(), last.mode(), last.owner(), last.group(), 0, last.seconds(), 0, true, null, null)
                .toRecord());
    }

    @Override
    public ArchiveRecord next() throws IOException {
        while (ready.isEmpty()) {
            int n = inFile ? tar.readNBytes(buffer, 0, buffer.length) : 0;
            if (n > 0) {
                return new ArchiveRecord(ArchiveRecord.DATA, Arrays.copyOf(buffer, n));
            }
            TarArchiveEntry entry = tar.getNextEntry();
            inFile = false;
            if (entry == null) {
                while (!folders.isEmpty()) {
                    closeLast();
                }
                ready.add(ArchiveRecord.end());
            } else {
                add(entry);
            }
        }
        return ready.poll();
    }

    private void add(TarArchiveEntry entry) throws IOException {
        String path = inTree(entry.getName());
        if (path.isEmpty()) {
            return; // The root directory is already open.
        }
        int mode = entry.getMode() & MODES;
        long seconds = entry.getLastModifiedTime().to(TimeUnit.SECONDS);
        while (!path.startsWith(path(folders.peek()) + "/")) {
            closeLast();
        }
        for (int slash = path.indexOf('/', path(folders.peek()).length() + 1);
                slash > 0;
                slash = path.indexOf('/', slash + 1)) {
            open(directory(path.substring(0, slash), 0755, -1, -1, seconds));
        }
        if (entry.isDirectory()) {
            open(directory(path, mode, entry.getLongUserId(), entry.getLongGroupId(), seconds));
            return;
        }
        boolean special = entry.isCharacterDevice() || entry.isBlockDevice() || entry.isFIFO();
        inFile = entry.isFile() && !special && !entry.isLink() && !entry.isSymbolicLink();
        ready.add(new ArchiveEntry(
                        bytes(path),
                        special ? mode | 0010000 : ArchiveEntry.mode(false, entry.isSymbolicLink(), mode),
                        entry.getLongUserId(),
                        entry.getLongGroupId(),
                        entry.getSize(),
                        seconds,
                        0,
                        false,
                        entry.isSymbolicLink() ? bytes(asBytes(entry.getLinkName())) : null,
                        special || entry.isSymbolicLink()
                                ? null
                                : bytes(entry.isLink() ? inTree(entry.getLinkName()) : path))
                .toRecord());
    }

    /** Normalizes a tar entry name to a path with a leading slash, and rejects "..". */
    private static String inTree(String name) throws IOException {
        StringBuilder path = new StringBuilder();
        for (String part : asBytes(name).split("/")) {
            if (part.equals("..")) {
                throw new CopyException("the tar entry " + name + " points outside the target directory");
            }
            if (!part.isEmpty() && !part.equals(".")) {
                path.append('/').append(part);
            }
        }
        return path.toString();
    }

    /** Returns the name with one character per byte. Names from pax headers arrive decoded and are encoded again. */
    private static String asBytes(String name) {
        boolean decoded = name.chars().anyMatch(c -> c > 0xff);
        if (!decoded) {
            try {
                StandardCharsets.UTF_8.newDecoder().decode(java.nio.ByteBuffer.wrap(bytes(name)));
            } catch (CharacterCodingException e) {
                decoded = true;
            }
        }
        return decoded ? new String(name.getBytes(StandardCharsets.UTF_8), StandardCharsets.ISO_8859_1) : name;
    }
}
