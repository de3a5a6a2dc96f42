package dev.stardust.cluster.security.keys;

import dev.stardust.cluster.registry.Op;
import dev.stardust.cluster.registry.RegistryState;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Collectors;

/**
 * The key store's entries in the cluster state. They are JSON strings under {@code settings/}, because the garbage
 * collector of older nodes refuses to run if it finds an unknown prefix.
 */
public final class KeyEntries {
    /** The entry with the id of the cluster key. It is also the prefix of the hosts' entries. */
    public static final String ID = "settings/cluster-key";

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
    public static Optional<String> id(RegistryState state) {
        return read(state, ID, "");
    }

    /** Returns the hosts, alive or not, that last reported having the cluster key. */
    public static Set<String> holders(RegistryState state) {
        Optional<String> id = id(state);
        return state.under(of("")).stream()
                .filter(entry ->
                        id.isPresent() && read(state, entry.key(), HOLDS).equals(id))
                .map(entry -> entry.key().substring(of("").length()))
                .collect(Collectors.toSet());
    }

    /** Returns the rest of an entry's text, if the text starts with {@code stage}. */
    static Optional<String> read(RegistryState state, String name, String stage) {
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
