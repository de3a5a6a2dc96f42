package dev.stardust.chunk.s3;

import dev.stardust.chunk.chunk.ChunkCodec;
import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.chunk.StoredChunk;
import dev.stardust.chunk.crypto.DataKey;
import dev.stardust.chunk.manifest.Progress;
import dev.stardust.chunk.s3.BucketHealth.Activity;
import java.io.IOException;
import java.time.Instant;
import java.time.ZoneOffset;
import java.time.format.DateTimeFormatter;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Comparator;
import java.util.List;
import java.util.Locale;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.atomic.AtomicLong;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * Creates, reads and deletes the backups in a repository. A backup's object is written after its chunks, so a backup
 * that is listed can be restored. Methods block. Not thread safe.
 */
public final class BackupStore {
    /** Ends the name of a backup that lacks some unreadable objects. */
    public static final String PARTIAL = "-partial";

    /** Ends the name of a backup that has every object, but lacks writable binds that the user has not excluded. */
    public static final String WITHOUT_BINDS = "-without-binds";

    private static final DateTimeFormatter NAME =
            DateTimeFormatter.ofPattern("uuuuMMdd-HHmmss-SSS", Locale.ROOT).withZone(ZoneOffset.UTC);
    private static final Pattern KEY = Pattern.compile(PackRepository.CLUSTERS
            + "([\\w-]{1,64})/backups/(\\d{8}-\\d{6}-\\d{3}(?:-partial|-without-binds)?)\\.(plain|enc)");

    /** A backup in a listing. Its name is its start time in UTC. */
    public record Listed(String name, String cluster, boolean encrypted) {}

    /**
     * The result of an upload.
     *
     * @param bytes the stored size of the backup's chunks
     * @param uploadedBytes the part of it that the bucket lacked
     * @param warnings the damage that was found in the bucket, which other backups may suffer from
     */
    public record Written(long bytes, long uploadedBytes, List<String> warnings) {}

    /** The stored size of a backup's chunks, and the number of them that the bucket lacks or has only damaged. */
    public record Survey(long bytes, long lostChunks) {}

    /** Reads verified chunks from the cluster. */
    @FunctionalInterface
    public interface Source {
        /** Returns all of these chunks, or fails. */
        List<StoredChunk> read(List<ChunkId> ids) throws IOException;
    }

    /** The cluster cannot supply a chunk that the bucket lacks. */
    public static final class LostChunkException extends IOException {
        private static final long serialVersionUID = 1;

        LostChunkException(IOException cause) {
            super(cause.getMessage(), cause);
        }
    }

    private final PackRepository repository;

    /** The packs in which this store has found a chunk damaged. */
    private final Set<String> damagedPacks = new TreeSet<>();

    public BackupStore(PackRepository repository) {
        this.repository = repository;
    }

    /** Returns the start time of the backup with that name. */
    public static Instant timeOf(String name) {
        return Instant.from(NAME.parse(name.replace(PARTIAL, "").replace(WITHOUT_BINDS, "")));
    }

    public static boolean isComplete(String name) {
        return !name.endsWith(PARTIAL) && !name.endsWith(WITHOUT_BINDS);
    }

    /** Returns whether new backups are encrypted. */
    public boolean encrypts() throws IOException {
        return repository.key().isPresent();
    }

    public static String nameAt(Instant time) {
        return NAME.format(time);
    }

    /** Lists the backups of all clusters in a bucket, oldest first. */
    public static List<Listed> listAll(Bucket bucket) throws IOException {
        return list(bucket, PackRepository.CLUSTERS);
    }

    public List<Listed> list() throws IOException {
        return list(repository.bucket(), key(""));
    }

    private static List<Listed> list(Bucket bucket, String prefix) throws IOException {
        return bucket.list(prefix).stream()
                .flatMap(item -> parse(item.key()).stream())
                .sorted(Comparator.comparing(Listed::name))
                .toList();
    }

