package dev.stardust.ops.setup.config;

import dev.stardust.cluster.kv.StoredPeers;
import dev.stardust.cluster.membership.HostAddress;
import dev.stardust.ops.setup.launch.NodeAddressFile;
import dev.stardust.vm.platform.DataLayout;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import java.util.Optional;

/**
 * A node's place in its cluster, read from its data directory. Needs neither a running node nor a quorum.
 *
 * @param address the HOST:PORT of the API at which the node was last a member
 */
public record StoredMembership(String address, boolean hasPeers) {
    /** Returns empty if the node is in no cluster, or if its files are unreadable. */
    public static Optional<StoredMembership> read(Path data) {
        if (!Files.isReadable(DataLayout.identity(data))) {
            return Optional.empty();
        }
        try {
            Identity self = Identity.loadOrCreate(data, "");
            Map<String, String> peers =
                    self.cluster().isEmpty() ? Map.of() : StoredPeers.read(self.raftDirectory(data), self.group());
            return Optional.ofNullable(peers.get(self.peerId()))
                    .filter(raft -> raft.matches(".+:[0-9]{1,5}"))
                    .map(raft -> new StoredMembership(
                            NodeAddressFile.find(self.raftDirectory(data)).orElseGet(() -> apiAddress(raft)),
                            peers.size() > 1));
        } catch (IOException e) {
            return Optional.empty(); // The node reports or repairs damaged files when it starts.
        }
    }

    private static String apiAddress(String raft) {
        HostAddress usual = HostAddress.ofPortBase("localhost", Settings.DEFAULT_PORT_BASE);
        int port = raft.lastIndexOf(':') + 1;
        return raft.substring(0, port) + (Integer.parseInt(raft.substring(port)) - usual.raftPort() + usual.httpPort());
    }
}
