package dev.stardust.ops.node;

import dev.stardust.cluster.kv.Entry;
import dev.stardust.cluster.kv.KvState;
import dev.stardust.cluster.membership.HostAddress;
import dev.stardust.cluster.membership.HostDirectory;
import dev.stardust.vm.state.Kind;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Supplier;

/**
 * The addresses at which this node reaches the other hosts. A host can register a new address only after Raft has reached
 * it there, so a verified address overrides the host's entry until that entry is written again. Thread-safe.
 */
final class AddressBook {
    /** @param entry the host's entry at the time when the address was noted */
    private record Known(Entry entry, HostAddress address) {}

    private final Supplier<KvState> state;
    private final Map<String, Known> known = new ConcurrentHashMap<>();

    AddressBook(Supplier<KvState> state) {
        this.state = state;
    }

    Optional<HostAddress> find(String host) {
        return entry(host).map(entry -> known.compute(
                        host,
                        (id, last) -> last != null && last.entry().equals(entry)
                                ? last
                                : new Known(entry, HostDirectory.parse(entry).orElse(null)))
                .address());
    }

    /** Returns the API addresses of all hosts, by host id. */
    Map<String, String> all() {
        Map<String, String> all = new TreeMap<>();
        for (Entry entry : state.get().under(HostDirectory.HOSTS)) {
            String host = entry.key().substring(HostDirectory.HOSTS.length());
            find(host).ifPresent(address -> all.put(host, api(address)));
        }
        return all;
    }

    /** Returns false if the host is not in this node's cluster state. */
    boolean note(String host, HostAddress address) {
        Optional<Entry> entry = entry(host);
        entry.ifPresent(current -> known.put(host, new Known(current, address)));
        return entry.isPresent();
    }

    /** A leaving host loses its entry before its vote, so Raft still needs its address. */
    private Optional<Entry> entry(String host) {
        KvState now = state.get();
        return now.get(Kind.HOSTS.key(host)).or(() -> now.get(HostDirectory.FORMER + host));
    }

    static String api(HostAddress address) {
        return address.host() + ":" + address.httpPort();
    }
}
