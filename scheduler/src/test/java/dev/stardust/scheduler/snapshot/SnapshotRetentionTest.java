package dev.stardust.scheduler.snapshot;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.cluster.kv.KvState;
import dev.stardust.cluster.kv.Op;
import dev.stardust.cluster.kv.Txn;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.scheduler.placement.FailoverPlan;
import dev.stardust.vm.spec.Boot;
import dev.stardust.vm.spec.Cpus;
import dev.stardust.vm.spec.Hypervisor;
import dev.stardust.vm.spec.MachineOptions;
import dev.stardust.vm.spec.RunPolicy;
import dev.stardust.vm.spec.SnapshotOptions;
import dev.stardust.vm.spec.SnapshotPolicy;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.SnapshotEntry;
import dev.stardust.vm.state.VmEntry;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.function.Executable;

final class SnapshotRetentionTest {
    private static final Instant NOW = Instant.ofEpochSecond(100);

    private KvState state = KvState.EMPTY;

    private static ResolvedSpec spec(String id) {
        return ResolvedSpec.builder()
                .name("web")
                .memoryMib(64)
                .cpus(Cpus.ONE)
                .boot(Boot.TEST_GUEST)
                .disks(List.of())
                .networks(List.of())
                .extras(MachineOptions.NONE)
                .memory("memory")
                .state("state")
                .spread("")
                .hypervisor(Hypervisor.AUTO)
                .build()
                .withId(id);
    }

    private static Op scheduled(int number, String vmId, String parent) {
        String made = Instant.ofEpochSecond(number).toString();
        return Kind.SNAPSHOTS.put(
                "web-" + number,
                SnapshotEntry.builder()
                        .spec(spec(vmId))
                        .made(made)
                        .parent(parent)
                        .scheduled(true)
                        .build());
    }

    private ClusterState apply(List<Op> ops) {
        long index = state.index() + 1;
        state = state.apply(1, index, new Txn("txn-" + index, List.of(), ops)).state();
        return clusterState();
    }

    private ClusterState clusterState() {
        return ClusterState.of(state);
    }

    private static void assertRefused(String words, Executable change) {
        String message = assertThrows(ClusterException.class, change).getMessage();
        assertTrue(message.contains(words), message);
    }

    /** The VM keeps one scheduled snapshot, and was restored to web-3. An earlier VM left web-1. */
    @BeforeEach
    void aVmThatFailsOverFromAnOlderSnapshot() {
        RunPolicy rules = RunPolicy.builder()
                .restart(RunPolicy.Restart.ALWAYS)
                .from(RunPolicy.Origin.SNAPSHOT)
                .build();
        VmEntry vm = VmEntry.builder()
                .spec(spec("present"))
                .build()
                .under(rules)
                .scheduled(new SnapshotPolicy(60, 1, 0, 0, SnapshotOptions.WHOLE))
                .at("web-3");
        apply(List.of(
                Kind.VMS.put("web", vm),
                scheduled(1, "earlier", null),
                scheduled(2, "present", null),
                scheduled(3, "present", "web-2"),
                scheduled(4, "present", "web-3"),
                scheduled(5, "present", "web-4")));
    }

    @Test
    void retentionKeepsProtectedFailoverAndEarlierVmSnapshots() {
        assertEquals(List.of("web-4", "web-2"), SnapshotRetention.expired(clusterState(), "web", NOW));
        ClusterState after =
                apply(SnapshotRetention.protect(clusterState(), "web-4", true).then());
        assertEquals(List.of("web-2"), SnapshotRetention.expired(after, "web", NOW));
        assertEquals(
                Set.of("web-2", "web-3", "web-4", "web-5"),
                SnapshotRetention.scheduledByVm(after).get("web").keySet());
    }

    @Test
    void theFailoverSnapshotIsRemovedOnlyByForceAndItsParentTakesOver() {
        assertRefused("restarts from it", () -> SnapshotRetention.remove(clusterState(), "web-3", false));
        ClusterState after =
                apply(SnapshotRetention.remove(clusterState(), "web-3", true).then());
        assertEquals(Optional.of("web-2"), FailoverPlan.snapshotOf(after, "web"));
    }

