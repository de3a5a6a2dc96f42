package dev.stardust.scheduler.host;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.cluster.kv.KvState;
import dev.stardust.cluster.kv.LeaseKeeper;
import dev.stardust.cluster.kv.MemoryLeader;
import dev.stardust.cluster.kv.Op;
import dev.stardust.cluster.kv.Txn;
import dev.stardust.cluster.membership.HostAddress;
import dev.stardust.scheduler.placement.HostView;
import dev.stardust.vm.state.HostEntry;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.StateCache;
import java.util.List;
import java.util.UUID;
import org.junit.jupiter.api.Test;

class SilentHostsTest {
    private static final long WAITED_NS = SilentHosts.REPORT_WAIT.toNanos();

    private MemoryLeader leader = new MemoryLeader(KvState.EMPTY, 1);
    private StateCache stateCache;
    private SilentHosts silent;

    private void commit(Op... ops) {
        leader.commit(new Txn(UUID.randomUUID().toString(), List.of(), List.of(ops)));
    }

    private static Op renewal(String host) {
        return new Op.LeaseRenew(LeaseKeeper.leaseOf(host), 12_000);
    }

    /** Elects a leader of the hosts a and b, to which only a has reported. */
    private void elect(int level) {
        for (String host : List.of("a", "b")) {
            HostAddress address = HostAddress.ofPortBase("127.0.0.1", 7700);
            commit(
                    Kind.HOSTS.put(host, new HostEntry(host, address, 1024, 2, null, false, level)),
                    renewal(host),
                    new Op.Put(LeaseKeeper.aliveKey(host), "boot", LeaseKeeper.leaseOf(host)));
        }
        leader = new MemoryLeader(leader.now(), 2);
        stateCache = StateCache.of(leader);
        silent = new SilentHosts(stateCache);
        commit(renewal("a"));
        silent.tick(0);
    }

    private List<String> openHosts() {
        return HostView.of(stateCache.now()).stream()
                .filter(host -> host.closed().isEmpty())
                .map(HostView::name)
                .toList();
    }

    @Test
    void placementsResumeOnceAllHostsHaveReported() {
        elect(HostEntry.LEVEL);
        assertTrue(silent.arePending());

        commit(renewal("b"));
        assertFalse(silent.arePending());
        assertEquals(List.of("a", "b"), openHosts());
    }

    @Test
    void aHostTakesNoVmsUntilItReports() {
        elect(HostEntry.LEVEL);
        silent.tick(WAITED_NS - 1);
        assertTrue(silent.arePending());

        silent.tick(WAITED_NS);
        assertFalse(silent.arePending());
        assertEquals(List.of("a"), openHosts());

        commit(renewal("b"));
        silent.tick(WAITED_NS);
        assertEquals(List.of("a", "b"), openHosts());
    }

    @Test
    void aClusterWithOlderNodesGetsNoEntries() {
        elect(HostEntry.SAFE_DEFAULTS_LEVEL - 1);
        silent.tick(WAITED_NS);

        assertFalse(silent.arePending());
        assertTrue(stateCache.now().all(Kind.SILENT).isEmpty());
    }
}
