package dev.stardust.ops.node;

import com.fasterxml.jackson.core.type.TypeReference;
import dev.stardust.chunk.s3.BucketState;
import dev.stardust.cluster.kv.KvState;
import dev.stardust.cluster.kv.Op;
import dev.stardust.cluster.kv.Txn;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.security.keys.KeyEntries;
import dev.stardust.ops.cluster.backup.RestoredClones;
import dev.stardust.ops.resource.Api;
import dev.stardust.ops.resource.Clusters;
import dev.stardust.vm.host.Inventory;
import dev.stardust.vm.state.ClusterSetting;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.DiskReplicas;
import dev.stardust.vm.state.GuardEntry;
import dev.stardust.vm.state.IssuerEntry;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.Mirrors;
import dev.stardust.vm.state.ReadOnlyCopy;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.io.UncheckedIOException;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import java.util.zip.GZIPInputStream;
import java.util.zip.GZIPOutputStream;

/**
 * The persistent key-value entries of the cluster state, that is, all entries without a lease, apart from credentials. Backups contain these
 * entries, and a recovery merges them into a new cluster state.
 */
record StateEntries(Map<String, String> values, long revision) {
    /** The limit for an unpacked backup. It is far more cluster state than fits in a node's heap. */
    private static final int MAX_BYTES = 128 << 20;

    /** The size of one transaction, well within its limits. */
    private static final int PART_CHARS = 200_000;

    private static final int PART_OPS = 1_000;

    /** How long failover waits for a host that was expected to join the recovered cluster. */
    private static final long GATHER_MS = 30_000;

    static StateEntries of(KvState state) {
        Map<String, String> values = new TreeMap<>();
        state.under("").stream()
                .filter(entry ->
                        entry.lease().isEmpty() && !isOf(entry.key(), List.of(Kind.CREDENTIALS, Kind.JOIN_TOKENS)))
                .forEach(entry -> values.put(entry.key(), entry.value()));
        return new StateEntries(values, state.revision());
    }

    static StateEntries of(Clusters.Backup backup) {
        try (InputStream in = new GZIPInputStream(
                new ByteArrayInputStream(Objects.requireNonNullElse(backup.entries(), new byte[0])))) {
            return new StateEntries(
                    Api.JSON.readValue(in.readNBytes(MAX_BYTES), new TypeReference<TreeMap<String, String>>() {}),
                    backup.revision());
        } catch (IOException e) {
            throw new ClusterException(ErrorCode.REFUSED, "the backup is damaged: " + e.getMessage());
        }
    }

