package dev.stardust.ops.member;

import com.fasterxml.jackson.databind.node.ObjectNode;
import dev.stardust.cluster.registry.Op;
import dev.stardust.cluster.registry.RegistryState;
import dev.stardust.vm.catalog.CopyEntry;
import dev.stardust.vm.catalog.Json;
import dev.stardust.vm.catalog.Kind;
import java.util.OptionalLong;
import java.util.Set;

/**
 * How many chunks a host alone has, as the field {@code single} of its {@link CopyEntry}. It tells of the ring as it is now, while the
 * entry may still tell of the last pass: the next begins minutes after a loss.
 *
 * @param epoch of the ring that this is about
 * @param away its members that did not live then
 */
public record SingleCount(long epoch, Set<String> away, long chunks) {
    private record Field(SingleCount single) {}

    public SingleCount {
        away = Set.copyOf(away);
    }

    /** What a host has told, if it is about things as they are. */
    public static OptionalLong toldBy(String host, RegistryState state, CopyEntry due) {
        return state.get(Kind.COPIES.key(host)).stream()
                .map(entry -> Json.read(entry.value(), Field.class).single())
                .filter(count -> count != null && count.epoch == due.epoch() && count.away.equals(due.away()))
                .mapToLong(SingleCount::chunks)
                .findAny();
    }

    /** Writes a host's entry with this in it. */
    Op put(String host, CopyEntry entry) {
        ObjectNode value = (ObjectNode) Json.tree(entry);
        value.set("single", Json.tree(this));
        return new Op.Put(Kind.COPIES.key(host), value.toString());
    }
}
