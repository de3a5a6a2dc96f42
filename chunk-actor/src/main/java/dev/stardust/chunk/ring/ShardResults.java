package dev.stardust.chunk.ring;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.chunk.StoredChunk;
import dev.stardust.chunk.ring.ChunkShard.Done;
import dev.stardust.chunk.ring.ChunkShard.Failed;
import dev.stardust.chunk.ring.ChunkShard.Refused;
import dev.stardust.chunk.ring.ChunkShard.Response;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Consumer;

/** Collects the shard actors' results for one request, and runs a callback when all have arrived. */
final class ShardResults {
    private final List<StoredChunk> chunks = new ArrayList<>();
    private final List<ChunkId> lacking = new ArrayList<>();
    private final Consumer<ShardResults> then;
    private int awaited;
    private long currentEpoch;
    private String failure = "";

    ShardResults(int awaited, Consumer<ShardResults> then) {
        this.awaited = awaited;
        this.then = then;
    }

    /** Adds a result. If it is the last one, runs the callback and returns true. */
    boolean add(Response answer) {
        if (answer instanceof Done done) {
            chunks.addAll(done.chunks());
            lacking.addAll(done.lacking());
        } else if (answer instanceof Refused refused) {
            currentEpoch = Math.max(currentEpoch, refused.current());
        } else if (answer instanceof Failed failed) {
            failure = failed.reason();
        }
        awaited--;
        if (awaited > 0) {
            return false;
        }
        then.accept(this);
        return true;
    }

    List<StoredChunk> chunks() {
        return chunks;
    }

    List<ChunkId> lacking() {
        return lacking;
    }

    /** 0 unless a shard refused the epoch. */
    long currentEpoch() {
        return currentEpoch;
    }

    /** Empty unless a shard failed. */
    String failure() {
        return failure;
    }
}
