package dev.stardust.vm.memory.persistent;

import dev.stardust.chunk.chunk.Blake3;
import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.chunk.FastCdc;
import dev.stardust.chunk.chunk.NativeBuffer;
import dev.stardust.chunk.manifest.Manifest;
import dev.stardust.chunk.manifest.ManifestFiles;
import dev.stardust.chunk.manifest.ManifestStore;
import dev.stardust.chunk.store.ChunkSink;
import dev.stardust.chunk.store.ChunkTier;
import dev.stardust.chunk.store.NativeFile;
import dev.stardust.chunk.store.file.TemporaryDirectory;
import dev.stardust.cluster.security.KeyWrapper;
import dev.stardust.hypervisor.machine.Resources;
import dev.stardust.hypervisor.memory.MemoryBlock;
import dev.stardust.vm.spec.StoredSave;
import dev.stardust.vm.worker.save.SaveFormat;
import dev.stardust.vm.worker.save.SaveReader;
import dev.stardust.vm.worker.save.SaveWriter;
import dev.stardust.vm.worker.save.SavedPages;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;

/** Copies save files to the chunk store, where they stay encrypted. Methods block, and need a garbage collection hold. */
public final class StoredSaves {
    private static final int CHUNK_BYTES = FastCdc.MAX_CHUNK_BYTES;

    private final ChunkTier chunks;
    private final KeyWrapper keys;
    private final Path temporary;

    public StoredSaves(ChunkTier chunks, KeyWrapper keys, Path temporary) {
        this.chunks = chunks;
        this.keys = keys;
        this.temporary = temporary;
    }

    /**
     * Stores the start of a file durably, and returns its manifest. A file only grows, so chunks at fixed offsets are
     * shared with its earlier copies.
     *
     * @param earlier a copy that may be a prefix of the file, which is then not read again; or null
     */
    String write(NativeFile file, long length, StoredSave earlier, ChunkSink sink) throws IOException {
        // A manifest cannot be empty, but a rejected file can.
        Manifest.Builder manifest = Manifest.builder(Math.max(1, length));
        try (NativeBuffer chunk = new NativeBuffer(CHUNK_BYTES)) {
            long at = earlier == null || !earlier.exists() ? 0 : addPrefix(file, length, earlier, manifest, chunk);
            for (; at < length; at += CHUNK_BYTES) {
                int bytes = (int) Math.min(CHUNK_BYTES, length - at);
                file.read(at, chunk.address(), bytes);
                ChunkId id = Blake3.hash(chunk.address(), bytes);
                sink.put(id, chunk.buffer().slice(0, bytes));
                manifest.add(at, bytes, id);
            }
            ChunkId root = ManifestStore.write(manifest.build(), sink);
            sink.sync();
            return root.hex();
        }
    }

    /** Comparing the last whole chunk is enough, because a record is never encrypted to the same bytes twice. */
    private long addPrefix(NativeFile file, long length, StoredSave earlier, Manifest.Builder into, NativeBuffer chunk)
            throws IOException {
        Manifest old = ManifestStore.read(ChunkId.ofHex(earlier.manifest()), chunks);
        int last = old.count() - 2;
        if (last < 0 || old.end(last) > length) {
            return 0;
        }
        file.read(old.offset(last), chunk.address(), old.length(last));
        if (!Blake3.hash(chunk.address(), old.length(last)).equals(old.id(last))) {
            return 0;
        }
        for (int i = 0; i <= last; i++) {
            into.add(old.offset(i), old.length(i), old.id(i));
        }
        return old.end(last);
    }

    /** Returns a copy that has only the current content, under a key that protects nothing else. */
    public StoredSave reencrypt(StoredSave save) throws IOException {
        if (!save.exists()) {
            return save;
        }
        try (TemporaryDirectory work = TemporaryDirectory.in(Files.createDirectories(temporary), "memory-");
                Resources opened = new Resources()) {
            ManifestFiles.copy(
                    chunks, ChunkId.ofHex(save.manifest()), work.path().resolve("old"));
            NativeFile old = opened.add(NativeFile.openRead(work.path().resolve("old")));
            SaveReader reader = opened.add(new SaveReader(old, keys.unwrap(save.key(), save.manifest())));
            SaveReader.Save last = reader.last(save.sequence(), true);
            MemoryBlock block = opened.add(MemoryBlock.create(
                    MemoryBlock.Kind.PERSISTENT, 0, last.commit().deviceBytes()));
            reader.load(last, opened.add(new SavedPages(block)));

            byte[] key = SaveFormat.newKey();
            NativeFile fresh = opened.add(NativeFile.create(work.path().resolve("new")));
            SaveWriter writer = opened.add(SaveWriter.create(fresh::write, key));
            SavedPages pages = opened.add(new SavedPages(block));
            pages.nominateAll();
            writer.writePages(pages);
            writer.commit(last.commit().numbered(1), false);
            String manifest = write(fresh, writer.position(), null, chunks);
            return new StoredSave(manifest, keys.wrap(SaveFormat.fileKey(key, fresh), manifest), 1, save.approved());
        }
    }
}
