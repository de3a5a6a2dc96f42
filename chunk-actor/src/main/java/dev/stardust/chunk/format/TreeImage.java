package dev.stardust.chunk.format;

import com.fasterxml.jackson.databind.ObjectReader;
import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.chunk.FastCdc;
import dev.stardust.chunk.chunk.NativeBuffer;
import dev.stardust.chunk.format.TreeWriter.Trailer;
import dev.stardust.chunk.manifest.DataChunker;
import dev.stardust.chunk.manifest.ImportResult;
import dev.stardust.chunk.manifest.Manifest;
import dev.stardust.chunk.manifest.ManifestStore;
import dev.stardust.chunk.store.ChunkReader;
import dev.stardust.chunk.store.ChunkSink;
import dev.stardust.chunk.store.file.BulkInputStream;
import dev.stardust.chunk.store.file.Tool;
import dev.stardust.chunk.volume.ManifestVolume;
import dev.stardust.cluster.json.JsonMappers;
import dev.stardust.hypervisor.sandbox.ToolSandbox;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStream;
import java.io.InputStreamReader;
import java.io.OutputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/**
 * A file tree that is stored in the chunk store file by file, instead of as a disk. It preserves the same metadata as a
 * tar, and single files can be read from it.
 */
public final class TreeImage {
    private static final ObjectReader JSON = JsonMappers.STRICT.readerFor(TreeEntry.class);
    private static final int WINDOW_BYTES = 1 << 18;

    private final Manifest manifest;
    private final ManifestVolume bytes;
    private final Trailer trailer;

    private TreeImage(Manifest manifest, ManifestVolume bytes, Trailer trailer) {
        this.manifest = manifest;
        this.bytes = bytes;
        this.trailer = trailer;
    }

    /**
     * Durably stores the files of a directory, a tar, an OCI image layout or a docker archive.
     *
     * @param directory a directory for temporary files
     */
    public static ImportResult store(Path source, Path directory, ChunkSink sink, int threads) throws IOException {
        Files.createDirectories(directory);
        try (Spool spool = new Spool(directory, ArchiveImage.MAX_BYTES);
                DataChunker chunker = new DataChunker(sink, FastCdc.DISK, threads)) {
            MergedTree tree =
                    ArchiveImage.is(source) ? ArchiveImage.read(source, spool, directory) : ofDirectory(source, spool);
            Manifest manifest = chunker.finish(new TreeWriter(chunker).write(tree));
            ChunkId root = ManifestStore.write(manifest, sink);
            sink.sync();
            return new ImportResult(
                    root,
                    manifest,
                    manifest.sizeBytes(),
                    "",
                    manifest.count(),
                    chunker.newChunks(),
                    chunker.storedBytes());
        }
    }

    /** Reads a directory with tar, which captures all file metadata. */
    private static MergedTree ofDirectory(Path source, Spool spool) throws IOException {
        if (!Files.isDirectory(source)) {
            throw new BadArchiveException(source + " is not a directory, a tar archive or a container image");
        }
        MergedTree tree = new MergedTree();
        Tool.read(
                "tar",
                "to read " + source,
                List.of(
                        "tar",
                        "--create",
                        "--file=-",
                        "--format=posix",
                        "--numeric-owner",
                        "--xattrs",
                        "--xattrs-include=*",
                        "--sort=name",
                        "--directory=" + source,
                        "."),
                new ToolSandbox().archive(source),
                tar -> new TarLayer(tree, spool).apply(source.toString(), tar));
        return tree;
    }

    /**
     * Opens a stored tree.
     *
     * @param chunks must stay open while the tree is used
     * @return empty if the image is a disk
     */
    public static Optional<TreeImage> open(Manifest manifest, ChunkReader chunks) throws IOException {
        long at = manifest.sizeBytes() - Trailer.BYTES;
        if (at < 0) {
            return Optional.empty();
        }
        ManifestVolume bytes = ManifestVolume.of(manifest, chunks);
        try (NativeBuffer end = new NativeBuffer(Trailer.BYTES)) {
            bytes.read(at, end.address(), Trailer.BYTES);
            Trailer trailer = Trailer.of(end.buffer(), manifest.sizeBytes());
            return trailer == null ? Optional.empty() : Optional.of(new TreeImage(manifest, bytes, trailer));
        }
    }

    /** Returns the number of entries. */
    public long names() {
        return trailer.names();
    }

    /** Receives entries. */
    @FunctionalInterface
    public interface Visitor {
        /** Returns whether to continue. */
        boolean visit(TreeEntry entry) throws IOException;
    }

    /** Visits the entries in order, each directory before its contents. */
    public void forEach(Visitor visitor) throws IOException {
        try (BufferedReader listing = new BufferedReader(
                new InputStreamReader(new Part(trailer.listingAt(), trailer.listingBytes()), StandardCharsets.UTF_8),
                WINDOW_BYTES)) {
            boolean going = true;
            for (String line = listing.readLine(); going && line != null; line = listing.readLine()) {
                going = visitor.visit(entry(line.getBytes(StandardCharsets.UTF_8)));
            }
        }
    }

