package dev.stardust.ops.node.routes;

import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.cluster.kv.KvState;
import dev.stardust.cluster.kv.Op;
import dev.stardust.cluster.kv.Txn;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.ops.resource.Snapshots;
import dev.stardust.ops.resource.Vms;
import java.util.List;
import org.junit.jupiter.api.Test;

class StateQuotaTest {
    private final StateQuota quota = new StateQuota(3 << 20);
    private KvState state = KvState.EMPTY;

    private void commit(Op op) {
        long index = state.index() + 1;
        state = state.apply(1, index, new Txn("request-" + index, List.of(), List.of(op), List.of()))
                .state();
    }

    @Test
    void aFullStateRefusesOnlyAdditionsUntilSomethingIsRemoved() {
        for (int i = 0; i < 48; i++) {
            quota.check(Snapshots.CREATE, state);
            commit(new Op.Put("key-" + i, "x".repeat(64 << 10)));
        }

        ClusterException full = assertThrows(ClusterException.class, () -> quota.check(Snapshots.CREATE, state));
        assertTrue(full.getMessage().contains("it has 3 MiB"), full.getMessage());
        quota.check(Snapshots.REMOVE, state);
        quota.check(Vms.MIGRATE, state);

        commit(new Op.Delete("key-0"));
        quota.check(Snapshots.CREATE, state);
    }
}
