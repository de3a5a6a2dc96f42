package dev.stardust.cluster.kv;

/** A change to the cluster state that this node has applied. Watches receive these events in revision order. */
public sealed interface WatchEvent {
    long revision();

    /** Whether a watch on {@code prefix} receives this event. */
    default boolean concerns(String prefix) {
        return true;
    }

    /** A key was written. */
    record Written(Entry entry, long revision) implements WatchEvent {
        @Override
        public boolean concerns(String prefix) {
            return entry.key().startsWith(prefix);
        }
    }

    /** A key was deleted, by a transaction or because its lease ended. */
    record Deleted(String key, long revision) implements WatchEvent {
        @Override
        public boolean concerns(String prefix) {
            return key.startsWith(prefix);
        }
    }

    /** A lease ended: its holder is dead as far as the cluster is concerned. */
    record LeaseEnded(String lease, String reason, long revision) implements WatchEvent {}

    /** Events were missed (snapshot installed, this node was away): read everything again. */
    record Resync(long revision) implements WatchEvent {}
}
