package dev.stardust.ops.routes;

import dev.stardust.chunk.store.StoreStats;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.registry.RegistryState;
import dev.stardust.cluster.ring.RingSnapshot;
import dev.stardust.cluster.security.keys.KeyEntries;
import dev.stardust.ops.api.Routes;
import dev.stardust.ops.member.HostNames;
import dev.stardust.ops.member.IncompleteHost;
import dev.stardust.ops.member.Member;
import dev.stardust.ops.member.SingleCount;
import dev.stardust.ops.resource.Clusters;
import dev.stardust.ops.resource.Named;
import dev.stardust.ops.resource.Nodes;
import dev.stardust.ops.resource.Nodes.Admitted;
import dev.stardust.ops.resource.Nodes.Cluster;
import dev.stardust.ops.resource.Nodes.Host;
import dev.stardust.ops.resource.Nodes.Memory;
import dev.stardust.ops.resource.Nodes.Newcomer;
import dev.stardust.scheduler.placement.HostView;
import dev.stardust.scheduler.placement.Overcommit;
import dev.stardust.vm.catalog.CopyEntry;
import dev.stardust.vm.catalog.Kind;
import dev.stardust.vm.catalog.Picture;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Supplier;
import java.util.stream.Stream;

/**
 * Handles the API requests for the cluster's status, the list of hosts, memory usage and the admission of new nodes.
 */
final class ClusterRoutes {
    private final Supplier<Member> node;

    ClusterRoutes(Supplier<Member> node) {
        this.node = node;
    }

    void addTo(Routes routes) {
        routes.on(Nodes.MEMORY, call -> memory())
                .on(Nodes.ADMIT, call -> admit(call.body()))
                .on(Clusters.RESET_KEY, call -> resetKey())
                .on(Nodes.CLUSTER, call -> cluster())
                .on(Nodes.HOSTS, call -> hosts());
    }

    private CompletionStage<Memory> memory() {
        return node.get()
                .memory()
                .thenApply(m -> new Memory(m.guestBytes(), m.hypervisorBytes(), m.workerBytes(), m.nodeBytes()));
    }

    private CompletionStage<Named> resetKey() {
        Member member = node.get();
        return member.registry()
                .change(
                        "resetting the cluster key",
                        state -> KeyEntries.reset(state, member.catalog().now()::hostName))
                .thenApply(Named::new);
    }

