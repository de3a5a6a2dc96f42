package dev.stardust.vm.storage;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.store.ChunkSink;
import dev.stardust.cluster.background.TaskProgress;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.concurrent.atomic.AtomicLong;

/** A chunk sink that counts how many new bytes the wrapped sink has stored, and reports all bytes as progress. */
public final class CountingSink implements ChunkSink {
    private final ChunkSink sink;
    private final AtomicLong storedBytes = new AtomicLong();

    private final TaskProgress progress;

    public CountingSink(ChunkSink sink, TaskProgress progress) {
        this.progress = progress;
        this.sink = sink;
    }

    @Override
    public int put(ChunkId id, ByteBuffer raw) throws IOException {
        progress.advance(raw.remaining());
        int grown = sink.put(id, raw);
        storedBytes.addAndGet(grown);
        return grown;
    }

    @Override
    public void skip(int bytes) throws IOException {
        progress.advance(bytes);
    }

    @Override
    public void sync() throws IOException {
        sink.sync();
    }

    public long storedBytes() {
        return storedBytes.get();
    }
}
