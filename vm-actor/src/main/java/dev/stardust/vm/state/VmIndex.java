package dev.stardust.vm.state;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Stream;
import org.pcollections.HashTreePMap;
import org.pcollections.PMap;
import org.pcollections.TreePMap;

/**
 * Sums and lookups over all VMs and volumes of a {@link ClusterState}, so that a placement need not scan them. A change of the
 * cluster state updates only the VMs that it concerns. Immutable.
 */
public final class VmIndex {
    static final VmIndex EMPTY = new VmIndex(HashTreePMap.empty());

    /** The tables whose entries are named after a VM and matter to its rows. */
    static final List<Kind<?>> OF_VMS = List.of(
            Kind.VMS, Kind.PLACEMENTS, Kind.RESIZES, Kind.BOOKINGS, Kind.MIGRATIONS, Kind.ADDRESSES, Kind.ARRIVALS);

    /** The digits of a revision, which make names sort by it. */
    private static final int DIGITS = 19;

    private static final String MIB = "mib";
    private static final String VCPUS = "vcpus";
    private static final String MILLICORES = "millicores";
    private static final String VARIANCE = "variance";

    private enum Table {
        HOST_VMS,
        HOST_ARRIVALS,
        HOST_SUMS,
        HOST_GROUPS,
        HOST_VOLUMES,
        IMAGE_HOSTS,
        DEPLOYMENT_VMS,
        VOLUME_USERS,
        CLUSTER_PORTS,
        NAT_PORTS,
        ADDRESSES,
        MOVING,
        INVALID
    }

    private record Key(Table table, String name) {}

    /** What a VM or volume adds to one count. */
    private record Row(Key key, String member, int amount) {
        Row(Table table, String name, String member) {
            this(new Key(table, name), member, 1);
        }
    }

    private final PMap<Key, TreePMap<String, Integer>> counts;

    private VmIndex(PMap<Key, TreePMap<String, Integer>> counts) {
        this.counts = counts;
    }

    /** Returns the index of {@code after}, given that it differs from this index's view only in these keys. */
    VmIndex updated(ClusterState before, ClusterState after, Collection<String> keys) {
        Set<String> vms = new HashSet<>();
        Set<String> volumes = new HashSet<>();
        for (String key : keys) {
            Kind<?> kind = Kind.of(key).orElse(null);
            if (kind == null) {
                continue;
            }
            String name = kind.name(key);
            if (OF_VMS.contains(kind)) {
                vms.add(name);
            } else if (kind == Kind.ROLLOUT_STEPS) {
                vms.add(name.substring(name.indexOf('/') + 1));
            } else if (kind == Kind.ROLLOUTS) {
                vms.addAll(vmsOf(name));
            } else if (kind == Kind.HOSTS) {
                vms.addAll(vmsOn(name));
            } else if (kind == Kind.CPU_USE) {
                Stream.of(before, after)
                        .forEach(state ->
                                vms.addAll(CpuUseEntry.of(state, name).vms().keySet()));
            } else if (kind == Kind.VOLUMES) {
                volumes.add(name);
            }
        }
        VmIndex next = this;
        for (String vm : vms) {
            next = next.replacing(rowsOfVm(before, vm), rowsOfVm(after, vm));
        }
        for (String volume : volumes) {
            next = next.replacing(rowsOfVolume(before, volume), rowsOfVolume(after, volume));
        }
        return next;
    }

    private VmIndex replacing(List<Row> old, List<Row> fresh) {
        if (old.equals(fresh)) {
            return this;
        }
        PMap<Key, TreePMap<String, Integer>> next = counts;
        for (Row row : old) {
            next = add(next, row, -row.amount());
        }
        for (Row row : fresh) {
            next = add(next, row, row.amount());
        }
        return new VmIndex(next);
    }

    private static PMap<Key, TreePMap<String, Integer>> add(
            PMap<Key, TreePMap<String, Integer>> counts, Row row, int amount) {
        TreePMap<String, Integer> members = counts.getOrDefault(row.key(), TreePMap.empty());
        int sum = members.getOrDefault(row.member(), 0) + amount;
        members = sum == 0 ? members.minus(row.member()) : members.plus(row.member(), sum);
        return members.isEmpty() ? counts.minus(row.key()) : counts.plus(row.key(), members);
    }

    private static List<Row> rowsOfVolume(ClusterState state, String volume) {
        return state.find(Kind.VOLUMES, volume).stream()
                .map(entry -> new Row(Table.HOST_VOLUMES, entry.host(), volume))
                .toList();
    }

    /** An invalid entry must not keep the view from following the cluster state. {@link #requireValid} reports it. */
    private static List<Row> rowsOfVm(ClusterState state, String name) {
        try {
            return rowsOfValidVm(state, name);
        } catch (RuntimeException e) {
            return List.of(new Row(Table.INVALID, "", name));
        }
    }

    /** Fails with INTERNAL if the index lacks a VM, because its resources would count as free. */
    void requireValid() {
        Set<String> invalid = members(Table.INVALID, "").keySet();
        if (!invalid.isEmpty()) {
            String vm = invalid.iterator().next();
            throw new ClusterException(
                    ErrorCode.INTERNAL,
                    "the cluster state has an incomplete entry for VM " + vm
                            + ": remove the VM with 'stardust rm --force " + vm + "'");
        }
    }