    static Optional<Listed> parse(String key) {
        return Optional.of(KEY.matcher(key))
                .filter(Matcher::matches)
                .map(parts -> new Listed(parts.group(2), parts.group(1), key.endsWith(Envelope.ENCRYPTED)));
    }

    /**
     * Uploads the chunks that the bucket lacks, and then the backup. The caller must hold back garbage collection.
     *
     * @param progress receives the stored bytes that are done, and an estimate of the total
     */
    public Written create(String name, BucketBackup backup, Source source, CollectionFence fence, Progress progress)
            throws IOException {
        return create(name, backup, source, fence, progress, false);
    }

    /** With {@code verify}, first reads every chunk back, and replaces those that are damaged. */
    public Written create(
            String name, BucketBackup backup, Source source, CollectionFence fence, Progress progress, boolean verify)
            throws IOException {
        // Waiting for a collection would deadlock, because the collection may be waiting for this backup.
        fence.revoke();
        repository.refreshWithout(fence.read().condemned());
        if (verify) {
            repository.recheckIndexes();
        }
        Written written = upload(backup, source, progress);
        long repairedBytes = verify ? verify(backup, source) : 0;
        write(name, backup);
        return new Written(written.bytes(), written.uploadedBytes() + repairedBytes, warnings());
    }

    /** Returns the bytes that were uploaded again. */
    private long verify(BucketBackup backup, Source source) throws IOException {
        try (PackWriter writer = new PackWriter(repository)) {
            ChunkBatches.forEach(backup, id -> readPiece(source, id), batch -> {
                List<ChunkId> damaged = List.copyOf(repository.unverifiable(batch, Set.of()));
                if (damaged.isEmpty()) {
                    return;
                }
                noteDamage(damaged);
                for (StoredChunk chunk : readChunks(source, damaged)) {
                    writer.add(chunk);
                }
                writer.flush();
                if (!repository.unverifiable(damaged, Set.of()).isEmpty()) {
                    throw new IOException(
                            "cannot verify the backup: " + repository.bucket().url()
                                    + " does not return the data that was just uploaded. Check the server, and that the"
                                    + " credentials may read objects");
                }
            });
            return writer.uploadedBytes();
        }
    }

    private void noteDamage(Collection<ChunkId> unusable) throws IOException {
        for (ChunkId id : unusable) {
            repository.index().locate(id).forEach(at -> damagedPacks.add(at.pack()));
        }
    }

    private List<String> warnings() {
        List<String> warnings = new ArrayList<>();
        if (!damagedPacks.isEmpty()) {
            warnings.add("the bucket has damaged packs (" + damagedPacks.size() + ", such as "
                    + damagedPacks.iterator().next()
                    + "). The data of this backup was uploaded again, but older backups may be incomplete");
        }
        String unreadable = repository.health().problem(Activity.INDEX);
        if (!unreadable.isEmpty()) {
            warnings.add("the bucket has an unreadable pack, so older backups may be incomplete: " + unreadable);
        }
        return warnings;
    }

    /** Looks for a backup's chunks in the indexes and the listing of the packs. It reads only the manifests. */
    public Survey survey(BucketBackup backup) throws IOException {
        repository.refresh();
        AtomicLong bytes = new AtomicLong();
        AtomicLong lost = new AtomicLong();
        ChunkBatches.forEach(backup, repository::fetch, batch -> {
            for (ChunkId id : batch) {
                if (repository.index().contains(id)) {
                    bytes.addAndGet(repository.index().locate(id).get(0).length());
                } else {
                    lost.incrementAndGet();
                }
            }
        });
        return new Survey(bytes.get(), lost.get());
    }

