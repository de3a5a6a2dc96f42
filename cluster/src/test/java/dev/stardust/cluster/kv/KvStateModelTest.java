package dev.stardust.cluster.kv;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.TreeMap;
import net.jqwik.api.ForAll;
import net.jqwik.api.Property;
import net.jqwik.api.domains.Domain;

@Domain(TxnArbitraries.class)
@Domain(net.jqwik.api.domains.DomainContext.Global.class)
class KvStateModelTest {
    @Property(tries = 1000, seed = "1")
    void matchesTheReferenceModel(@ForAll List<Txn> history) {
        KvState state = KvState.EMPTY;
        NaiveKvStore naive = new NaiveKvStore();
        long index = 0;
        for (Txn txn : history) {
            long term = 1 + index / 15;
            KvState.Applied applied = state.apply(term, ++index, txn);
            state = applied.state();
            assertEquals(naive.apply(term, txn), applied.result());
            assertEquals(naive.revision, state.revision());
            assertEquals(List.copyOf(naive.entries.values()), state.under(""));
            assertEquals(naive.views(), state.leaseViews());
        }
    }

    @Property(tries = 300, seed = "1")
    void watchEventsReproduceTheEntries(@ForAll List<Txn> history) {
        KvState state = KvState.EMPTY;
        TreeMap<String, Entry> follower = new TreeMap<>();
        int i = 0;
        for (Txn txn : history) {
            KvState.Applied applied = state.apply(1, ++i, txn);
            state = applied.state();
            for (WatchEvent event : applied.events()) {
                assertEquals(applied.result().revision(), event.revision());
                if (event instanceof WatchEvent.Written w) {
                    follower.put(w.entry().key(), w.entry());
                } else if (event instanceof WatchEvent.Deleted d) {
                    follower.remove(d.key());
                }
            }
            assertEquals(state.under(""), new ArrayList<>(follower.values()));
        }
    }

    @Property(tries = 200, seed = "1")
    void stateLoadedFromSnapshotBehavesTheSame(@ForAll List<Txn> history, @ForAll List<Txn> later) throws IOException {
        KvState state = KvState.EMPTY;
        long index = 0;
        for (Txn txn : history) {
            state = state.apply(1, ++index, txn).state();
        }
        Path file = Files.createTempFile("kvStore", ".snapshot");
        KvState copy;
        try {
            KvSnapshot.write(state, file);
            copy = KvSnapshot.read(file);
        } finally {
            Files.delete(file);
        }
        assertEquals(state.index(), copy.index());
        for (Txn txn : later) {
            KvState.Applied a = state.apply(2, ++index, txn);
            KvState.Applied b = copy.apply(2, index, txn);
            assertEquals(a.result(), b.result());
            assertEquals(a.events(), b.events());
            state = a.state();
            copy = b.state();
        }
        assertEquals(state.under(""), copy.under(""));
        assertEquals(state.leaseViews(), copy.leaseViews());
    }

    @Property(tries = 500, seed = "1")
    void transactionsRoundTrip(@ForAll Txn txn) throws IOException {
        assertEquals(txn, TxnCodec.decode(TxnCodec.encode(txn)));
    }
}
