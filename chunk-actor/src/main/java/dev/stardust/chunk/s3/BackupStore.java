package dev.stardust.chunk.s3;

import dev.stardust.chunk.chunk.ChunkCodec;
import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.chunk.StoredChunk;
import dev.stardust.chunk.crypto.DataKey;
import dev.stardust.chunk.manifest.Progress;
import dev.stardust.chunk.store.ChunkSource;
import java.io.IOException;
import java.time.Instant;
import java.time.ZoneOffset;
import java.time.format.DateTimeFormatter;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Locale;
import java.util.LongSummaryStatistics;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * Creates, reads and deletes the backups in a repository. A backup's object is written after its chunks, so a backup
 * that is listed is complete. Methods block.
 *
 * <p>Internal: not part of the supported API.
 */
public final class BackupStore {
    /** Ends the name of a backup that lacks some unreadable objects. */
    public static final String PARTIAL = "-partial";

    private static final DateTimeFormatter NAME =
            DateTimeFormatter.ofPattern("uuuuMMdd-HHmmss-SSS", Locale.ROOT).withZone(ZoneOffset.UTC);
    private static final Pattern KEY = Pattern.compile(
            PackRepository.CLUSTERS + "([\\w-]{1,64})/backups/(\\d{8}-\\d{6}-\\d{3}(?:-partial)?)\\.(plain|enc)");

    /** A backup in a listing. Its name is its start time in UTC. */
    public record Listed(String name, String cluster, boolean encrypted) {}

    /** The stored size of a backup's chunks, and the part of it that the bucket lacked. */
    public record Written(long bytes, long uploadedBytes) {}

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

    public BackupStore(PackRepository repository) {
        this.repository = repository;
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
        // Waiting for a collection would deadlock, because the collection may be waiting for this backup.
        fence.revoke();
        repository.refreshWithout(fence.read().condemned());
        Written written = upload(backup, source, progress);
        write(name, backup);
        return written;
    }

    /**
     * Uploads only the chunks, to find out which part of a backup caused a {@link LostChunkException}. The caller must still
     * hold back garbage collection since that {@link #create}.
     */
    public Written upload(BucketBackup backup, Source source, Progress progress) throws IOException {
        ChunkSource pieces = id -> readPiece(source, id);
        long total = ChunkBatches.forEach(backup, pieces, batch -> {});
        LongSummaryStatistics done = new LongSummaryStatistics();
        try (PackWriter writer = new PackWriter(repository)) {
            ChunkBatches.forEach(backup, pieces, batch -> {
                List<ChunkId> missing = new ArrayList<>();
                for (ChunkId id : batch) {
                    if (repository.index().contains(id)) {
                        done.accept(repository.index().locate(id).get(0).length());
                    } else {
                        missing.add(id);
                    }
                }
                for (StoredChunk chunk : readChunks(source, missing)) {
                    writer.add(chunk);
                    done.accept(chunk.bytes().remaining());
                }
                progress.bytes(done.getSum(), Math.round(done.getAverage() * (double) total));
            });
            writer.flush();
            return new Written(done.getSum(), writer.uploadedBytes());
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
