package dev.stardust.cluster.security.keys;

import dev.stardust.cluster.kv.Change;
import dev.stardust.cluster.kv.KvState;
import dev.stardust.cluster.kv.Op;
import dev.stardust.cluster.kv.StateCipher;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.function.UnaryOperator;
import java.util.stream.Collectors;

/**
 * The key store's entries in the cluster state. They are JSON strings under {@code settings/}, because the garbage
 * collector of older nodes refuses to run if it finds an unknown prefix.
 */
public final class KeyEntries {
    /** The entry with the id of the cluster key. It is also the prefix of the hosts' entries. */
    public static final String ID = "settings/cluster-key";

    /** The entry with the id of the key that was saved as a recovery key. */
    private static final String EXPORTED = ID + "-exported";

    /** The host has the key whose id follows. */
    static final String HOLDS = "holds ";

    /** The host lacks the key. Its public key follows. */
    static final String REQUESTS = "requests ";

    /** The cluster key follows, encrypted for the host's request. */
    static final String SEALED = "sealed ";

    private KeyEntries() {}

    /** Returns the name of a host's entry. */
    public static String of(String host) {
        return ID + "/" + host;
    }

    /** Returns the id of the cluster key; empty if the cluster has none. */
    public static Optional<String> id(KvState state) {
        return read(state, ID, "");
    }

    /** Returns the hosts, alive or not, that last reported having the cluster key. */
    public static Set<String> holders(KvState state) {
        Optional<String> id = id(state);
        return state.under(of("")).stream()
                .filter(entry ->
                        id.isPresent() && read(state, entry.key(), HOLDS).equals(id))
                .map(entry -> entry.key().substring(of("").length()))
                .collect(Collectors.toSet());
    }

    /**
     * Returns the change that abandons a lost cluster key, so that the next use creates a new key. Its result is the
     * id of the lost key. Fails with CONFLICT if any host, even one that is down, may still have the key.
     *
     * @param names returns the name of the host with a given id
     */
    public static Change<String> reset(KvState state, UnaryOperator<String> names) {
        if (isEncryptionStarted(state)) {
            throw new ClusterException(
                    ErrorCode.CONFLICT,
                    "cannot reset the cluster key: all data of this cluster is encrypted with it. To restore the"
                            + " key on a host, start its node with --recovery-key-file");
        }
        String id = id(state)
                .orElseThrow(() -> new ClusterException(
                        ErrorCode.NOT_FOUND, "this cluster has no cluster key to reset: the first use creates one"));
        List<String> holders = holders(state).stream().map(names).sorted().toList();
        if (!holders.isEmpty()) {
            throw new ClusterException(
                    ErrorCode.CONFLICT,
                    "cannot reset the cluster key: it still exists on " + String.join(", ", holders)
                            + ". If such a host is down, start its node. Only if it is permanently lost, run 'stardust node rm --force HOST'");
        }
        return new Change<>(
                state.under(ID).stream()
                        .map(entry -> state.unchanged(entry.key()))
                        .toList(),
                List.of(new Op.Delete(ID)),
                id);
    }

    /** Returns whether the present cluster key was saved as a recovery key. */
    public static boolean isExported(KvState state) {
        return id(state).isPresent() && read(state, EXPORTED, "").equals(id(state));
    }

    public static Op exported(String id) {
        return put(EXPORTED, id);
    }

    public static boolean isEncryptionStarted(KvState state) {
        return state.get(StateCipher.ENTRY).isPresent();
    }

    /** Returns whether all hosts encrypt their new data. */
    public static boolean isEncryptionOn(KvState state) {
        return read(state, StateCipher.ENTRY, "on").isPresent();
    }

    public static Op encryption(boolean onAllHosts) {
        return put(StateCipher.ENTRY, onAllHosts ? "on" : "started");
    }

    /** Returns the rest of an entry's text, if the text starts with {@code stage}. */
    static Optional<String> read(KvState state, String name, String stage) {
        return state.get(name)
                .map(entry -> entry.value().replace("\"", ""))
                .filter(text -> text.startsWith(stage))
                .map(text -> text.substring(stage.length()));
    }

    /** Returns the operation that writes an entry. The text must need no JSON escapes. */
    static Op put(String name, String text) {
        return new Op.Put(name, '"' + text + '"');
    }
}
