package dev.stardust.vm.state;

import dev.stardust.cluster.kv.Op;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;

/**
 * A VM's move to another host, in the cluster state. The same fields describe the leased capacity reservation ({@code
 * moving/VM}) and the migration ({@code migrations/VM}).
 *
 * @param attempt id of the migration attempt
 * @param target id of the target host
 * @param state the migration's state; null for a reservation
 */
public record MoveEntry(String attempt, String target, String state) {
    /** The prefix of the attempt id in a reservation for a stopped VM or an unused volume. */
    public static final String RELOCATION = "relocation-";

    /** The lifetime of a reservation that is not renewed. */
    public static final long RESERVATION_TTL_MS = 60_000;

    /** Returns the name of an unused volume's reservation, which no VM can have. */
    public static String nameOfVolume(String volume) {
        return "volume/" + volume;
    }

    /** Whether the migration has assigned the VM to the target. */
    public boolean committed() {
        return "committed".equals(state);
    }

    /** Returns the names that the reservations of a host's VMs and volumes have. */
    static List<String> namesOn(ClusterState clusterState, String host) {
        return Stream.concat(
                        clusterState.placements().entrySet().stream()
                                .filter(vm -> vm.getValue().host().equals(host))
                                .map(Map.Entry::getKey),
                        clusterState.volumes().entrySet().stream()
                                .filter(volume -> volume.getValue().host().equals(host))
                                .map(volume -> nameOfVolume(volume.getKey())))
                .toList();
    }

    /** Returns the operations that store or renew this reservation. */
    public List<Op> reserve(String name) {
        String lease = "moving-" + name;
        return List.of(
                new Op.LeaseRenew(lease, RESERVATION_TTL_MS),
                new Op.Put(Kind.BOOKINGS.key(name), Kind.BOOKINGS.write(this), lease));
    }

    boolean open() {
        return "open".equals(state);
    }
}
