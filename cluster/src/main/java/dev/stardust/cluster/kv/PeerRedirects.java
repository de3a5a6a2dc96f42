package dev.stardust.cluster.kv;

import dev.stardust.cluster.background.Background;
import java.io.Closeable;
import java.io.IOException;
import java.lang.reflect.Field;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.agrona.CloseHelper;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.protocol.RaftPeerId;
import org.apache.ratis.util.PeerProxyMap;

/**
 * Points one of Ratis's connection pools at the current addresses of the peers. Ratis keeps the first address that it sees
 * for a peer, and ignores a new configuration that differs only in addresses. {@link RecipientCheck} rejects requests that
 * reach a peer with another id. A copy of a peer has the same id and could vote a second time, so the caller must never
 * pass a copy's address. Thread-safe.
 */
final class PeerRedirects {
    private final Map<RaftPeerId, String> applied = new HashMap<>();
    private PeerProxyMap<?> pool;

    /** @param current the pool, which a restart of the server replaces */
    synchronized void apply(PeerProxyMap<?> current, RaftPeer configured, String address) {
        if (!current.equals(pool)) {
            pool = current;
            applied.clear();
        }
        pool.addRaftPeers(List.of(configured));
        if (address.equals(applied.getOrDefault(configured.getId(), configured.getAddress()))) {
            return;
        }
        try {
            Closeable previous = replace(RaftServerSupervisor.toRaft(
                    new RaftSettings.Peer(configured.getId().toString(), address)));
            applied.put(configured.getId(), address);
            // Closing a connection to a silent host takes 3 s.
            Background.shared().run("kv-reset", () -> CloseHelper.quietClose(previous));
        } catch (IOException | ReflectiveOperationException e) {
            throw new KvException("cannot connect to peer " + configured.getId() + " at " + address + ": " + e, e);
        }
    }

    /** The pool has no method that removes a peer. Restarting the server instead would interrupt every host at once. */
    private Closeable replace(RaftPeer peer) throws IOException, ReflectiveOperationException {
        synchronized (field("resetLock")) {
            Closeable previous = pool.getProxy(peer.getId());
            Map<?, ?> peers = (Map<?, ?>) field("peers");
            peers.remove(peer.getId());
            pool.addRaftPeers(List.of(peer));
            return previous;
        }
    }

    private Object field(String name) throws ReflectiveOperationException {
        Field field = PeerProxyMap.class.getDeclaredField(name);
        field.setAccessible(true);
        return field.get(pool);
    }
}
