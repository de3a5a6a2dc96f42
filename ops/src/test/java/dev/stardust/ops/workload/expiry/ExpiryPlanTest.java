package dev.stardust.ops.workload.expiry;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.cluster.kv.Change;
import dev.stardust.cluster.kv.KvState;
import dev.stardust.cluster.kv.Op;
import dev.stardust.cluster.kv.Txn;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.scheduler.rollout.Remove;
import dev.stardust.vm.spec.Boot;
import dev.stardust.vm.spec.Cpus;
import dev.stardust.vm.spec.Hypervisor;
import dev.stardust.vm.spec.MachineOptions;
import dev.stardust.vm.spec.RunPolicy;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.ExpiryEntry;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.Placement;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.SnapshotEntry;
import dev.stardust.vm.state.VmEntry;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

final class ExpiryPlanTest {
    private static final int TTL_S = 600;

    private final Instant later = Instant.now().plus(Duration.ofDays(1));
    private KvState state = KvState.EMPTY;

    private static VmEntry vm(String id) {
        return VmEntry.builder()
                .spec(ResolvedSpec.builder()
                        .name("web")
                        .memoryMib(64)
                        .cpus(Cpus.ONE)
                        .boot(Boot.TEST_GUEST)
                        .disks(List.of())
                        .networks(List.of())
                        .extras(MachineOptions.NONE)
                        .spread("")
                        .hypervisor(Hypervisor.AUTO)
                        .build()
                        .withId(id))
                .build();
    }

    private static SnapshotEntry snapshot(int second) {
        return SnapshotEntry.builder()
                .spec(vm("1").spec())
                .made(Instant.ofEpochSecond(second).toString())
                .build();
    }

    private void apply(Change<?> change) {
        long index = state.index() + 1;
        state = state.apply(1, index, new Txn("txn-" + index, change.when(), change.then()))
                .state();
    }

    private void apply(Op... ops) {
        apply(new Change<>(List.of(), List.of(ops), null));
    }

    private ClusterState now() {
        return ClusterState.of(state);
    }

    private ExpiryPlan plan() {
        return new ExpiryPlan(now(), later, ExpiryPlan.GRACE);
    }

    @BeforeEach
    void aVmAndASnapshotThatExpire() {
        apply(
                Kind.VMS.put("web", vm("1")),
                Kind.PLACEMENTS.put("web", new Placement("a", 1)),
                ExpiryEntry.put(vm("1"), TTL_S),
                Kind.SNAPSHOTS.put("saved", snapshot(1)),
                ExpiryEntry.put("saved", snapshot(1), TTL_S));
    }

    @Test
    void nothingExpiresEarlyOrWithinTheGraceOfANewLeader() {
        for (ExpiryPlan early : List.of(
                new ExpiryPlan(now(), Instant.now(), ExpiryPlan.GRACE),
                new ExpiryPlan(now(), later, ExpiryPlan.GRACE.minusSeconds(1)))) {
            assertEquals(List.of(), early.vms());
            assertEquals(List.of(), early.snapshots());
        }
        assertEquals(List.of("web"), plan().vms());
        assertEquals(List.of("saved"), plan().snapshots());
        assertEquals(List.of(), plan().orphans());

        apply(Kind.SETTINGS.put(Kind.RESTORED_BACKUP, "b"));
        assertEquals(List.of(), plan().vms());
    }

    @Test
    void theGraceStartsAgainAfterAnElectionOrASuspension() {
        LeaderTime time = new LeaderTime();
        time.check(1, later);
        assertEquals(20, time.check(1, later.plusSeconds(20)).toSeconds());
        assertEquals(0, time.check(2, later.plusSeconds(22)).toSeconds());
        assertEquals(2, time.check(2, later.plusSeconds(24)).toSeconds());
        assertEquals(0, time.check(2, later.plusSeconds(3600)).toSeconds());
    }

    @Test
    void aReusedNameIsNotRemoved() {
        apply(Kind.VMS.put("web", vm("2")), Kind.SNAPSHOTS.put("saved", snapshot(2)));

        assertEquals(List.of(), plan().vms());
        assertEquals(List.of(), plan().snapshots());
        assertEquals(Optional.empty(), plan().startRemoval("web").answer());
        Remove late = new Remove("web", true, null, "1");
        assertEquals(
                ErrorCode.NOT_FOUND,
                assertThrows(ClusterException.class, () -> late.plan(now())).code());

        plan().orphans().forEach(key -> apply(plan().removeOrphan(key)));
        assertTrue(now().all(Kind.EXPIRIES).isEmpty());
    }

    @Test
    void aRenewalEitherPreventsTheRemovalOrFails() {
        List<Change<?>> removals = List.of(plan().startRemoval("web"), plan().removeSnapshot("saved"));
        apply(ExpiryService.forVm(now(), "web", TTL_S));
        apply(ExpiryService.forSnapshot(now(), "saved", 0));
        removals.forEach(this::apply);
        assertTrue(now().find(Kind.SNAPSHOTS, "saved").isPresent());
        assertEquals(Optional.empty(), ExpiryEntry.ofVm(now(), "web").map(ExpiryEntry::removing));

        apply(plan().startRemoval("web"));
        assertEquals(
                ErrorCode.CONFLICT,
                assertThrows(ClusterException.class, () -> ExpiryService.forVm(now(), "web", 0))
                        .code());
        assertEquals(List.of("web"), new ExpiryPlan(now(), later, Duration.ZERO).vms());
    }

    @Test
    void aSnapshotStaysWhileItIsProtectedOrNeededForFailover() {
        apply(Kind.SNAPSHOTS.put("saved", snapshot(1).marked(SnapshotEntry.PROTECTED, true)));
        assertEquals(List.of(), plan().snapshots());

        RunPolicy rules = RunPolicy.builder()
                .restart(RunPolicy.Restart.ALWAYS)
                .from(RunPolicy.Origin.SNAPSHOT)
                .build();
        apply(
                Kind.SNAPSHOTS.put("saved", snapshot(1)),
                Kind.VMS.put("web", vm("1").under(rules).at("saved")));
        assertEquals(List.of(), plan().snapshots());

        apply(Kind.VMS.put("web", vm("1")));
        apply(plan().removeSnapshot("saved"));
        assertTrue(now().all(Kind.SNAPSHOTS).isEmpty());
        assertEquals(List.of(), plan().orphans());
    }
}
