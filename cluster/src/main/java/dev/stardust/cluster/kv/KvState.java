package dev.stardust.cluster.kv;

import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import org.pcollections.AmortizedPQueue;
import org.pcollections.HashPMap;
import org.pcollections.HashTreePMap;
import org.pcollections.TreePMap;
import org.pcollections.TreePSet;

/**
 * The cluster state after a prefix of the Raft log. It is immutable, so a snapshot can be written while later entries
 * apply. It is deterministic, so all peers that apply the same entries have the same state. It reads no clock: only a
 * log entry ends a lease.
 *
 * <p>The results of the last {@link #RESULT_WINDOW} transactions are part of the state, so a retried transaction
 * applies only once. A caller must stop retrying long before that many other transactions can have applied.
 */
public final class KvState {
    /**
     * The number of results that are remembered. It covers minutes of the busiest cluster, far more than any retry
     * deadline.
     */
    public static final int RESULT_WINDOW = 20_000;

    /** The state before the first entry. */
    public static final KvState EMPTY =
            new KvState(0, 0, 0, 0, TreePMap.empty(), TreePMap.empty(), HashTreePMap.empty(), AmortizedPQueue.empty());

    /** A live lease and the keys attached to it. */
    record Lease(long ttlMs, long renewRevision, TreePSet<String> keys) {}

    /** The result of applying one entry. {@code events} are in the order in which they happened. */
    public record Applied(KvState state, TxnResult result, List<WatchEvent> events) {}

    private final long term;
    private final long index;
    private final long revision;

    /** The last revision before {@link #term}. A snapshot does not store it, and takes its own revision instead. */
    private final long termStart;

    private final TreePMap<String, Entry> entries;
    private final TreePMap<String, Lease> leases;
    private final HashPMap<String, TxnResult> results;
    private final AmortizedPQueue<String> resultOrder;

    KvState(
            long term,
            long index,
            long revision,
            long termStart,
            TreePMap<String, Entry> entries,
            TreePMap<String, Lease> leases,
            HashPMap<String, TxnResult> results,
            AmortizedPQueue<String> resultOrder) {
        this.term = term;
        this.index = index;
        this.revision = revision;
        this.termStart = termStart;
        this.entries = entries;
        this.leases = leases;
        this.results = results;
        this.resultOrder = resultOrder;
    }

    /** Raft term of the last applied transaction. */
    public long term() {
        return term;
    }

    /** Log index of the last applied transaction. */
    public long index() {
        return index;
    }

    public long revision() {
        return revision;
    }

    public Optional<Entry> get(String key) {
        return Optional.ofNullable(entries.get(key));
    }

    /** All entries under a prefix, ordered by key. */
    public List<Entry> under(String prefix) {
        List<Entry> found = new ArrayList<>();
        for (Map.Entry<String, Entry> e : entries.tailMap(prefix).entrySet()) {
            if (!e.getKey().startsWith(prefix)) {
                break;
            }
            found.add(e.getValue());
        }
        return found;
    }

    /** Returns a condition that holds until the key is written, created or deleted. */
    public Compare unchanged(String key) {
        Entry entry = entries.get(key);
        return entry == null ? new Compare.Absent(key) : new Compare.AtRevision(key, entry.modRevision());
    }

    public List<KvStore.LeaseView> leaseViews() {
        List<KvStore.LeaseView> views = new ArrayList<>(leases.size());
        leases.forEach((id, lease) -> views.add(new KvStore.LeaseView(id, lease.ttlMs(), lease.renewRevision())));
        return views;
    }

    /** Whether a live lease has not been renewed in a term. Only the leader of that term can rely on the result. */
    public boolean awaitsRenewal(String lease, long inTerm) {
        Lease found = leases.get(lease);
        return found != null && found.renewRevision() <= startOf(inTerm);
    }

    TreePMap<String, Entry> entries() {
        return entries;
    }

    private long startOf(long otherTerm) {
        return otherTerm > term ? revision : termStart;
    }

    TreePMap<String, Lease> leases() {
        return leases;
    }

    Map<String, TxnResult> results() {
        return results;
    }

    /** Request ids of {@link #results()}, oldest first. */
    Iterable<String> resultOrder() {
        return resultOrder;
    }

    /**
     * Applies one log entry.
     *
     * @param term the Raft term in which the entry was appended
     * @param index its log index, larger than that of any entry applied before
     */
    public Applied apply(long term, long index, Txn txn) {
        if (index <= this.index) {
            throw new IllegalStateException(
                    "log entry " + index + " is out of order: entry " + this.index + " was already applied");
        }
        TxnResult before = results.get(txn.requestId());
        if (before != null) {
            KvState same = new KvState(term, index, revision, startOf(term), entries, leases, results, resultOrder);
            return new Applied(same, before, List.of());
        }
        boolean held = true;
        for (Compare compare : txn.when()) {
            held &= holds(compare, term);
        }
        List<Op> ops = held ? txn.then() : txn.otherwise();
        Changes changes = new Changes();
        boolean possible = leasesAlive(ops);
        if (possible) {
            ops.forEach(changes::apply);
        }
        return changes.finish(term, index, txn.requestId(), held && possible, possible && !ops.isEmpty());
    }

