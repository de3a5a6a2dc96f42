package dev.stardust.vm.state;

import dev.stardust.cluster.kv.Op;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.stream.Stream;

/**
 * An object whose chunks stay in L2. The pin belongs to the name, so it also applies to a replacement of the object.
 *
 * @param kind image, snapshot, vm or volume
 */
public record TierPin(String kind, String name) {
    public static final String PREFIX = "tier-pins/";
    private static final Map<String, Kind<?>> KINDS = new TreeMap<>(
            Map.of("image", Kind.IMAGES, "snapshot", Kind.SNAPSHOTS, "vm", Kind.VMS, "volume", Kind.VOLUMES));

    public static List<TierPin> all(ClusterState state) {
        return state.all(Kind.SETTINGS).keySet().stream()
                .filter(key -> key.startsWith(PREFIX))
                .sorted()
                .flatMap(key -> meanings(key.substring(PREFIX.length())).limit(1))
                .toList();
    }

    /** Returns what {@code KIND/NAME} or {@code NAME} may refer to. */
    public static Stream<TierPin> meanings(String text) {
        String[] parts = text.split("/", 2);
        return parts.length == 2 && KINDS.containsKey(parts[0])
                ? Stream.of(new TierPin(parts[0], parts[1]))
                : KINDS.keySet().stream().map(kind -> new TierPin(kind, text));
    }

    /** Returns the table of the pinned object. */
    public Kind<?> table() {
        return KINDS.get(kind);
    }

    public boolean exists(ClusterState state) {
        return state.find(table(), name).isPresent();
    }

    public Op set(boolean pinned) {
        return pinned ? Kind.SETTINGS.put(PREFIX + this, "l2") : Kind.SETTINGS.delete(PREFIX + this);
    }

    @Override
    public String toString() {
        return kind + "/" + name;
    }
}
