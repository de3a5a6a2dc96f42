package dev.stardust.ops.host.store;

import dev.stardust.cluster.kv.KvState;
import dev.stardust.cluster.kv.RaftKvStore;
import dev.stardust.cluster.membership.Hosts;
import dev.stardust.ops.host.tier.DiskInUse;
import dev.stardust.scheduler.collect.ChunkAudit;
import dev.stardust.vm.host.service.LocalRoots;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.DiskReplicas;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.Roots;
import dev.stardust.vm.state.StateCache;
import dev.stardust.vm.state.TierPin;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.NavigableSet;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import java.util.function.Function;
import java.util.stream.Stream;

/** Gathers the roots for a check of this host's chunks, and names their owners for users. Calls block. */
public record CheckRoots(String hostId, Path data, StateCache stateCache, RaftKvStore kvStore, Hosts actors) {
    /** With names of up to 200 bytes, a page fits in one message. */
    static final int PAGE = 800;

    private static final Duration TIMEOUT = Duration.ofSeconds(60);

    /** The first part of a key or of a path in the data directory, and the kind of object that it belongs to. */
    private static final Map<String, String> KINDS = Map.ofEntries(
            Map.entry("vms", "VM"),
            Map.entry("memories", "VM"),
            Map.entry("resizes", "VM"),
            Map.entry("rollout-steps", "deployment"),
            Map.entry("volumes", "volume"),
            Map.entry("replicas", "volume"),
            Map.entry("volume-snapshots", "volume snapshot"),
            Map.entry("images", "image"),
            Map.entry("kernels", "kernel"),
            Map.entry("snapshots", "snapshot"),
            Map.entry("bases", "base"),
            Map.entry("secret-versions", "secret version"),
            Map.entry("boots", "cached boot"));

    /** Returns the roots of the cluster state. */
    Roots ofState() {
        Roots roots = new Roots();
        kvStore.current().toCompletableFuture().join().under("").forEach(roots::add);
        return roots;
    }

    /** Returns which chunks of each root this host must have. Deduplicated writes to a local disk stay on its host. */
    Function<String, ChunkAudit.Share> shares(Roots ofState) throws IOException {
        Set<String> replicated = new HashSet<>();
        ofState.forEachRoot((root, owners, chunks) -> replicated.add(root));
        Roots disks = new Roots();
        for (DiskInUse disk : DiskInUse.all(data)) {
            disks.manifest(disk.root().hex(), disk.file().toString());
        }
        Set<String> local = Set.copyOf(disks.told());
        return root -> replicated.contains(root)
                ? ChunkAudit.Share.SHARDS
                : local.contains(root) ? ChunkAudit.Share.ALL : ChunkAudit.Share.NONE;
    }

    /** Adds the roots that only the live hosts know, and returns the result. */
    Roots withHosts(Roots roots) {
        ClusterState clusterState = stateCache.now();
        for (String host : clusterState.living()) {
            addRootsOf(host, roots);
        }
        return roots;
    }

    private void addRootsOf(String host, Roots roots) {
        String after = "";
        for (boolean more = true; more; ) {
            String from = after;
            StoreChecks.Response page = StoreChecks.ask(
                            stateCache, actors, host, TIMEOUT, replyTo -> new StoreChecks.Query(null, from, replyTo))
                    .toCompletableFuture()
                    .join();
            for (String line : page.roots()) {
                roots.addTold(line.substring(0, line.indexOf(' ')), line.substring(line.indexOf(' ') + 1));
                after = line;
            }
            more = page.roots().size() == PAGE;
        }
    }

    /** Returns the next of the roots that only this host knows, each followed by a space and an owner. */
    List<String> page(String after) throws IOException {
        Roots local = new Roots();
        LocalRoots.addTo(local, data);
        NavigableSet<String> lines = new TreeSet<>();
        local.forEachRoot((root, owners, chunks) -> owners.forEach(owner -> lines.add(root + " " + owner)));
        return lines.tailSet(after, false).stream().limit(PAGE).toList();
    }

    /** Returns the roots of the VMs and volumes that are on this host or moving to it, and of the pinned objects. */
    Roots inUseHere() throws IOException {
        ClusterState clusterState = stateCache.now();
        KvState state = kvStore.now();
        Roots roots = new Roots();
        LocalRoots.addTo(roots, data);
        Stream<String> arriving = clusterState.index().moving().stream()
                .filter(vm -> clusterState.goingTo(vm).equals(Optional.of(hostId)));
        Stream.of(
                        Stream.concat(clusterState.index().vmsOn(hostId).stream(), arriving)
                                .flatMap(vm -> Stream.of(Kind.VMS.key(vm), Kind.MEMORIES.key(vm))),
                        clusterState.index().volumesOn(hostId).stream().map(Kind.VOLUMES::key),
                        TierPin.all(clusterState).stream()
                                .filter(pin -> pin.table() != Kind.VMS && pin.table() != Kind.VOLUMES)
                                .map(pin -> pin.table().key(pin.name())))
                .flatMap(keys -> keys)
                .forEach(key -> state.get(key).ifPresent(roots::add));
        return roots;
    }

    /** Returns the objects that still have one of these roots, such as "image debian". */
    List<String> objectsWith(Set<String> broken) throws IOException {
        Set<String> names = new TreeSet<>();
        if (!broken.isEmpty()) {
            withHosts(ofState()).forEachRoot((root, owners, chunks) -> {
                if (broken.contains(root)) {
                    owners.forEach(owner -> nameOf(owner).ifPresent(names::add));
                }
            });
        }
        return List.copyOf(names);
    }

    /** Returns empty for a prefetch hint, whose loss does no harm. */
    static Optional<String> nameOf(String owner) {
        String[] parts = owner.split("/", 2);
        if (parts.length == 1) {
            return Optional.of(owner);
        }
        boolean ofDisk = owner.startsWith(Kind.REPLICAS.key(DiskReplicas.PREFIX));
        String kind = ofDisk ? "VM" : KINDS.get(parts[0]);
        String name = ofDisk ? parts[1].substring(DiskReplicas.PREFIX.length()) : parts[1];
        // The names of images and snapshots may contain slashes.
        return Optional.ofNullable(kind)
                .map(known -> known + " "
                        + (Set.of("VM", "volume", "deployment").contains(known) ? name.split("/", 2)[0] : name));
    }
}
