package dev.stardust.scheduler.snapshot;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.cluster.membership.HostAddress;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.registry.Op;
import dev.stardust.cluster.registry.RegistryState;
import dev.stardust.cluster.registry.Txn;
import dev.stardust.scheduler.placement.FailoverPlan;
import dev.stardust.vm.catalog.HostEntry;
import dev.stardust.vm.catalog.Kind;
import dev.stardust.vm.catalog.Picture;
import dev.stardust.vm.catalog.ResolvedSpec;
import dev.stardust.vm.catalog.SnapshotEntry;
import dev.stardust.vm.catalog.VmEntry;
import dev.stardust.vm.spec.Boot;
import dev.stardust.vm.spec.Cpus;
import dev.stardust.vm.spec.Extras;
import dev.stardust.vm.spec.Hypervisor;
import dev.stardust.vm.spec.Keeping;
import dev.stardust.vm.spec.Rules;
import dev.stardust.vm.spec.SnapshotPolicy;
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

    private RegistryState state = RegistryState.EMPTY;

    private static ResolvedSpec spec(String id) {
        return new ResolvedSpec(
                        "web",
                        64,
                        Cpus.ONE,
                        Boot.TEST_GUEST,
                        List.of(),
                        List.of(),
                        Extras.NONE,
                        null,
                        "memory",
                        "state",
                        false,
                        "")
                .withId(id);
    }

    private static Op scheduled(int number, String vmId, String parent) {
        String made = Instant.ofEpochSecond(number).toString();
        return Kind.SNAPSHOTS.put("web-" + number, new SnapshotEntry(spec(vmId), made, null, parent, 0, 0, true));
    }

    private Picture apply(List<Op> ops) {
        long index = state.index() + 1;
        state = state.apply(1, index, new Txn("txn-" + index, List.of(), ops)).state();
        return picture();
    }

    private Picture picture() {
        return Picture.of(state);
    }

    private static void assertRefused(String words, Executable change) {
        String message = assertThrows(ClusterException.class, change).getMessage();
        assertTrue(message.contains(words), message);
    }

    /** The VM keeps one scheduled snapshot, and was restored to web-3. An earlier VM left web-1. */
    @BeforeEach
    void aVmThatFailsOverFromAnOlderSnapshot() {
        Rules rules =
                new Rules(Rules.Restart.ALWAYS, 0, Rules.Origin.SNAPSHOT, false, 0, Map.of(), Map.of(), null, false);
        VmEntry vm = new VmEntry(spec("present"), "", "", null, null)
                .under(rules)
                .scheduled(new SnapshotPolicy(60, 1, 0, 0, Keeping.WHOLE))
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
        assertEquals(List.of("web-4", "web-2"), SnapshotRetention.expired(picture(), "web", NOW));
        Picture after =
                apply(SnapshotRetention.protect(picture(), "web-4", true).then());
        assertEquals(List.of("web-2"), SnapshotRetention.expired(after, "web", NOW));
        assertEquals(
                Set.of("web-2", "web-3", "web-4", "web-5"),
                SnapshotRetention.scheduledByVm(after).get("web").keySet());
    }

    @Test
    void theFailoverSnapshotIsRemovedOnlyByForceAndItsParentTakesOver() {
        assertRefused("restarts from it", () -> SnapshotRetention.remove(picture(), "web-3", false));
        Picture after = apply(SnapshotRetention.remove(picture(), "web-3", true).then());
        assertEquals(Optional.of("web-2"), FailoverPlan.snapshotOf(after, "web"));
    }

    @Test
    void detectsStateReplacedDuringSnapshot() {
        Picture before = picture();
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

    private boolean replaces(Picture before, VmEntry next) {
        return SnapshotAncestry.wasReplaced(before, apply(List.of(Kind.VMS.put("web", next))), "web");
    }

    @Test
    void protectionSurvivesForceAndParentRemoval() {
        apply(SnapshotRetention.protect(picture(), "web-5", true).then());
        apply(SnapshotRetention.remove(picture(), "web-4", false).then());
        assertRefused("snapshot unprotect web-5", () -> SnapshotRetention.remove(picture(), "web-5", true));
        apply(SnapshotRetention.protect(picture(), "web-5", false).then());
        Picture after =
                apply(SnapshotRetention.remove(picture(), "web-5", false).then());
        assertFalse(after.all(Kind.SNAPSHOTS).containsKey("web-5"));
    }

    @Test
    void nothingIsProtectedWhileAnOlderNodeWouldIgnoreIt() {
        HostAddress address = HostAddress.ofPortBase("127.0.0.1", 7700);
        HostEntry older = new HostEntry("old", address, 1024, 2, null, false, 2, true, HostEntry.HANDOVER_LEVEL);
        apply(List.of(Kind.HOSTS.put("old", older), Kind.ALIVE.put("old", "boot")));
        assertRefused("upgrade it first", () -> SnapshotRetention.protect(picture(), "web-5", true));
    }

    @Test
    void aVmResumesTheSnapshotOfAnEarlierVmAsACopyAndKeepsItsId() {
        VmEntry vm = picture().vms().get("web");
        Map<String, SnapshotEntry> all = picture().all(Kind.SNAPSHOTS);
        ResolvedSpec foreign = vm.back(all.get("web-1").back("web-1"), "web-1").spec();
        assertEquals("present", foreign.id());
        assertNull(foreign.itself());
        assertEquals(
                true, vm.back(all.get("web-2").back("web-2"), "web-2").spec().itself());
    }

    @Test
    void automaticSnapshotsOfOlderVersionsAreKnownByTheirMessage() {
        for (String message : List.of("left behind on beta", "before it went back to web-1")) {
            assertTrue(new SnapshotEntry(spec(null), "", message, null, 0, 0).has(SnapshotEntry.AUTOMATIC));
            assertFalse(new SnapshotEntry(spec("present"), "", message, null, 0, 0).has(SnapshotEntry.AUTOMATIC));
        }
    }

    @Test
    void failoverSkipsPartialSnapshotsAndIncrementsSkipThoseWithoutMemory() {
        Picture after = apply(List.of(
                partial("memory", "newer", "web-3"),
                partial("device", null, "memory"),
                Kind.VMS.put("web", picture().vms().get("web").at("device"))));
        assertEquals(Optional.of("web-3"), FailoverPlan.snapshotOf(after, "web"));
        assertEquals("newer", SnapshotAncestry.latestMemory(after, "web"));
        assertEquals(
                Optional.empty(), FailoverPlan.snapshotOf(apply(List.of(partial("memory", "newer", null))), "web"));
    }

    private static Op partial(String type, String memory, String parent) {
        ResolvedSpec saved = spec("present").saved(List.of(), List.of(), memory, "state");
        return Kind.SNAPSHOTS.put(
                type,
                new SnapshotEntry(saved, NOW.toString(), null, parent, 0, 0, null, new SnapshotEntry.Part(type, null)));
    }
}