    private static List<Row> rowsOfValidVm(ClusterState state, String name) {
        VmEntry vm = state.vms().get(name);
        if (vm == null || vm.spec() == null) {
            return List.of();
        }
        List<Row> rows = new ArrayList<>();
        rows.add(new Row(Table.DEPLOYMENT_VMS, vm.deployment(), name));
        state.reservedBy(vm)
                .flatMap(spec -> spec.extras().volumes().stream())
                .forEach(volume -> rows.add(new Row(Table.VOLUME_USERS, volume.name(), name)));
        // A rolling update has yet to write some entries, and may roll back to others.
        Stream.concat(
                        Stream.of(vm),
                        state
                                .find(Kind.ROLLOUT_STEPS, vm.deployment() + "/" + name)
                                .map(RolloutEntry.Step::other)
                                .stream())
                .forEach(entry -> {
                    NetworkClaims.clusterPorts(entry)
                            .forEach(port -> rows.add(new Row(Table.CLUSTER_PORTS, port, name)));
                    NetworkClaims.natPorts(entry).forEach(port -> rows.add(new Row(Table.NAT_PORTS, port, name)));
                });
        NetworkMember.addressOf(state, name)
                .ifPresent(address -> rows.add(new Row(Table.ADDRESSES, "", address.toString())));
        state.find(Kind.PLACEMENTS, name).map(Placement::host).ifPresent(host -> {
            rows.add(new Row(Table.HOST_VMS, host, name));
            rows.add(new Row(Table.HOST_ARRIVALS, host, padded(state.revisionOf(Kind.PLACEMENTS, name)) + name));
            rows.add(new Row(new Key(Table.HOST_SUMS, host), MIB, state.reservedMib(vm, host)));
            rows.add(new Row(new Key(Table.HOST_SUMS, host), VCPUS, state.reservedCpus(vm)));
            CpuUseEntry.Forecast load = CpuUseEntry.ofVm(state, name).expected();
            rows.add(new Row(new Key(Table.HOST_SUMS, host), MILLICORES, load.mean()));
            rows.add(new Row(new Key(Table.HOST_SUMS, host), VARIANCE, load.variance()));
            if (!vm.group().isEmpty()) {
                rows.add(new Row(Table.HOST_GROUPS, host, vm.group()));
            }
            rows.add(new Row(Table.IMAGE_HOSTS, imageOf(vm), host));
            state.goingTo(name).ifPresent(target -> rows.add(new Row(Table.MOVING, "", name)));
        });
        return rows;
    }

    private static String padded(long revision) {
        String digits = Long.toString(revision);
        return "0".repeat(DIGITS - digits.length()) + digits;
    }

    private TreePMap<String, Integer> members(Table table, String name) {
        return counts.getOrDefault(new Key(table, name), TreePMap.empty());
    }

    /** Returns the manifest of the image of a VM's first disk, or an empty text. */
    public static String imageOf(VmEntry vm) {
        return vm.spec().disks().isEmpty() ? "" : vm.spec().disks().get(0).origin();
    }

    public Set<String> vmsOn(String host) {
        return members(Table.HOST_VMS, host).keySet();
    }

    public int countOn(String host) {
        return members(Table.HOST_VMS, host).size();
    }

    /** Returns the VMs whose placement on a host was written after that revision. */
    public List<String> placedAfter(String host, long revision) {
        return members(Table.HOST_ARRIVALS, host).tailMap(padded(revision) + Character.MAX_VALUE).keySet().stream()
                .map(arrival -> arrival.substring(DIGITS))
                .toList();
    }

    /** Returns the sum of {@link ClusterState#reservedMib} on a host. */
    public int reservedMib(String host) {
        return members(Table.HOST_SUMS, host).getOrDefault(MIB, 0);
    }

    /** Returns the sum of {@link ClusterState#reservedCpus} on a host. */
    public int reservedCpus(String host) {
        return members(Table.HOST_SUMS, host).getOrDefault(VCPUS, 0);
    }

    /** Returns the sum of {@link CpuUseEntry.Forecast#mean} on a host. */
    public int expectedMillicores(String host) {
        return members(Table.HOST_SUMS, host).getOrDefault(MILLICORES, 0);
    }

    /** Returns the sum of {@link CpuUseEntry.Forecast#variance} on a host. */
    public int cpuVariance(String host) {
        return members(Table.HOST_SUMS, host).getOrDefault(VARIANCE, 0);
    }

    /** Returns the number of a host's VMs in each spread group. */
    public Map<String, Integer> groupsOn(String host) {
        return members(Table.HOST_GROUPS, host);
    }

    public Set<String> volumesOn(String host) {
        return members(Table.HOST_VOLUMES, host).navigableKeySet();
    }

    /** Returns the hosts that have a VM with that {@link #imageOf}. */
    public Set<String> hostsWith(String image) {
        return members(Table.IMAGE_HOSTS, image).keySet();
    }

    public Set<String> vmsOf(String deployment) {
        return members(Table.DEPLOYMENT_VMS, deployment).keySet();
    }

    /** Returns the VMs for which {@link ClusterState#goingTo} has a target. */
    public Set<String> moving() {
        return members(Table.MOVING, "").keySet();
    }

    Set<String> usersOf(String volume) {
        return members(Table.VOLUME_USERS, volume).keySet();
    }

    public Set<String> publishersOf(String port, boolean onCluster) {
        return members(onCluster ? Table.CLUSTER_PORTS : Table.NAT_PORTS, port).keySet();
    }

    /** Whether any VM has this host port, with any protocol and on any host. A stopped VM counts too. */
    public boolean isPublished(int port) {
        return Stream.of(Integer.toString(port), port + "/udp")
                .anyMatch(key -> !publishersOf(key, true).isEmpty()
                        || !publishersOf(key, false).isEmpty());
    }

    boolean hasAddress(int address) {
        return members(Table.ADDRESSES, "").containsKey(Integer.toString(address));
    }

    @Override
    public boolean equals(Object other) {
        return other instanceof VmIndex index && counts.equals(index.counts);
    }

    @Override
    public int hashCode() {
        return counts.hashCode();
    }
}
