package dev.stardust.chunk.format;

import dev.stardust.chunk.format.FileNode.Kind;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.nio.charset.StandardCharsets;
import java.util.Map;
import org.apache.commons.compress.archivers.tar.TarArchiveEntry;
import org.apache.commons.compress.archivers.tar.TarArchiveInputStream;

/**
 * Applies one tar archive (ustar, GNU or pax, with extended attributes) as a layer to an in-memory file tree.
 */
final class TarLayer {
    private static final long MAX_FILES = 20_000_000;

    private final Target tree;
    private final Spool spool;

    /** Receives the entries of a tar. */
    interface Target {
        default void nextLayer() {}

        long files();

        void put(String path, FileNode node) throws IOException;

        void link(String path, String target) throws IOException;
    }

    TarLayer(Target tree, Spool spool) {
        this.tree = tree;
        this.spool = spool;
    }

    /**
     * Reads a whole tar.
     *
     * @param name the archive's name, for errors
     * @throws BadArchiveException if it is not a tar, is damaged, or has paths outside its root
     */
    void apply(String name, InputStream tar) throws IOException {
        apply(name, tar, false);
    }

    /** Reads a tar. If the caller verifies its digest, it needs no end marker: some image builders write none. */
    void apply(String name, InputStream tar, boolean hasDigest) throws IOException {
        tree.nextLayer();
        HeaderTap tap = new HeaderTap(tar);
        CheckedTar in = new CheckedTar(tap, StandardCharsets.ISO_8859_1);
        if (hasDigest) {
            in.allowMissingEndMarker();
        }
        String at = "its beginning";
        try {
            tap.begin();
            for (TarArchiveEntry e = in.getNextEntry(); e != null; e = in.getNextEntry()) {
                at = "'" + FileNames.ofLatin1(e.getName()) + "', before byte " + in.getBytesRead();
                if (tree.files() > MAX_FILES) {
                    throw new BadArchiveException("the archive has more than " + MAX_FILES + " files");
                }
                apply(e, in, tap.paxRecords());
                in.transferTo(OutputStream.nullOutputStream());
                tap.begin();
            }
            // A compressed stream has its checksum at the very end.
            tar.transferTo(OutputStream.nullOutputStream());
        } catch (BadArchiveException e) {
            throw new BadArchiveException(name + ", " + at + ": " + e.getMessage(), e);
        } catch (IOException | IllegalArgumentException e) {
            throw new BadArchiveException(
                    name + " is damaged at " + at + ": " + e.getMessage() + ". " + ImageFile.COPY_AGAIN, e);
        }
    }

    private void apply(TarArchiveEntry e, TarArchiveInputStream in, byte[] records) throws IOException {
        Map<String, byte[]> pax = PaxRecords.read(records);
        String path = name(e.getName(), pax.getOrDefault("GNU.sparse.name", pax.get("path")));
        String target = name(e.getLinkName(), pax.get("linkpath"));
        if (e.isLink()) {
            tree.link(path, target);
        } else if (e.isDirectory()) {
            tree.put(path, describe(new FileNode(Kind.DIRECTORY), e, pax));
        } else if (e.isSymbolicLink()) {
            tree.put(path, describe(new FileNode(Kind.SYMLINK), e, pax).to(target));
        } else if (e.isCharacterDevice() || e.isBlockDevice()) {
            Kind kind = e.isBlockDevice() ? Kind.BLOCK_DEVICE : Kind.CHARACTER_DEVICE;
            tree.put(path, describe(new FileNode(kind), e, pax).device(e.getDevMajor(), e.getDevMinor()));
        } else if (e.isFIFO()) {
            tree.put(path, describe(new FileNode(Kind.FIFO), e, pax));
        } else if (e.isFile() || e.isSparse()) {
            tree.put(path, describe(new FileNode(Kind.REGULAR), e, pax).with(spool.append(in)));
        } else if (!e.isGlobalPaxHeader()) {
            throw new BadArchiveException("unknown tar entry type " + e.getLinkFlag());
        }
    }

    /** Prefers the raw pax value, because the library decodes it as UTF-8 even if it is not. */
    private static String name(String read, byte[] pax) {
        return pax == null || pax.length == 0 ? FileNames.ofLatin1(read) : FileNames.of(pax);
    }

    private static FileNode describe(FileNode node, TarArchiveEntry e, Map<String, byte[]> pax)
            throws BadArchiveException {
        PaxRecords.addXattrs(node.xattrs(), pax);
        return node.owned(
                e.getMode(),
                e.getLongUserId(),
                e.getLongGroupId(),
                Math.floorDiv(e.getLastModifiedTime().toMillis(), 1000));
    }
}
