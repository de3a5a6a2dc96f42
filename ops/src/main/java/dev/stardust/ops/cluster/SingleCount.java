package dev.stardust.ops.cluster;

import com.fasterxml.jackson.databind.node.ObjectNode;
import dev.stardust.cluster.kv.KvState;
import dev.stardust.cluster.kv.Op;
import dev.stardust.vm.state.CopyEntry;
import dev.stardust.vm.state.Json;
import dev.stardust.vm.state.Kind;
import java.util.OptionalLong;
import java.util.Set;

/**
 * The number of chunks whose only live replica is on one host, stored as the field {@code single} of that host's {@link
 * CopyEntry}. The count refers to the current hash ring. The rest of the entry may still describe the previous
 * replication pass, because the next pass starts minutes after a host is lost.
 *
 * @param epoch the epoch of the ring that the count refers to
 * @param away the ring members that were down at the time
 */
public record SingleCount(long epoch, Set<String> away, long chunks) {
    private record Field(SingleCount single) {}

    public SingleCount {
        away = Set.copyOf(away);
    }

    /** Returns the count that a host reported, if it refers to the current ring and live hosts. */
    public static OptionalLong toldBy(String host, KvState state, CopyEntry due) {
        return state.get(Kind.COPIES.key(host)).stream()
                .map(entry -> Json.read(entry.value(), Field.class).single())
                .filter(count -> count != null && count.epoch == due.epoch() && count.away.equals(due.away()))
                .mapToLong(SingleCount::chunks)
                .findAny();
    }

    /** Returns the operation that writes a host's entry together with this count. */
    public Op put(String host, CopyEntry entry) {
        ObjectNode value = (ObjectNode) Json.tree(entry);
        value.set("single", Json.tree(this));
        return new Op.Put(Kind.COPIES.key(host), value.toString());
    }
}
