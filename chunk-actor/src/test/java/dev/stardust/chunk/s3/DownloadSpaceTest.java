package dev.stardust.chunk.s3;

import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.cluster.kv.KvState;
import dev.stardust.cluster.kv.KvStore;
import dev.stardust.cluster.kv.LeaseKeeper;
import dev.stardust.cluster.kv.Op;
import dev.stardust.cluster.kv.Txn;
import dev.stardust.cluster.kv.TxnResult;
import dev.stardust.cluster.kv.WatchEvent;
import java.io.File;
import java.io.IOException;
import java.util.List;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Consumer;
import org.junit.jupiter.api.Test;

class DownloadSpaceTest {
    private final KvStore registry = new LocalRegistry();

    private DownloadSpace host(String name, long freePercent) {
        return new DownloadSpace(registry, name, () -> new File(name) {
            @Override
            public long getTotalSpace() {
                return 100;
            }

            @Override
            public long getUsableSpace() {
                return freePercent;
            }
        });
    }

    private void commit(Op op) {
        registry.commit(new Txn(op.toString(), List.of(), List.of(op)))
                .toCompletableFuture()
                .join();
    }

    @Test
    void anotherHostPausesTheDownloadUntilItHasSpaceOrDies() throws IOException {
        DownloadSpace downloader = host("a", 50);
        commit(new Op.LeaseRenew(LeaseKeeper.leaseOf("b"), 10_000));
        assertThrows(IOException.class, host("a", 4)::require);
        host("b", 4).report(true);
        assertTrue(assertThrows(IOException.class, downloader::require)
                .getMessage()
                .contains("host b"));
        host("b", 5).report(true);
        downloader.require();
        host("b", 4).report(true);
        commit(new Op.LeaseEnd(LeaseKeeper.leaseOf("b"), "not renewed"));
        downloader.require();
    }

    private static final class LocalRegistry implements KvStore {
        private KvState state = KvState.EMPTY;

        @Override
        public CompletionStage<TxnResult> commit(Txn txn) {
            var applied = state.apply(1, state.index() + 1, txn);
            state = applied.state();
            return CompletableFuture.completedStage(applied.result());
        }

        @Override
        public CompletionStage<KvState> current() {
            return CompletableFuture.completedStage(state);
        }

        @Override
        public KvState now() {
            return state;
        }

        @Override
        public OptionalLong leaderTerm() {
            return OptionalLong.empty();
        }

        @Override
        public Optional<String> leader() {
            return Optional.empty();
        }

        @Override
        public Watch watch(Consumer<List<WatchEvent>> listener) {
            throw new UnsupportedOperationException();
        }
    }
}
