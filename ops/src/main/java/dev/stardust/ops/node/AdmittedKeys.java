package dev.stardust.ops.node;

import dev.stardust.chunk.store.file.SealedJson;
import dev.stardust.cluster.kv.Entry;
import dev.stardust.cluster.kv.KvState;
import dev.stardust.ops.resource.Clusters.Admitted;
import dev.stardust.vm.state.Kind;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Comparator;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.function.Consumer;

/**
 * This node's copy of the list of admitted host keys. It is kept in a file, because the node needs it before it can
 * connect to its cluster. Thread-safe.
 */
final class AdmittedKeys {
    /** The entry of {@link Kind#ADMITTED_KEYS} that exists once the cluster requires host keys. */
    static final String REQUIRED = "required";

    private static final String KIND = "stardust-admitted-keys";
    private static final int VERSION = 1;
    private static final Comparator<Admitted> NEWEST =
            Comparator.comparingLong(Admitted::generation).thenComparingLong(Admitted::revision);

    private final Path file;
    private final Consumer<Set<String>> listener;
    private volatile Admitted list;

    /** @param listener receives the keys after each change */
    AdmittedKeys(Path data, Consumer<Set<String>> listener) throws IOException {
        file = data.resolve("admitted-keys.json");
        this.listener = listener;
        list = Files.exists(file) ? SealedJson.read(file, KIND, VERSION, Admitted.class) : null;
    }

    /** Returns empty while the cluster does not require host keys. */
    Optional<Admitted> list() {
        return Optional.ofNullable(list);
    }

    /** Returns the id of a key's host; empty text for a node that is joining. */
    static Optional<String> hostOf(KvState state, String key) {
        return state.get(Kind.ADMITTED_KEYS.key(key)).map(Entry::value);
    }

    static boolean isRemoved(KvState state, String key) {
        return hostOf(state, key)
                .filter(host -> state.get(Kind.REMOVED.key(host)).isPresent())
                .isPresent();
    }

    /** Returns the host of each key that no removal has shut out. */
    static Map<String, String> keysIn(KvState state) {
        Map<String, String> hosts = new TreeMap<>();
        state.under(Kind.ADMITTED_KEYS.key(""))
                .forEach(entry -> hosts.put(
                        entry.key().substring(Kind.ADMITTED_KEYS.key("").length()), entry.value()));
        hosts.keySet().removeIf(key -> key.equals(REQUIRED) || isRemoved(state, key));
        return hosts;
    }

    /** @param current whether the node has a majority, so that its state overrules what a single peer has claimed */
    void update(long generation, KvState state, boolean current) throws IOException {
        if (hostOf(state, REQUIRED).isPresent()) {
            update(new Admitted(generation, state.revision(), keysIn(state)), current);
        }
    }

    /** Adopts a list, which may be null, unless this one is newer. */
    void update(Admitted other) throws IOException {
        update(other, false);
    }

    /** The list takes effect even if it cannot be stored. */
    private synchronized void update(Admitted other, boolean overrules) throws IOException {
        Admitted before = list;
        if (other != null && (overrules || before == null || NEWEST.compare(other, before) > 0)) {
            list = other;
            if (before == null
                    || before.generation() != other.generation()
                    || !before.hosts().equals(other.hosts())) {
                listener.accept(other.hosts().keySet());
                SealedJson.write(file, KIND, VERSION, other);
            }
        }
    }

    /** Forgets the list of a cluster that this node has failed to join. */
    synchronized void clear() throws IOException {
        list = null;
        Files.deleteIfExists(file);
    }
}
