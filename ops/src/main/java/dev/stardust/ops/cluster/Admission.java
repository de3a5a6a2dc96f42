package dev.stardust.ops.cluster;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.registry.RegistryState;
import dev.stardust.cluster.security.keys.KeyEntries;
import dev.stardust.ops.member.HostNames;
import dev.stardust.ops.member.Member;
import dev.stardust.ops.resource.Nodes.Admitted;
import dev.stardust.ops.resource.Nodes.Newcomer;
import dev.stardust.vm.catalog.Kind;
import java.util.Locale;
import java.util.concurrent.CompletionStage;
import java.util.function.Supplier;

/** Admits new nodes to the cluster. */
public record Admission(Supplier<Member> node) {
    public CompletionStage<Admitted> admit(Newcomer newcomer) {
        String host = String.valueOf(newcomer.host());
        String raft = String.valueOf(newcomer.raft());
        if (!host.matches("[a-z0-9-]{1,60}") || !raft.matches("[^\\s]{1,255}:[0-9]{1,5}")) {
            throw new ClusterException(ErrorCode.USAGE, "a joining node must send a valid host id and Raft address");
        }
        Member member = node.get();
        if (!member.catalog().now().hosts().containsKey(host)) {
            requireSameEncryption(member, newcomer);
        }
        return new HostNames(member.catalog())
                .reserve(newcomer.name() == null ? "" : newcomer.name(), host)
                .thenCompose(reserved -> member.registry().addPeer(host, raft, () -> member.catalog()
                        .now()
                        .find(Kind.REMOVED, host)
                        .isPresent()))
                .thenApply(role -> new Admitted(role.name().toLowerCase(Locale.ROOT)));
    }

    private static void requireSameEncryption(Member member, Newcomer newcomer) {
        RegistryState state = member.registry().now();
        if (!member.encryption().isOn() && !KeyEntries.isEncryptionStarted(state)) {
            return;
        }
        if (!KeyEntries.isEncryptionOn(state)) {
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    "cannot join: only some hosts are encrypted. Finish 'stardust cluster encrypt' first");
        }
        if (!Boolean.TRUE.equals(newcomer.encrypted())) {
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    "cannot join an encrypted cluster: upgrade this node, and start it with --master-key-file");
        }
    }
}
