package dev.stardust.chaos.bench.sizes;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.chunk.StoredChunk;
import dev.stardust.chunk.manifest.Progress;
import dev.stardust.chunk.s3.BackupDigests;
import dev.stardust.chunk.s3.BackupStore;
import dev.stardust.chunk.s3.Bucket;
import dev.stardust.chunk.s3.BucketBackup;
import dev.stardust.chunk.s3.BucketUrl;
import dev.stardust.chunk.s3.CollectionFence;
import dev.stardust.chunk.s3.PackRepository;
import dev.stardust.chunk.store.ChunkStore;
import dev.stardust.ops.resource.Uploads.State;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.Random;
import java.util.Set;
import java.util.stream.Stream;

/** A bucket in a local directory, which only one process uses. It therefore needs no fence against garbage collection. */
record DirectoryBucket(Path directory) implements Bucket, CollectionFence, BackupDigests {
    /** Returns the repository as a node sees it after its start. */
    PackRepository open() {
        return new PackRepository(this, "generated", Optional::empty, this, Runnable::run, new Random());
    }

    void backUp(PackRepository repository, ChunkStore store, ChunkId manifest) throws IOException {
        new BackupStore(repository)
                .create(
                        BackupStore.nameAt(Instant.now()),
                        new BucketBackup(List.of(manifest), List.of(), ""),
                        ids -> read(store, ids),
                        this,
                        Progress.NONE);
    }

    private static List<StoredChunk> read(ChunkStore store, List<ChunkId> ids) throws IOException {
        List<StoredChunk> chunks = new ArrayList<>();
        for (ChunkId id : ids) {
            chunks.add(store.getStored(id).orElseThrow());
        }
        return chunks;
    }

    /** Checks the latest backup as a restore does before it starts the VMs, which then fetch their chunks. */
    void restore() throws IOException {
        try (PackRepository repository = open()) {
            BackupStore backups = new BackupStore(repository);
            List<BackupStore.Listed> all = backups.list();
            long lost = backups.survey(backups.read(all.get(all.size() - 1))).lostChunks();
            if (lost > 0) {
                throw new IOException("the backup lacks " + lost + " chunks");
            }
        }
    }

    @Override
    public BucketUrl url() {
        return new BucketUrl("generated", "", "", "none");
    }

    @Override
    public Optional<byte[]> get(String key, int maxBytes) throws IOException {
        return get(key, 0, maxBytes);
    }

    @Override
    public Optional<byte[]> get(String key, long offset, int length) throws IOException {
        try (InputStream in = Files.newInputStream(directory.resolve(key))) {
            in.skipNBytes(offset);
            return Optional.of(in.readNBytes(length));
        } catch (NoSuchFileException e) {
            return Optional.empty();
        }
    }

    @Override
    public void put(String key, byte[] content, int length) throws IOException {
        Files.createDirectories(directory.resolve(key).getParent());
        Files.write(directory.resolve(key), Arrays.copyOf(content, length));
    }

    @Override
    public List<Item> list(String prefix) throws IOException {
        try (Stream<Path> files = Files.walk(Files.createDirectories(directory))) {
            return files.filter(Files::isRegularFile)
                    .map(file -> new Item(
                            directory.relativize(file).toString(), file.toFile().length()))
                    .filter(item -> item.key().startsWith(prefix))
                    .sorted(Comparator.comparing(Item::key))
                    .toList();
        }
    }

    @Override
    public void delete(String key) throws IOException {
        Files.deleteIfExists(directory.resolve(key));
    }

    @Override
    public State read() {
        return new State(false, Set.of());
    }

    @Override
    public void acquire(String collection) {}

    @Override
    public void revoke() {}

    @Override
    public boolean condemn(String collection, BucketUrl bucket, Set<String> packs) {
        return true;
    }

    @Override
    public String digestOf(String backup) {
        return "";
    }

    @Override
    public void setDigest(String backup, String digest) {}
}
