package dev.stardust.chunk.s3;

import dev.stardust.chunk.chunk.StoredChunk;
import java.io.IOException;
import java.util.concurrent.atomic.AtomicLong;

/** Collects chunks into packs, and uploads each pack while it fills the next one. Thread safe. */
public final class PackWriter implements AutoCloseable {
    private static final int CONCURRENT_UPLOADS = 2;

    private final PackRepository repository;
    private final Transfers uploads;
    private final AtomicLong uploadedBytes = new AtomicLong();
    private PackFormat.Builder pack;

    public PackWriter(PackRepository repository) {
        this.repository = repository;
        uploads = new Transfers(repository.threads(), CONCURRENT_UPLOADS);
    }

    /** Adds a verified chunk. It is in the bucket only after {@link #flush}. */
    public synchronized void add(StoredChunk chunk) throws IOException {
        if (pack == null) {
            pack = repository.newPack();
        }
        pack.add(chunk);
        if (pack.isFull()) {
            startUpload();
        }
    }

    public synchronized void flush() throws IOException {
        if (pack != null) {
            startUpload();
        }
        uploads.await();
    }

    private void startUpload() throws IOException {
        PackFormat.Builder full = pack;
        pack = null;
        uploads.start(() -> {
            repository.upload(full);
            uploadedBytes.addAndGet(full.size());
        });
    }

    long uploadedBytes() {
        return uploadedBytes.get();
    }

    /** Waits for the running uploads, and discards the unfinished pack. */
    @Override
    public void close() {
        uploads.close();
    }
}