    private CompletionStage<Admitted> admit(Newcomer newcomer) {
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

    private static CompletionStage<Picture> shown(Member member, boolean cutOff) {
        return cutOff
                ? CompletableFuture.completedStage(member.catalog().now())
                : member.catalog().shown();
    }

    private CompletionStage<Cluster> cluster() {
        Member member = node.get();
        boolean cutOff = member.lacksMajority();
        return shown(member, cutOff).thenApply(picture -> {
            StoreStats stats = member.store().stats();
            Optional<RingSnapshot> ring =
                    member.registry().now().get(RingSnapshot.KEY).map(e -> RingSnapshot.fromJson(e.value()));
            return new Cluster(
                    member.identity().cluster(),
                    member.registry()
                            .leader()
                            .filter(known -> !cutOff)
                            .map(picture::hostName)
                            .orElse(Nodes.NO_LEADER),
                    member.registry().leaderTerm().orElse(0),
                    picture.hosts().size(),
                    picture.living().size(),
                    picture.vms().size(),
                    picture.all(Kind.IMAGES).size(),
                    stats.chunks(),
                    stats.storedBytes(),
                    ring.map(RingSnapshot::epoch).orElse(null),
                    ring.map(RingSnapshot::replication).orElse(null),
                    ring.map(now -> copying(picture, CopyEntry.due(now, picture)))
                            .orElse(null),
                    member.speaksTls(),
                    ring.map(now -> singleCopies(member, picture, CopyEntry.due(now, picture)))
                            .orElse(null),
                    picture.full().stream().map(picture::hostName).sorted().toList(),
                    switching(member, picture));
        });
    }

    /** Returns the hosts that still accept plain text, or null unless a switch to TLS is unfinished. */
    private static List<Nodes.Switching> switching(Member member, Picture picture) {
        if (picture.find(Kind.SETTINGS, Kind.SECURED_BY).isEmpty()) {
            return null;
        }
        // An older version reports no stage. If it is alive while this node rejects plain text, it must be using TLS.
        Set<String> secure = member.tlsStage().takesPlainText() ? Set.of() : picture.living();
        List<Nodes.Switching> behind = picture.hosts().entrySet().stream()
                .filter(host -> host.getValue().tls() != null || !secure.contains(host.getKey()))
                .map(Map.Entry::getValue)
                .filter(host -> host.tlsStage().takesPlainText())
                .map(host -> new Nodes.Switching(host.name(), host.tlsStage().label()))
                .sorted(Comparator.comparing(Nodes.Switching::host))
                .toList();
        return behind.isEmpty() ? null : behind;
    }

    /** Adds up the counts that the hosts reported, without reading any chunk. */
    private static Nodes.SingleCopies singleCopies(Member member, Picture picture, CopyEntry due) {
        if (picture.living().equals(Set.of(member.identity().hostId()))) {
            return new Nodes.SingleCopies(member.store().stats().chunks(), List.of());
        }
        long chunks = 0;
        List<String> uncounted = new ArrayList<>();
        for (String host : picture.living()) {
            if (picture.find(Kind.COPIES, host)
                    .filter(told -> told.percentOf(due) == 100)
                    .isEmpty()) {
                OptionalLong told = SingleCount.toldBy(host, member.registry().now(), due);
                chunks += told.orElse(0);
                if (told.isEmpty()) {
                    uncounted.add(picture.hostName(host));
                }
            }
        }
        return new Nodes.SingleCopies(chunks, uncounted);
    }

    private static List<Nodes.Copying> copying(Picture picture, CopyEntry due) {
        return picture.living().stream()
                .map(host -> {
                    CopyEntry told = picture.find(Kind.COPIES, host)
                            .orElse(due.at(0, "its Stardust version does not replicate chunks: upgrade it"));
                    return new Nodes.Copying(picture.hostName(host), told.percentOf(due), told.problem());
                })
                .filter(host -> host.percent() < 100)
                .toList();
    }

    private CompletionStage<Host[]> hosts() {
        Member member = node.get();
        boolean cutOff = member.lacksMajority();
        return shown(member, cutOff).thenApply(picture -> {
            List<String> voters = member.registry().voters();
            String leader = member.registry().leader().orElse("");
            return Stream.concat(
                            HostView.of(picture).stream()
                                    .map(view -> host(member, picture, view, role(view.id(), leader, voters), cutOff)),
                            IncompleteHost.all(picture, member.registry().peers()).stream()
                                    .map(host -> incomplete(host, role(host.id(), leader, voters))))
                    .toArray(Host[]::new);
        });
    }

    private static Host incomplete(IncompleteHost host, String role) {
        String reason = (host.joining() ? "if its join was interrupted, run" : "its join or leave was interrupted: run")
                + " 'stardust node rm " + host.name() + "'";
        return new Host(
                host.id(),
                host.name(),
                host.joining() ? "joining" : "incomplete",
                host.address(),
                host.address().isEmpty() ? "none" : role,
                0,
                0,
                0,
                0,
                "",
                reason);
    }

    private static String role(String host, String leader, List<String> voters) {
        return host.equals(leader) ? "leader" : voters.contains(host) ? "voter" : "listener";
    }

    private static Host host(Member member, Picture picture, HostView view, String role, boolean cutOff) {
        var entry = picture.hosts().get(view.id());
        String drained = view.drained() ? "; drained" : "";
        return new Host(
                view.id(),
                view.name(),
                view.state().label(),
                entry.address().host() + ":" + entry.address().httpPort(),
                role,
                view.vms(),
                view.memoryMib(),
                view.freeMib(),
                entry.cpus(),
                String.join(", ", view.hypervisors()),
                switch (view.state()) {
                    case ALIVE ->
                        cutOff ? "last known state: a majority of the voters is unreachable" : remark(picture, view);
                    case STOPPED -> "its node was stopped; its VMs keep running" + drained;
                    case DEAD -> member.whyLost(view.id()).orElse("its lease ended") + drained;
                });
    }

    private static String remark(Picture picture, HostView view) {
        if (view.diskFull()) {
            return view.drained() ? "drained; its disk is full" : "its disk is full";
        }
        if (Overcommit.shortage(picture, view.id()).isPresent()) {
            return view.drained() ? "drained; short of memory" : "short of memory";
        }
        return view.drained() ? "drained" : "";
    }
}
