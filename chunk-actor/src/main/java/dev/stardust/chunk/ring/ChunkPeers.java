package dev.stardust.chunk.ring;

import dev.stardust.cluster.membership.HostDirectory;
import dev.stardust.cluster.protocol.ClusterMessage;
import java.util.function.Supplier;
import org.apache.pekko.actor.ActorSystem;

/** Sends messages to the {@link ChunkShards} actors of other hosts. Implementations are thread safe. */
public interface ChunkPeers {
    /** Sends a message with at-most-once delivery. Returns false if the host is unknown. */
    boolean tell(String host, ClusterMessage message);

    /** Returns whether this node considers the host alive. Other hosts are tried last. */
    boolean alive(String host);

    /**
     * Returns an implementation that uses the host addresses in the cluster state.
     *
     * @param system supplies the currently running classic actor system
     */
    static ChunkPeers of(HostDirectory directory, Supplier<ActorSystem> system) {
        return new ChunkPeers() {
            @Override
            public boolean tell(String host, ClusterMessage message) {
                return directory.tell(system.get(), host, "/user/" + ChunkShards.NAME, message);
            }

            @Override
            public boolean alive(String host) {
                return directory.alive(host);
            }
        };
    }
}