    /** Returns whether these conditions hold in this state. */
    boolean meets(List<Compare> conditions) {
        return conditions.stream().allMatch(compare -> holds(compare, term));
    }

    private boolean holds(Compare compare, long inTerm) {
        if (compare instanceof Compare.Absent c) {
            return !entries.containsKey(c.key());
        } else if (compare instanceof Compare.AtRevision c) {
            Entry entry = entries.get(c.key());
            return entry != null && entry.modRevision() == c.modRevision();
        } else if (compare instanceof Compare.HasValue c) {
            Entry entry = entries.get(c.key());
            return entry != null && entry.value().equals(c.value());
        } else if (compare instanceof Compare.InTerm c) {
            return c.term() == inTerm;
        } else if (compare instanceof Compare.LeaseAlive c) {
            return leases.containsKey(c.lease());
        } else if (compare instanceof Compare.LeaseDead c) {
            return !leases.containsKey(c.lease());
        } else if (compare instanceof Compare.LeaseAtRevision c) {
            Lease lease = leases.get(c.lease());
            return lease != null && lease.renewRevision() == c.renewRevision();
        }
        throw new IllegalArgumentException("unknown condition " + compare);
    }

    /** Whether the lease of every put is alive at that point. Checked in advance, because a transaction is atomic. */
    private boolean leasesAlive(List<Op> ops) {
        Set<String> granted = new HashSet<>();
        Set<String> ended = new HashSet<>();
        for (Op op : ops) {
            if (op instanceof Op.LeaseRenew renew) {
                granted.add(renew.lease());
                ended.remove(renew.lease());
            } else if (op instanceof Op.LeaseEnd end) {
                ended.add(end.lease());
                granted.remove(end.lease());
            } else if (op instanceof Op.Put put && !put.lease().isEmpty()) {
                boolean alive = leases.containsKey(put.lease()) && !ended.contains(put.lease());
                if (!alive && !granted.contains(put.lease())) {
                    return false;
                }
            }
        }
        return true;
    }

    /** Builds the next state. */
    private final class Changes {
        private final long next = revision + 1;
        private final List<WatchEvent> events = new ArrayList<>();
        private TreePMap<String, Entry> newEntries = entries;
        private TreePMap<String, Lease> newLeases = leases;

        private void apply(Op op) {
            if (op instanceof Op.Put put) {
                put(put);
            } else if (op instanceof Op.Delete delete) {
                delete(delete.key());
            } else if (op instanceof Op.LeaseRenew renew) {
                Lease lease = newLeases.get(renew.lease());
                TreePSet<String> keys = lease == null ? TreePSet.empty() : lease.keys();
                newLeases = newLeases.plus(renew.lease(), new Lease(renew.ttlMs(), next, keys));
            } else if (op instanceof Op.LeaseEnd end) {
                endLease(end);
            } else {
                throw new IllegalArgumentException("unknown operation " + op);
            }
        }

        private void put(Op.Put put) {
            Entry old = newEntries.get(put.key());
            if (old != null) {
                unbind(old);
            }
            long created = old == null ? next : old.createRevision();
            Entry entry = new Entry(put.key(), put.value(), created, next, put.lease());
            newEntries = newEntries.plus(put.key(), entry);
            if (!put.lease().isEmpty()) {
                Lease lease = newLeases.get(put.lease());
                newLeases = newLeases.plus(
                        put.lease(),
                        new Lease(
                                lease.ttlMs(),
                                lease.renewRevision(),
                                lease.keys().plus(put.key())));
            }
            events.add(new WatchEvent.Written(entry, next));
        }

        private void delete(String key) {
            Entry old = newEntries.get(key);
            if (old != null) {
                unbind(old);
                newEntries = newEntries.minus(key);
                events.add(new WatchEvent.Deleted(key, next));
            }
        }

        private void unbind(Entry entry) {
            Lease lease = entry.lease().isEmpty() ? null : newLeases.get(entry.lease());
            if (lease != null) {
                newLeases = newLeases.plus(
                        entry.lease(),
                        new Lease(
                                lease.ttlMs(),
                                lease.renewRevision(),
                                lease.keys().minus(entry.key())));
            }
        }

        private void endLease(Op.LeaseEnd end) {
            Lease lease = newLeases.get(end.lease());
            if (lease == null) {
                return;
            }
            newLeases = newLeases.minus(end.lease());
            for (String key : lease.keys()) {
                newEntries = newEntries.minus(key);
                events.add(new WatchEvent.Deleted(key, next));
            }
            events.add(new WatchEvent.LeaseEnded(end.lease(), end.reason(), next));
        }

        private Applied finish(long term, long index, String requestId, boolean applied, boolean changed) {
            TxnResult result = new TxnResult(applied, changed ? next : revision, term);
            HashPMap<String, TxnResult> newResults = results.plus(requestId, result);
            AmortizedPQueue<String> newOrder = resultOrder.plus(requestId);
            if (newOrder.size() > RESULT_WINDOW) {
                newResults = newResults.minus(newOrder.peek());
                newOrder = newOrder.minus();
            }
            return new Applied(
                    new KvState(
                            term, index, result.revision(), startOf(term), newEntries, newLeases, newResults, newOrder),
                    result,
                    List.copyOf(events));
        }
    }
}
