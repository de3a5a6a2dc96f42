package dev.stardust.vm.state;

import dev.stardust.cluster.kv.Op;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.TreeMap;
import java.util.stream.IntStream;
import java.util.stream.Stream;

/**
 * Names a VM's own disks in {@link Kind#MIRRORS} and {@link Kind#REPLICAS}: {@code @VM/ID/DISK/IMAGE}. A replica thus
 * never applies to another VM of the same name, or to a disk of another image.
 */
public final class DiskReplicas {
    /** No name of a volume starts with this. */
    public static final String PREFIX = "@";

    private static final int IMAGE_DIGITS = 16;

    /** The parts of a name. */
    public record Disk(String vm, String vmId, int number) {}

    private DiskReplicas() {}

    /** Returns empty for the name of a volume. */
    public static Optional<Disk> parse(String name) {
        if (!name.startsWith(PREFIX)) {
            return Optional.empty();
        }
        String[] parts = name.substring(PREFIX.length()).split("/", -1);
        return Optional.of(new Disk(parts[0], parts[1], Integer.parseInt(parts[2])));
    }

    public static String name(ResolvedSpec vm, int disk) {
        String image = vm.disks().get(disk).origin();
        return prefixOf(vm.name()) + Objects.requireNonNullElse(vm.id(), "") + "/" + disk + "/"
                + image.substring(0, Math.min(IMAGE_DIGITS, image.length()));
    }

    /** Returns the start of the names of a VM's replicas. */
    public static String prefixOf(String vm) {
        return PREFIX + vm + "/";
    }

    /** Returns the numbers of the disks that a VM replicates. */
    public static List<Integer> disksOf(ResolvedSpec vm) {
        return IntStream.range(0, vm.extras().replicatesDisks() ? vm.disks().size() : 0)
                .filter(disk -> !vm.disks().get(disk).readOnly())
                .boxed()
                .toList();
    }

    /** Returns the replicas that a failover starts a VM from, by disk. */
    public static Map<Integer, ReplicaEntry> of(ClusterState state, VmEntry vm) {
        Map<Integer, ReplicaEntry> replicas = new TreeMap<>();
        for (int i = 0; i < vm.spec().disks().size(); i++) {
            int disk = i;
            state.find(Kind.REPLICAS, name(vm.spec(), disk)).ifPresent(replica -> replicas.put(disk, replica));
        }
        return replicas;
    }

    /** Whether any disk of a VM has a mirror or a replica. */
    public static boolean exist(ClusterState state, VmEntry vm) {
        return IntStream.range(0, vm.spec().disks().size()).anyMatch(disk -> exists(state, name(vm.spec(), disk)));
    }

    /** Whether a disk or volume has a mirror or a replica. */
    public static boolean exists(ClusterState state, String name) {
        return state.find(Kind.MIRRORS, name).isPresent()
                || state.find(Kind.REPLICAS, name).isPresent();
    }

    /** Returns the operations that delete all replicas and mirrors of a VM's disks. */
    public static List<Op> deleteAll(ClusterState state, String vm) {
        return Stream.of(Kind.REPLICAS, Kind.MIRRORS)
                .flatMap(kind -> state.namesUnder(kind, prefixOf(vm)).stream().map(kind::delete))
                .toList();
    }

    /** Names the volume or disk of a replica, for messages. */
    public static String describe(String replica) {
        return parse(replica)
                .map(disk -> "disk " + disk.number() + " of VM " + disk.vm())
                .orElse("volume " + replica);
    }
}
