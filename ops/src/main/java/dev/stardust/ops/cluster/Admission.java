package dev.stardust.ops.cluster;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.registry.RaftRegistry;
import dev.stardust.cluster.registry.RegistryState;
import dev.stardust.cluster.security.keys.KeyEntries;
import dev.stardust.ops.member.EncryptionRuntime;
import dev.stardust.ops.member.HostNames;
import dev.stardust.ops.resource.Nodes.Admitted;
import dev.stardust.ops.resource.Nodes.Newcomer;
import dev.stardust.vm.catalog.Catalog;
import dev.stardust.vm.catalog.HostEntry;
import dev.stardust.vm.catalog.Kind;
import java.util.Locale;
import java.util.concurrent.CompletionStage;
import java.util.function.Supplier;

/** Admits new nodes to the cluster. */
public record Admission(
        Supplier<Catalog> catalog, Supplier<RaftRegistry> registry, Supplier<EncryptionRuntime> encryption) {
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
        Catalog catalog = this.catalog.get();
        RaftRegistry registry = this.registry.get();
        if (!catalog.now().hosts().containsKey(host)) {
            requireSameEncryption(registry, encryption.get(), newcomer);
        }
        return new HostNames(catalog)
                .reserve(newcomer.name() == null ? "" : newcomer.name(), host)
                .thenCompose(reserved -> registry.addPeer(
                        host, raft, () -> catalog.now().find(Kind.REMOVED, host).isPresent()))
                .thenApply(role -> new Admitted(role.name().toLowerCase(Locale.ROOT)));
    }

    private static void requireSameEncryption(RaftRegistry registry, EncryptionRuntime encryption, Newcomer newcomer) {
        RegistryState state = registry.now();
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