    /** Parses an untrusted line of a listing, and rejects paths outside the tree. */
    static TreeEntry entry(byte[] line) throws IOException {
        TreeEntry entry = JSON.readValue(line);
        if (entry == null || entry.kind() == null) {
            throw new BadArchiveException("the file tree is damaged: an entry of its listing has no file type");
        }
        MergedTree.parts(entry.path());
        if (entry.kind().equals(TreeEntry.LINK)) {
            MergedTree.parts(entry.target());
        }
        return entry;
    }

    /**
     * Returns the entry at a path, resolving a hard link to its target.
     *
     * @throws NoSuchFileException if there is no such entry
     */
    public TreeEntry find(String path) throws IOException {
        TreeEntry entry = named(path);
        if (!entry.kind().equals(TreeEntry.LINK)) {
            return entry;
        }
        TreeEntry first = named(entry.target());
        if (first.kind().equals(TreeEntry.LINK)) {
            throw new BadArchiveException("the file tree is damaged: /" + entry.path() + " is a hard link to /"
                    + first.path() + ", which is itself a hard link");
        }
        return first;
    }

    private TreeEntry named(String path) throws IOException {
        String wanted = MergedTree.normal(path);
        TreeEntry[] found = new TreeEntry[1];
        forEach(entry -> {
            found[0] = entry.path().equals(wanted) ? entry : null;
            return found[0] == null;
        });
        if (found[0] == null) {
            throw new NoSuchFileException(path, null, "there is no such file in the tree");
        }
        return found[0];
    }

    /** Writes the bytes of a regular file. */
    public void copy(TreeEntry file, OutputStream to) throws IOException {
        if (file.isPacked()) {
            to.write(pack(file.at()).content(file.number()));
            return;
        }
        try (InputStream part = new Part(file.at(), file.sizeBytes())) {
            part.transferTo(to);
        }
    }

    private SmallFilePack pack(long at) throws IOException {
        int extent = manifest.firstEndingAfter(at);
        if (extent == manifest.count() || manifest.offset(extent) != at) {
            throw new BadArchiveException("the file tree is damaged: no pack of small files starts at byte " + at);
        }
        try (NativeBuffer whole = new NativeBuffer(manifest.length(extent))) {
            bytes.read(at, whole.address(), manifest.length(extent));
            return SmallFilePack.parse(whole.buffer());
        }
    }

    /** Writes the bytes of the small file with that BLAKE3; false if there is none in any pack. */
    public boolean copy(ChunkId hash, OutputStream to) throws IOException {
        long[] last = {-1};
        boolean[] found = new boolean[1];
        forEach(entry -> {
            if (entry.isPacked() && entry.at() != last[0]) {
                last[0] = entry.at();
                SmallFilePack pack = pack(entry.at());
                for (int i = 0; i < pack.count() && !found[0]; i++) {
                    if (pack.hash(i).equals(hash)) {
                        found[0] = true;
                        to.write(pack.content(i));
                    }
                }
            }
            return !found[0];
        });
        return found[0];
    }

    /** Writes the tree as a tar with extended attributes, and closes the stream. */
    public void exportTar(OutputStream to) throws IOException {
        try (TreeTar tar = new TreeTar(to, true)) {
            // The listing has the metadata of a linked file only at its first name.
            Map<String, FileNode> linked = new HashMap<>();
            forEach(entry -> {
                if (entry.kind().equals(TreeEntry.LINK)) {
                    linked.put(entry.target(), new FileNode(FileNode.Kind.REGULAR));
                }
                return true;
            });
            forEach(entry -> {
                if (entry.kind().equals(TreeEntry.LINK)) {
                    tar.write(entry.path(), linked.get(entry.target()), entry.target());
                } else {
                    FileNode node = node(entry);
                    linked.replace(entry.path(), node);
                    tar.write(entry.path(), node);
                }
                return true;
            });
        }
    }

    private FileNode node(TreeEntry entry) throws BadArchiveException {
        FileNode node = new FileNode(FileNode.Kind.of(entry.kind()))
                .owned(entry.mode(), entry.uid(), entry.gid(), entry.modifiedS())
                .to(entry.target())
                .device(entry.major(), entry.minor());
        node.xattrs().putAll(entry.xattrs());
        if (entry.sizeBytes() > 0) {
            node.with(new Content() {
                @Override
                public long sizeBytes() {
                    return entry.sizeBytes();
                }

                @Override
                public void copyTo(OutputStream to) throws IOException {
                    copy(entry, to);
                }
            });
        }
        return node;
    }

    /** Streams a byte range of the stored tree. */
    private final class Part extends BulkInputStream {
        private final NativeBuffer window = new NativeBuffer(WINDOW_BYTES);
        private final long end;
        private long at;

        Part(long at, long length) throws BadArchiveException {
            if (at < 0 || length < 0 || at > manifest.sizeBytes() - length) {
                throw new BadArchiveException(
                        "the file tree is damaged: " + length + " bytes at offset " + at + " lie outside the image");
            }
            this.at = at;
            end = at + length;
        }

        @Override
        public int read(byte[] into, int offset, int length) throws IOException {
            if (length == 0) {
                return 0;
            }
            int n = (int) Math.min(Math.min(length, WINDOW_BYTES), end - at);
            if (n == 0) {
                return -1;
            }
            bytes.read(at, window.address(), n);
            NativeBuffer.copy(window.address(), into, offset, n);
            at += n;
            return n;
        }
    }
}
