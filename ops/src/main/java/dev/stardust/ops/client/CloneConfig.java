package dev.stardust.ops.client;

import com.fasterxml.jackson.databind.node.ObjectNode;
import java.time.Duration;
import java.util.List;
import java.util.function.Consumer;

/** The settings of new clones. It is immutable: each method returns a changed copy. */
public final class CloneConfig {
    private final ObjectNode fields;

    private CloneConfig(ObjectNode fields) {
        this.fields = fields;
    }

    /** Starts a configuration without published ports and without a time to live. */
    public static CloneConfig defaults() {
        return new CloneConfig(NodeApi.JSON.createObjectNode());
    }

    /** Adds ports to publish, as for {@link VmConfig#publish}. Each clone gets its own free ports. */
    public CloneConfig publish(String... ports) {
        return changed(copy ->
                List.of(ports).forEach(copy.withObjectProperty("network").withArrayProperty("ports")::add));
    }

    /** Publishes each port that the original's image exposes on a free port of 127.0.0.1. */
    public CloneConfig publishAll() {
        return changed(copy -> copy.withObjectProperty("network").put("publishAll", true));
    }

    /** Makes the cluster remove each clone after this time, also if your program has been killed (default: never). */
    public CloneConfig ttl(Duration ttl) {
        return changed(copy -> copy.put("ttlS", Ttl.seconds(ttl)));
    }

    /** Runs the clones on this host (default: the scheduler chooses). */
    public CloneConfig host(String host) {
        return changed(copy -> copy.put("host", host));
    }

    private CloneConfig changed(Consumer<ObjectNode> change) {
        ObjectNode copy = fields.deepCopy();
        change.accept(copy);
        return new CloneConfig(copy);
    }

    ObjectNode request(String source, List<String> names) {
        return fields.deepCopy().put("of", source).set("names", NodeApi.JSON.valueToTree(names));
    }
}
