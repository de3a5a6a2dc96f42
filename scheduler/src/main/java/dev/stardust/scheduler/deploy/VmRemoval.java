package dev.stardust.scheduler.deploy;

import dev.stardust.cluster.kv.Op;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.DiskReplicas;
import dev.stardust.vm.state.Kind;
import java.util.List;
import java.util.stream.Stream;

/** Lists the entries that a removed VM leaves in the cluster state. */
public final class VmRemoval {
    private VmRemoval() {}

    /** Returns the operations that delete a VM from the cluster state. */
    public static List<Op> deleteOps(ClusterState state, String vm) {
        Stream<Op> entries = Stream.of(
                        Kind.VMS,
                        Kind.PLACEMENTS,
                        Kind.MIGRATIONS,
                        Kind.BOOKINGS,
                        Kind.RESIZES,
                        Kind.GUARDS,
                        Kind.ARRIVALS,
                        Kind.GC_STATS,
                        Kind.JOB_RUNS,
                        Kind.ADDRESSES,
                        Kind.SERVING,
                        Kind.MEMORIES)
                .map(kind -> kind.delete(vm));
        String key = Kind.VMS.key(vm);
        Stream<Op> expiry = state.find(Kind.EXPIRIES, key).stream().map(entry -> Kind.EXPIRIES.delete(key));
        return Stream.of(entries, expiry, DiskReplicas.deleteAll(state, vm).stream())
                .flatMap(ops -> ops)
                .toList();
    }
}