    /**
     * Uploads only the chunks, to find out which part of a backup caused a {@link LostChunkException}. The caller must still
     * hold back garbage collection since that {@link #create}.
     */
    public Written upload(BucketBackup backup, Source source, Progress progress) throws IOException {
        Source missingChunks = ids -> {
            noteDamage(ids);
            return readChunks(source, ids);
        };
        try (PackWriter writer = new PackWriter(repository)) {
            long bytes = new BackupUpload(repository, writer, id -> readPiece(source, id), missingChunks, progress)
                    .run(backup);
            return new Written(bytes, writer.uploadedBytes(), warnings());
        }
    }

    private byte[] readPiece(Source source, ChunkId id) throws IOException {
        try {
            return ChunkCodec.decode(readChunks(source, List.of(id)).get(0));
        } catch (LostChunkException e) {
            if (!repository.index().contains(id)) {
                throw e;
            }
            return repository.fetch(id);
        }
    }

    private static List<StoredChunk> readChunks(Source source, List<ChunkId> ids) throws LostChunkException {
        try {
            return source.read(ids);
        } catch (IOException e) {
            throw new LostChunkException(e);
        }
    }

    private void write(String name, BucketBackup backup) throws IOException {
        Optional<DataKey> key = repository.key();
        String object = name + Envelope.suffix(key);
        if (key.isEmpty()) {
            repository.digests().setDigest(name, backup.digest());
        }
        repository.bucket().put(key(object), Envelope.BACKUP.seal(object, backup.encode(), key));
        if (!readObject(object).equals(Optional.of(backup))) {
            throw new IOException(repository.bucket().url() + " did not store backup " + name + ": try again");
        }
    }

    /** Returns a backup, or empty if it does not exist. */
    public Optional<BucketBackup> find(String name) throws IOException {
        // Only an encrypted backup is authenticated. The third attempt finds a backup that has just been encrypted.
        for (String suffix : List.of(Envelope.ENCRYPTED, Envelope.PLAIN, Envelope.ENCRYPTED)) {
            Optional<BucketBackup> backup = readObject(name + suffix);
            if (backup.isPresent()) {
                return backup;
            }
        }
        return Optional.empty();
    }

    public BucketBackup read(String name) throws IOException {
        return find(name).orElseThrow(() -> missing(name));
    }

    /** Never returns a plain object in place of a backup that was listed as encrypted. */
    public BucketBackup read(Listed listed) throws IOException {
        return listed.encrypted()
                ? readObject(listed.name() + Envelope.ENCRYPTED).orElseThrow(() -> missing(listed.name()))
                : read(listed.name());
    }

    private IOException missing(String name) {
        return new IOException(
                "backup " + name + " is no longer in " + repository.bucket().url());
    }

    private Optional<BucketBackup> readObject(String object) throws IOException {
        Optional<byte[]> sealed = repository.bucket().get(key(object), BucketBackup.MAX_BYTES);
        return sealed.isEmpty()
                ? Optional.empty()
                : Optional.of(BucketBackup.decode(Envelope.BACKUP.open(object, sealed.get(), repository.key())));
    }

    /** Rewrites a plain backup with the repository's key, if this cluster wrote exactly that backup. */
    void encrypt(String name) throws IOException {
        Optional<BucketBackup> plain = readObject(name + Envelope.PLAIN);
        if (plain.isPresent() && repository.key().isPresent()) {
            if (readObject(name + Envelope.ENCRYPTED).isEmpty()) {
                if (!repository.digests().digestOf(name).equals(plain.get().digest())) {
                    repository.digests().setDigest(name, ""); // Hosts then report it, and request no more collections.
                    return;
                }
                write(name, plain.get());
            }
            repository.bucket().delete(key(name + Envelope.PLAIN));
            repository.digests().setDigest(name, "");
        }
    }

    /** Deletes a backup. Its chunks remain until the next garbage collection. */
    public void delete(String name) throws IOException {
        repository.bucket().delete(key(name + Envelope.PLAIN));
        repository.bucket().delete(key(name + Envelope.ENCRYPTED));
        repository.digests().setDigest(name, "");
    }

    private String key(String object) {
        return repository.prefix() + "backups/" + object;
    }
}
