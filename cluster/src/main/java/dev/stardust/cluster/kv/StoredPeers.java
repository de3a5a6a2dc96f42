package dev.stardust.cluster.kv;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.Map;
import java.util.UUID;
import java.util.stream.Stream;
import org.apache.ratis.proto.RaftProtos;

/** Reads the last applied Raft configuration without starting a peer. */
public final class StoredPeers {
    private StoredPeers() {}

    /** Returns the Raft addresses of the voters and listeners, by peer id. */
    public static Map<String, String> read(Path directory, UUID group) throws IOException {
        byte[] entry = Files.readAllBytes(directory.resolve(group + "/current/raft-meta.conf"));
        var configuration = RaftProtos.LogEntryProto.parseFrom(entry).getConfigurationEntry();
        Map<String, String> addresses = new HashMap<>();
        Stream.concat(configuration.getPeersList().stream(), configuration.getListenersList().stream())
                .forEach(peer -> addresses.put(peer.getId().toStringUtf8(), peer.getAddress()));
        return addresses;
    }
}