    @Test
    void detectsStateReplacedDuringSnapshot() {
        ClusterState before = clusterState();
        VmEntry vm = before.vms().get("web");
        assertTrue(replaces(before, vm.asMade().at(null)), "reset");
        assertTrue(replaces(before, vm.at("web-2")), "restore");
        assertTrue(replaces(before, vm.with(vm.spec().on(Hypervisor.QEMU))), "deploy");
        assertFalse(replaces(before, vm.labelled(Map.of("a", "b"))), "a new label");
        apply(List.of(scheduled(6, "present", "web-3")));
        assertFalse(replaces(before, vm.at("web-6")), "another snapshot");
        apply(List.of(Kind.SNAPSHOTS.delete("web-3")));
        assertFalse(replaces(before, vm.at("web-2")), "the removal of its snapshot");
    }

    private boolean replaces(ClusterState before, VmEntry next) {
        return SnapshotAncestry.wasReplaced(before, apply(List.of(Kind.VMS.put("web", next))), "web");
    }

    @Test
    void protectionSurvivesForceAndParentRemoval() {
        apply(SnapshotRetention.protect(clusterState(), "web-5", true).then());
        apply(SnapshotRetention.remove(clusterState(), "web-4", false).then());
        assertRefused("snapshot unprotect web-5", () -> SnapshotRetention.remove(clusterState(), "web-5", true));
        apply(SnapshotRetention.protect(clusterState(), "web-5", false).then());
        ClusterState after =
                apply(SnapshotRetention.remove(clusterState(), "web-5", false).then());
        assertFalse(after.all(Kind.SNAPSHOTS).containsKey("web-5"));
    }

    @Test
    void aVmResumesTheSnapshotOfAnEarlierVmAsACopyAndKeepsItsId() {
        VmEntry vm = clusterState().vms().get("web");
        Map<String, SnapshotEntry> all = clusterState().all(Kind.SNAPSHOTS);
        ResolvedSpec foreign = vm.back(all.get("web-1").back("web-1"), "web-1").spec();
        assertEquals("present", foreign.id());
        assertNull(foreign.itself());
        assertEquals(
                true, vm.back(all.get("web-2").back("web-2"), "web-2").spec().itself());
    }

    @Test
    void automaticSnapshotsOfOlderVersionsAreKnownByTheirMessage() {
        for (String message : List.of("left behind on beta", "before it went back to web-1")) {
            assertTrue(SnapshotEntry.builder()
                    .spec(spec(null))
                    .made("")
                    .message(message)
                    .build()
                    .has(SnapshotEntry.AUTOMATIC));
            assertFalse(SnapshotEntry.builder()
                    .spec(spec("present"))
                    .made("")
                    .message(message)
                    .build()
                    .has(SnapshotEntry.AUTOMATIC));
        }
    }

    @Test
    void failoverSkipsPartialSnapshotsAndIncrementsSkipThoseWithoutMemory() {
        ClusterState after = apply(List.of(
                partial("memory", "newer", "web-3"),
                partial("device", null, "memory"),
                Kind.VMS.put("web", clusterState().vms().get("web").at("device"))));
        assertEquals(Optional.of("web-3"), FailoverPlan.snapshotOf(after, "web"));
        assertEquals("newer", SnapshotAncestry.latestMemory(after, "web"));
        assertEquals(
                Optional.empty(), FailoverPlan.snapshotOf(apply(List.of(partial("memory", "newer", null))), "web"));
    }

    @Test
    void aVmSharesTheMemoryOfAnotherVmOnlyIfItHasStartedFromIt() {
        VmEntry other = clusterState().vms().get("web").with(spec("other").named("copy"));
        apply(List.of(partial("memory", "newer", "web-3"), partial("device", null, "memory")));

        assertEquals(
                "newer",
                SnapshotAncestry.latestMemory(apply(List.of(Kind.VMS.put("copy", other.at("memory")))), "copy"));
        assertEquals(
                "", SnapshotAncestry.latestMemory(apply(List.of(Kind.VMS.put("copy", other.at("device")))), "copy"));
    }

    private static Op partial(String type, String memory, String parent) {
        ResolvedSpec saved = spec("present").saved(List.of(), List.of(), memory, "state");
        return Kind.SNAPSHOTS.put(
                type,
                SnapshotEntry.builder()
                        .spec(saved)
                        .made(NOW.toString())
                        .parent(parent)
                        .part(new SnapshotEntry.Part(type, null))
                        .build());
    }
}