    Clusters.Backup backup(String cluster) {
        ByteArrayOutputStream packed = new ByteArrayOutputStream();
        try (OutputStream out = new GZIPOutputStream(packed)) {
            out.write(Api.JSON.writeValueAsBytes(values));
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
        return new Clusters.Backup(
                cluster, revision, Instant.now().truncatedTo(ChronoUnit.SECONDS).toString(), packed.toByteArray());
    }

    /**
     * Adds the hosts, deployments, VMs, volumes, persistent memory, secrets, certificates and key store entries of a newer state. Replica and
     * migration entries come only from the newer state. Drains, shutdowns, updates and failovers are dropped, because old ones
     * would undo later changes.
     */
    StateEntries withVmsOf(StateEntries newer) {
        List<Kind<?>> living = List.of(
                Kind.HOSTS,
                Kind.DEPLOYMENTS,
                Kind.CLONES,
                Kind.ADDRESS_SWAPS,
                Kind.VMS,
                Kind.PLACEMENTS,
                Kind.ARRIVALS,
                Kind.VOLUMES,
                Kind.REPLICAS,
                Kind.MIRRORS,
                Kind.MEMORIES,
                Kind.SECRETS,
                Kind.SECRET_VERSIONS,
                Kind.INGRESS,
                Kind.ISSUERS,
                Kind.CERTIFICATES,
                Kind.RENEWALS,
                Kind.IMAGE_LOADS,
                Kind.NETWORKS,
                Kind.ADDRESSES,
                Kind.ROUTERS,
                Kind.SERVING,
                Kind.MIGRATIONS);
        String subnet = Kind.SETTINGS.key(ClusterSetting.NETWORK_SUBNET.label()); // The newer addresses are in it.
        List<Kind<?>> outdated = List.of(
                Kind.REPLICAS,
                Kind.MIGRATIONS,
                Kind.RENEWALS,
                Kind.PENDING_MOVES,
                Kind.DRAINS,
                Kind.SHUTDOWNS,
                Kind.ROLLOUTS,
                Kind.ROLLOUT_STEPS,
                Kind.RESTORES,
                Kind.EXPIRIES, // A time to live may have been renewed or removed since.
                Kind.GUARDS);
        // The ingress may have been disabled since, and a VM may publish its ports.
        boolean knowsIngress = newer.values.containsKey(Kind.ISSUERS.key(IssuerEntry.INTERNAL));
        // An ordinary deployment may have the name of a former clone.
        return without(key -> isOf(key, outdated)
                        || (knowsIngress && isOf(key, List.of(Kind.INGRESS)))
                        || newer.has(Kind.DEPLOYMENTS, Kind.CLONES, key)
                        || newer.has(Kind.DEPLOYMENTS, Kind.ADDRESS_SWAPS, key))
                .with(newer, living)
                .with(
                        newer.without(key -> !key.equals(subnet) && !key.equals(Kind.SETTINGS.key(Mirrors.ERA))),
                        List.of(Kind.SETTINGS))
                .with(newer.without(key -> !key.startsWith(BucketState.PREFIX)), List.of(Kind.SETTINGS))
                .with(newer.without(key -> !key.startsWith(KeyEntries.ID)), List.of(Kind.SETTINGS));
    }

    /**
     * Adds the drains, shutdowns, labels, host removals, tokens, expiries, deployment revisions, updates and unfinished failovers
     * of a later state. Routers come only from that state, because a new host may have the slot of a departed one.
     */
    StateEntries withUpkeepOf(StateEntries later) {
        ClusterState clusterState = later.clusterState();
        // Without its entry, the new host would create the VM from its images instead of its replicas.
        Set<String> failovers = clusterState.all(Kind.GUARDS).keySet().stream()
                .filter(vm -> GuardEntry.isDue(clusterState, vm))
                .map(Kind.GUARDS::key)
                .collect(Collectors.toSet());
        // A recreated deployment restarts its revision numbers, and a host may have lost all its labels.
        return without(key -> later.has(Kind.DEPLOYMENTS, Kind.REVISIONS, key.replaceFirst("@[0-9]+$", ""))
                        || later.has(Kind.HOSTS, Kind.LABELS, key)
                        || isOf(key, List.of(Kind.ROUTERS)))
                .with(
                        later,
                        List.of(
                                Kind.REVISIONS,
                                Kind.ROLLOUTS,
                                Kind.ROLLOUT_STEPS,
                                Kind.RESTORES,
                                Kind.EXPIRIES,
                                Kind.DRAINS,
                                Kind.SHUTDOWNS,
                                Kind.LABELS,
                                Kind.REMOVED,
                                Kind.TOKENS,
                                Kind.SIGN_OUTS,
                                Kind.ROUTERS))
                .with(later.without(key -> !failovers.contains(key)), List.of(Kind.GUARDS));
    }

    /** Starts the time to live of a backup's clones again. An expired clone would be removed with its volumes at once. */
    StateEntries withRenewedClonesOf(StateEntries backup) {
        return new StateEntries(
                RestoredClones.renewed(
                        values, backup.clusterState().all(Kind.CLONES).keySet()),
                revision);
    }

    /** The tokens of a backup may have been revoked since. */
    StateEntries withoutTokens() {
        return without(key -> isOf(key, List.of(Kind.TOKENS)));
    }

    /** Admits exactly the keys that this node admits now, if it has a list. The keys of removed hosts stay known as such. */
    StateEntries withAdmitted(Clusters.Admitted admitted) {
        if (admitted == null) {
            return this;
        }
        Map<String, String> all = without(key -> isOf(key, List.of(Kind.ADMITTED_KEYS))
                        && !values.containsKey(Kind.REMOVED.key(values.get(key))))
                .values;
        admitted.hosts().forEach((key, host) -> {
            if (!host.isEmpty()) {
                all.put(Kind.ADMITTED_KEYS.key(key), host);
            }
        });
        all.put(Kind.ADMITTED_KEYS.key(AdmittedKeys.REQUIRED), "");
        // A router's entry admits its host to the cluster network.
        all.keySet()
                .removeIf(key -> isOf(key, List.of(Kind.ROUTERS))
                        && !admitted.hosts()
                                .containsValue(
                                        key.substring(Kind.ROUTERS.key("").length())));
        return new StateEntries(all, revision);
    }

    /** Returns whether the key is of the kind {@code part}, and an {@code owner} entry of the same name exists. */
    private boolean has(Kind<?> owner, Kind<?> part, String key) {
        return key.startsWith(part.key(""))
                && values.containsKey(owner.key(key.substring(part.key("").length())));
    }

    private static boolean isOf(String key, List<Kind<?>> kinds) {
        return kinds.stream().anyMatch(kind -> key.startsWith(kind.key("")));
    }

    private StateEntries without(Predicate<String> keys) {
        Map<String, String> rest = new TreeMap<>(values);
        rest.keySet().removeIf(keys);
        return new StateEntries(rest, revision);
    }

    private StateEntries with(StateEntries other, List<Kind<?>> kinds) {
        Map<String, String> all = new TreeMap<>(values);
        all.putAll(other.without(key -> !isOf(key, kinds)).values);
        return new StateEntries(all, revision);
    }

    /** Clears the restart and failover rules of VMs that a later state lacks, because those VMs were removed. */
    StateEntries withoutRulesOfRemoved(StateEntries later) {
        Map<String, String> removed = new TreeMap<>(values);
        removed.keySet().removeAll(later.values.keySet());
        Map<String, String> all = new TreeMap<>(values);
        new StateEntries(removed, revision)
                .clusterState()
                .vms()
                .forEach((name, vm) -> all.put(Kind.VMS.key(name), Kind.VMS.write(vm.under(null))));
        return new StateEntries(all, revision);
    }

    /**
     * Renames a host to its id if another host has taken its name since.
     *
     * @param living ids of the reachable hosts, which keep their names
     * @param latest the state whose hosts also keep their names
     * @param own the name of this host, which may be in neither state
     */
    StateEntries withNamesFor(Set<String> living, StateEntries latest, String own) {
        ClusterState clusterState = clusterState();
        Set<String> maintenance = new TreeSet<>(living);
        clusterState.hosts().keySet().stream()
                .filter(id -> latest.values.containsKey(Kind.HOSTS.key(id))
                        && !clusterState.hostName(id).equals(own))
                .forEach(maintenance::add);
        Set<String> taken = Stream.concat(Stream.of(own), maintenance.stream().map(clusterState::hostName))
                .collect(Collectors.toSet());
        Map<String, String> all = new TreeMap<>(values);
        Map<String, String> names = new TreeMap<>();
        clusterState.hosts().forEach((id, host) -> {
            if (maintenance.contains(id) || !taken.contains(host.name())) {
                names.put(id, host.name());
            } else {
                all.put(Kind.HOSTS.key(id), Kind.HOSTS.write(host.named(id)));
            }
        });
        clusterState.all(Kind.HOST_NAMES).forEach((name, id) -> {
            if (!name.equals(names.get(id))) {
                all.remove(Kind.HOST_NAMES.key(name));
            }
        });
        return new StateEntries(all, revision);
    }

    ClusterState clusterState() {
        KvState state = KvState.EMPTY;
        for (List<Op> part : parts(values)) {
            state = state.apply(1, state.index() + 1, new Txn("part-" + state.index(), List.of(), part))
                    .state();
        }
        return ClusterState.of(state);
    }

    /**
     * Returns the transactions that initialize a new cluster state.
     *
     * @param hosts the hosts that will join; they do not count as dead although they have no lease yet
     * @param old whether the entries come from a backup, which cannot know where a VM last ran
     */
    List<List<Op>> forNewRegistry(Set<String> hosts, boolean old) {
        List<Kind<?>> outdated = List.of(Kind.FENCED, Kind.STALE_DISKS, Kind.BOOTS);
        Map<String, String> next = without(key -> old && isOf(key, outdated)).values;
        hosts.forEach(host -> next.remove(Kind.FENCED.key(host)));
        // A host may have a newer volume of the same name, whose directory must not count as a leftover.
        // A VM may have written to an unused mirror since the backup, and only its host would know.
        ClusterState clusterState = clusterState();
        clusterState
                .volumes()
                .forEach((name, volume) -> next.put(
                        Kind.VOLUMES.key(name),
                        Kind.VOLUMES.write(volume.withId(null)
                                .withCopyOn(hostOfUsedCopy(clusterState, name))
                                .withMountable(volume.mountable() != null
                                        && (!old
                                                || hosts.contains(volume.host())
                                                || clusterState
                                                        .find(Kind.MIRRORS, name)
                                                        .isEmpty()
                                                || !clusterState.usersOf(name).isEmpty())))));
        // The copies of each mirror must report before any is promoted, because the entries may be out of date.
        String eraKey = Kind.SETTINGS.key(Mirrors.ERA);
        long era = next.containsKey(eraKey) ? Mirrors.era(clusterState) : 0;
        next.put(eraKey, Kind.SETTINGS.write(Long.toString(Mirrors.nextEra(era, Instant.now()))));
        Stream.concat(hosts.stream(), clusterState.hosts().keySet().stream())
                .forEach(host -> next.put(Kind.RECLAIMS.key(host), hosts.contains(host) ? "" : Inventory.LATE));
        List<List<Op>> parts = parts(next);
        parts.add(List.of(
                new Op.LeaseRenew(Kind.GATHERING, GATHER_MS),
                new Op.Put(Kind.SETTINGS.key(Kind.GATHERING), Kind.SETTINGS.write("hosts"), Kind.GATHERING)));
        return parts;
    }

    /** Returns the host of a volume's read-only copy if a VM uses that copy, which may be the last one; else null. */
    private static String hostOfUsedCopy(ClusterState clusterState, String volume) {
        String host = clusterState.volumes().get(volume).copyOn();
        return host == null || ReadOnlyCopy.usersOn(clusterState, volume, host).isEmpty() ? null : host;
    }

    private static List<List<Op>> parts(Map<String, String> all) {
        List<List<Op>> parts = new ArrayList<>();
        int chars = PART_CHARS;
        for (Map.Entry<String, String> entry : all.entrySet()) {
            if (chars >= PART_CHARS || parts.get(parts.size() - 1).size() == PART_OPS) {
                parts.add(new ArrayList<>());
                chars = 0;
            }
            parts.get(parts.size() - 1).add(new Op.Put(entry.getKey(), entry.getValue()));
            chars += entry.getKey().length() + entry.getValue().length();
        }
        return parts;
    }

    /** Summarizes the result of a recovery with only these hosts. */
    Clusters.Recovery outcome(String from, Set<String> hosts) {
        ClusterState clusterState = clusterState();
        return new Clusters.Recovery(
                from,
                hosts.stream().map(clusterState::hostName).toList(),
                clusterState.hosts().keySet().stream()
                        .filter(host -> !hosts.contains(host))
                        .map(clusterState::hostName)
                        .toList(),
                clusterState.placements().keySet().stream()
                        .filter(vm -> !hosts.contains(
                                clusterState.placements().get(vm).host()))
                        .toList(),
                clusterState.volumes().keySet().stream()
                        .filter(volume -> !hosts.contains(
                                        clusterState.volumes().get(volume).host())
                                && hosts.stream().noneMatch(host -> host.equals(hostOfUsedCopy(clusterState, volume)))
                                && clusterState.find(Kind.REPLICAS, volume).isEmpty()
                                && clusterState.find(Kind.MIRRORS, volume).stream()
                                        .flatMap(mirror -> mirror.inSyncHosts().stream())
                                        .noneMatch(hosts::contains))
                        .toList(),
                List.copyOf(clusterState.all(Kind.TOKENS).keySet()),
                clusterState.all(Kind.MIRRORS).entrySet().stream()
                        .filter(mirror ->
                                mirror.getValue().inSyncHosts().stream().noneMatch(hosts::contains))
                        .map(mirror -> DiskReplicas.describe(mirror.getKey()))
                        .toList());
    }
}
