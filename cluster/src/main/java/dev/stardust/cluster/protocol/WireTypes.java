package dev.stardust.cluster.protocol;

import java.util.HashMap;
import java.util.Map;
import java.util.Optional;
import org.apache.pekko.actor.setup.Setup;

/**
 * Maps the message types that are sent between nodes to stable, versioned ids, so that class names never appear on the
 * wire. Each module registers its types in one instance at startup, and {@link StableCborSerializer} finds it in the
 * actor system's setup. Several versions of an id may be registered, so that adjacent Stardust versions can
 * communicate.
 */
public final class WireTypes extends Setup {
    private final Map<String, Class<? extends ClusterMessage>> types = new HashMap<>();
    private final Map<Class<?>, String> manifests = new HashMap<>();

    /**
     * Registers a message type.
     *
     * @param id lower-case letters, digits, dots and hyphens; for example {@code host.start-vm}
     * @param version from 1
     * @throws IllegalArgumentException if the id is malformed, or if the class or the id and version are already
     *     registered
     */
    public synchronized WireTypes register(String id, int version, Class<? extends ClusterMessage> type) {
        if (!id.matches("[a-z][a-z0-9.-]{0,62}") || version < 1) {
            throw new IllegalArgumentException("invalid wire type id or version: " + id + " " + version);
        }
        if (!type.isRecord()) {
            throw new IllegalArgumentException("wire type " + id + " must be a record: " + type.getName());
        }
        String manifest = id + ":" + version;
        Class<?> taken = types.get(manifest);
        if (taken != null) {
            throw new IllegalArgumentException("cannot register " + type.getName() + " as wire type " + manifest
                    + ": that id belongs to " + taken.getName());
        }
        String other = manifests.get(type);
        if (other != null) {
            throw new IllegalArgumentException(type.getName() + " is already wire type " + other);
        }
        types.put(manifest, type);
        manifests.put(type, manifest);
        return this;
    }

    synchronized Optional<Class<? extends ClusterMessage>> type(String manifest) {
        return Optional.ofNullable(types.get(manifest));
    }

    synchronized Optional<String> manifest(Class<?> type) {
        return Optional.ofNullable(manifests.get(type));
    }
}
