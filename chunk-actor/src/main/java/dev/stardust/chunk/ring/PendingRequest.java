package dev.stardust.chunk.ring;

import dev.stardust.chunk.ring.ChunkMessages.ChunksWanted;
import dev.stardust.chunk.ring.ChunkMessages.Reply;
import dev.stardust.chunk.ring.ChunkMessages.RequestFailed;
import dev.stardust.chunk.ring.ChunkMessages.WrongEpoch;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;

/**
 * Holds the responses to one chunk request: the final one, and an optional intermediate one. A response may arrive
 * before the caller waits for it.
 */
final class PendingRequest {
    private final String host;
    private final long epoch;
    private final long timeoutMs;
    private final CompletableFuture<Reply> first = new CompletableFuture<>();
    private final CompletableFuture<Reply> last = new CompletableFuture<>();

    PendingRequest(String host, long epoch, long timeoutMs) {
        this.host = host;
        this.epoch = epoch;
        this.timeoutMs = timeoutMs;
    }

    <R extends Reply> CompletableFuture<R> first(Class<R> type) {
        return typed(first.orTimeout(timeoutMs, TimeUnit.MILLISECONDS), type);
    }

    <R extends Reply> CompletableFuture<R> last(Class<R> type) {
        return typed(last.orTimeout(timeoutMs, TimeUnit.MILLISECONDS), type);
    }

    /** Returns a final response that has to wait for chunks in transit. */
    <R extends Reply> CompletableFuture<R> last(Class<R> type, TransferTimeouts timeouts) {
        return typed(timeouts.watch(host, last), type);
    }

    private <R extends Reply> CompletableFuture<R> typed(CompletableFuture<Reply> reply, Class<R> type) {
        return reply.thenApply(answer -> {
            if (!type.isInstance(answer)) {
                throw new ChunkTransferException(
                        "host " + host + " sent an unexpected type of response to a chunk request");
            }
            return type.cast(answer);
        });
    }

    void take(Reply reply) {
        if (reply instanceof ChunksWanted) {
            first.complete(reply);
        } else if (reply instanceof WrongEpoch wrong) {
            fail(new RetryLaterException("the chunk placement is changing: host " + host + " has ring epoch "
                    + wrong.current() + ", but this host has epoch " + epoch));
        } else if (reply instanceof RequestFailed failed) {
            String reason = "host " + host + ": " + failed.reason();
            fail(failed.busy() ? new RetryLaterException(reason) : new ChunkTransferException(reason));
        } else {
            last.complete(reply);
        }
    }

    void fail(Throwable failure) {
        first.completeExceptionally(failure);
        last.completeExceptionally(failure);
    }
}
