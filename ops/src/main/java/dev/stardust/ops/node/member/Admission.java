package dev.stardust.ops.node.member;

import dev.stardust.cluster.kv.KvState;
import dev.stardust.cluster.kv.RaftKvStore;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.security.keys.KeyEntries;
import dev.stardust.ops.cluster.HostNames;
import dev.stardust.ops.resource.Nodes.Admitted;
import dev.stardust.ops.resource.Nodes.Newcomer;
import dev.stardust.vm.state.HostEntry;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.StateCache;
import java.util.Locale;
import java.util.concurrent.CompletionStage;
import java.util.function.Supplier;

/** Admits new nodes to the cluster. */
public record Admission(
        Supplier<StateCache> stateCache, Supplier<RaftKvStore> kvStore, Supplier<EncryptionRuntime> encryption) {
    public CompletionStage<Admitted> admit(Newcomer newcomer) {
        String host = String.valueOf(newcomer.host());
        String raft = String.valueOf(newcomer.raft());
        if (!host.matches("[a-z0-9-]{1,60}") || !raft.matches("[^\\s]{1,255}:[0-9]{1,5}")) {
            throw new ClusterException(ErrorCode.USAGE, "a joining node must send a valid host id and Raft address");
        }
        if (newcomer.level() == null || newcomer.level() < HostEntry.OLDEST_LEVEL) {
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    "cannot join: this node runs Stardust 0.3 or older. Install the cluster's version on its host first");
        }
        StateCache stateCache = this.stateCache.get();
        RaftKvStore kvStore = this.kvStore.get();
        if (!stateCache.now().hosts().containsKey(host)) {
            requireSameEncryption(kvStore, encryption.get(), newcomer);
        }
        return new HostNames(stateCache)
                .reserve(newcomer.name() == null ? "" : newcomer.name(), host)
                .thenCompose(reserved -> kvStore.addPeer(
                        host,
                        raft,
                        () -> stateCache.now().find(Kind.REMOVED, host).isPresent()))
                .thenApply(role -> new Admitted(role.name().toLowerCase(Locale.ROOT)));
    }

    private static void requireSameEncryption(RaftKvStore kvStore, EncryptionRuntime encryption, Newcomer newcomer) {
        KvState state = kvStore.now();
        if (!encryption.isOn() && !KeyEntries.isEncryptionStarted(state)) {
            return;
        }
        if (!KeyEntries.isEncryptionOn(state)) {
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    "cannot join: only some hosts are encrypted. Finish 'stardust cluster encrypt' first");
        }
        if (!Boolean.TRUE.equals(newcomer.encrypted())) {
            throw new ClusterException(
                    ErrorCode.REFUSED, "cannot join an encrypted cluster: start this node with --master-key-file");
        }
    }
}
