package dev.stardust.ops.node;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotNull;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chunk.store.file.SealedJson;
import dev.stardust.cluster.kv.KvState;
import dev.stardust.cluster.kv.Op;
import dev.stardust.cluster.kv.Txn;
import dev.stardust.cluster.membership.HostAddress;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.ops.resource.Clusters;
import dev.stardust.vm.spec.Boot;
import dev.stardust.vm.spec.Cpus;
import dev.stardust.vm.spec.Hypervisor;
import dev.stardust.vm.spec.MachineOptions;
import dev.stardust.vm.spec.VolumeMount;
import dev.stardust.vm.state.CloneEntry;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.GuardEntry;
import dev.stardust.vm.state.HostEntry;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.MirrorEntry;
import dev.stardust.vm.state.MirrorEntry.Copy;
import dev.stardust.vm.state.MirrorEntry.State;
import dev.stardust.vm.state.Placement;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.VmEntry;
import dev.stardust.vm.state.VolumeEntry;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class StateEntriesTest {
    private static final String VERSION_1 = "stardust-backup 1 crc32c=60758ee2 bytes=155\n"
            + "{\"cluster\":\"c\",\"revision\":7,\"made\":\"2026-12-25T00:00:00Z\",\"entries\":\"H4sIAAAAAAACA6tWysxNTE8t1k9UslLKz0lR0lEqyy3WL09NgvOLUgtyMpMTi/XT8/NSoaK1AOHwzhQ4AAAA\"}";

    @TempDir
    Path directory;

    private StateEntries read(String text) throws IOException {
        Path file = Files.writeString(directory.resolve("backup"), text);
        return StateEntries.of(
                SealedJson.read(file, Clusters.Backup.KIND, Clusters.Backup.VERSION, Clusters.Backup.class));
    }

    @Test
    void aBackupOfVersionOneIsReadAndADamagedOneRefused() throws IOException {
        StateEntries entries = read(VERSION_1);
        assertEquals(new StateEntries(Map.of("images/a", "old", "vms/web", "old", "replicas/gone", "old"), 7), entries);
        assertEquals(entries, StateEntries.of(entries.backup("c")));
        assertThrows(IOException.class, () -> read(VERSION_1.replace(":7,", ":8,")));
        assertThrows(ClusterException.class, () -> StateEntries.of(new Clusters.Backup("c", 7, "", new byte[] {1})));
    }

    @Test
    void vmsAndVolumeReplicasComeFromTheLiveState() throws IOException {
        StateEntries living = new StateEntries(Map.of("images/b", "new", "vms/web", "new", "replicas/db", "new"), 9);
        assertEquals(
                Map.of("images/a", "old", "vms/web", "new", "replicas/db", "new"),
                read(VERSION_1).withVmsOf(living).values());
    }

    @Test
    void aRecoveryNamesTheMirrorsThatLoseWritesAndARestoreDistrustsAnUnusedOne() {
        List<Copy> copies = List.of(new Copy("1", "a", State.IN_SYNC), new Copy("2", "b", State.STALE));
        StateEntries entries = new StateEntries(
                Map.of(
                        Kind.VOLUMES.key("rows"), Kind.VOLUMES.write(new VolumeEntry("a", 64).withMountable(true)),
                        Kind.MIRRORS.key("rows"),
                                Kind.MIRRORS.write(
                                        MirrorEntry.of(0, 1, "1", "a").with(1, copies, null))),
                7);
        assertEquals(List.of("volume rows"), entries.outcome("b", Set.of("b")).outdated());
        assertEquals(List.of(), entries.outcome("a", Set.of("a")).outdated());

        for (boolean fromBackup : List.of(false, true)) {
            KvState state = KvState.EMPTY;
            for (List<Op> part : entries.forNewRegistry(Set.of("b"), fromBackup)) {
                state = after(state, part);
            }
            assertEquals(
                    fromBackup, ClusterState.of(state).volumes().get("rows").mountable() == null);
        }
    }

    @Test
    void anImageThatStartedLoadingAfterTheBackupKeepsItsSource() {
        Map<String, String> load = Map.of(Kind.IMAGE_LOADS.key("manifest"), "source");
        assertEquals(
                load,
                new StateEntries(Map.of(), 7)
                        .withVmsOf(new StateEntries(load, 9))
                        .values());
    }

    @Test
    void aRestoreKeepsLiveMigrationsAndDropsThoseOfTheBackup() {
        StateEntries restored = new StateEntries(Map.of("migrations/db", "old"), 7)
                .withVmsOf(new StateEntries(Map.of("migrations/web", "open"), 9));
        KvState state = KvState.EMPTY;
        for (List<Op> part : restored.forNewRegistry(Set.of("a"), true)) {
            state = after(state, part);
        }
        assertEquals(
                List.of("migrations/web"),
                state.under("migrations/").stream().map(entry -> entry.key()).toList());
    }

    @Test
    void aRestoreTakesUpdatesRoutersAndUnfinishedFailoversFromTheLiveState() {
        Placement place = new Placement("b", 2);
        String due = Kind.GUARDS.write(new GuardEntry(place, true));
        StateEntries backup = new StateEntries(
                Map.of("rollouts/old", "old", "rollout-steps/old/web", "old", "routers/left", "old", "guards/old", due),
                7);
        Map<String, String> kept = Map.of(
                "rollouts/shop", "held",
                "rollout-steps/shop/web", "new",
                "routers/b", "new",
                "guards/db", due,
                "placements/db", Kind.PLACEMENTS.write(place));
        Map<String, String> live = new TreeMap<>(kept);
        live.put("guards/started", Kind.GUARDS.write(new GuardEntry(place, false)));
        StateEntries later = new StateEntries(live, 9);
        KvState state = KvState.EMPTY;
        for (List<Op> part : backup.withVmsOf(later).withUpkeepOf(later).forNewRegistry(Set.of(), true)) {
            state = after(state, part);
        }
        assertEquals(kept, withoutNewEra(state));
    }

    @Test
    void aRecoveredVolumeAcceptsTheDirectoryThatItsHostHasNow() {
        VolumeEntry volume = new VolumeEntry("a", 64);
        StateEntries backup = new StateEntries(Map.of("volumes/db", Kind.VOLUMES.write(volume.withNewId())), 7);
        KvState state = KvState.EMPTY;
        for (List<Op> part : backup.forNewRegistry(Set.of("a"), true)) {
            state = after(state, part);
        }
        assertEquals(
                Kind.VOLUMES.write(volume),
                state.get("volumes/db").orElseThrow().value());
    }

    @Test
    void aRecoveryKeepsOnlyTheReadOnlyCopiesThatAVmUses() {
        ResolvedSpec reader = ResolvedSpec.builder()
                .name("reader")
                .memoryMib(64)
                .cpus(Cpus.ONE)
                .boot(Boot.TEST_GUEST)
                .disks(List.of())
                .networks(List.of())
                .extras(MachineOptions.NONE)
                .spread("")
                .hypervisor(Hypervisor.AUTO)
                .build()
                .withVolumes(List.of(new VolumeMount("used", "/data", true, 64)));
        String copied = Kind.VOLUMES.write(new VolumeEntry("a", 64).withCopyOn("b"));
        StateEntries entries = new StateEntries(
                Map.of(
                        Kind.VOLUMES.key("used"),
                        copied,
                        Kind.VOLUMES.key("unused"),
                        copied,
                        Kind.VMS.key("reader"),
                        Kind.VMS.write(VmEntry.builder().spec(reader).build()),
                        Kind.PLACEMENTS.key("reader"),
                        Kind.PLACEMENTS.write(new Placement("b", 2))),
                7);
        KvState state = KvState.EMPTY;
        for (List<Op> part : entries.forNewRegistry(Set.of("b"), false)) {
            state = after(state, part);
        }
        assertEquals(copied, state.get("volumes/used").orElseThrow().value());
        assertEquals(new VolumeEntry("a", 64), ClusterState.of(state).volumes().get("unused"));
    }

    @Test
    void persistentMemoryAndTheClusterKeyComeFromTheLiveState() {
        StateEntries backup =
                new StateEntries(Map.of("memories/db", "old", "memories/gone", "old", "settings/collect", "old"), 7);
        StateEntries living = new StateEntries(
                Map.of("memories/db", "new", "settings/cluster-key", "new", "settings/collect", "new"), 9);
        KvState state = KvState.EMPTY;
        for (List<Op> part :
                StateEntries.of(backup.backup("c")).withVmsOf(living).forNewRegistry(Set.of(), true)) {
            state = after(state, part);
        }
        assertEquals(
                Map.of(
                        "memories/db",
                        "new",
                        "memories/gone",
                        "old",
                        "settings/cluster-key",
                        "new",
                        "settings/collect",
                        "old"),
                withoutNewEra(state));
    }

    private static Map<String, String> withoutNewEra(KvState state) {
        Map<String, String> values = new TreeMap<>(StateEntries.of(state).values());
        assertNotNull(values.remove("settings/mirror-era"));
        return values;
    }

    private static String host(String name) {
        return Kind.HOSTS.write(
                new HostEntry(name, HostAddress.ofPortBase("127.0.0.1", 7700), 1024, 2, null, false, HostEntry.LEVEL));
    }

    @Test
    void hostsKeepNamesThatTheyTookAfterTheBackup() {
        StateEntries backup = new StateEntries(
                Map.of(
                        "hosts/a-1",
                        host("a"),
                        "hosts/b-1",
                        host("b"),
                        "hosts/c-1",
                        host("c"),
                        "host-names/a",
                        "a-1",
                        "host-names/b",
                        "b-1",
                        "host-names/c",
                        "c-1"),
                7);
        // The first was replaced, the second renamed, the third removed.
        StateEntries living =
                new StateEntries(Map.of("hosts/a-2", host("a"), "hosts/b-1", host("d"), "hosts/b-2", host("b")), 9);
        Set<String> present = Set.of("a-2", "b-1", "b-2");
        StateEntries restored = backup.withVmsOf(living).withNamesFor(Set.of("b-2"), living, "b");
        assertEquals(List.of("a-1", "c"), restored.outcome("", present).away());
        assertEquals(Map.of("c", "c-1"), restored.clusterState().all(Kind.HOST_NAMES));
    }

    @Test
    void aLiveDeploymentKeepsOnlyItsOwnHistory() {
        StateEntries backup =
                new StateEntries(Map.of("revisions/shop@000005", "old", "revisions/shop-2@000001", "old"), 7);
        StateEntries living = new StateEntries(Map.of("deployments/shop", "new", "revisions/shop@000001", "new"), 9);
        assertEquals(
                Map.of("deployments/shop", "new", "revisions/shop@000001", "new", "revisions/shop-2@000001", "old"),
                backup.withVmsOf(living).withUpkeepOf(living).values());
    }

    @Test
    void aHostThatIsInNeitherStateKeepsItsName() {
        StateEntries backup = new StateEntries(Map.of("hosts/a-1", host("a"), "host-names/a", "a-1"), 7);
        ClusterState restored = backup.withNamesFor(Set.of("a-2"), backup, "a").clusterState();
        assertEquals("a-1", restored.hostName("a-1"));
        assertEquals(Map.of(), restored.all(Kind.HOST_NAMES));
    }

    @Test
    void drainsLabelsAndHostRemovalsComeFromTheLiveState() {
        StateEntries backup = new StateEntries(Map.of("drains/a", "old", "labels/a", "old", "labels/c", "old"), 7);
        assertEquals(
                Set.of("labels/a", "labels/c"),
                backup.withVmsOf(new StateEntries(Map.of(), 0)).values().keySet());
        Map<String, String> now =
                Map.of("hosts/a", "new", "drains/b", "new", "labels/b", "new", Kind.REMOVED.key("c"), "new");
        StateEntries living = new StateEntries(now, 9);
        Map<String, String> expected = new TreeMap<>(now);
        expected.put("labels/c", "old");
        assertEquals(expected, backup.withVmsOf(living).withUpkeepOf(living).values());
    }

    @Test
    void aRecoveredClusterWaitsForItsHostsUntilALeaseExpires() {
        List<List<Op>> parts = new StateEntries(Map.of(), 1).forNewRegistry(Set.of("a", "b"), false);
        KvState state = KvState.EMPTY;
        for (List<Op> part : parts) {
            state = after(state, part);
        }
        state = after(state, List.of(Kind.ALIVE.put("a", "boot")));

        assertTrue(ClusterState.of(state).isGathering());
        assertFalse(ClusterState.of(after(state, List.of(Kind.ALIVE.put("b", "boot"))))
                .isGathering());
        assertFalse(ClusterState.of(after(state, List.of(new Op.LeaseEnd(Kind.GATHERING, "not renewed"))))
                .isGathering());
    }

    private static KvState after(KvState state, List<Op> ops) {
        return state.apply(1, state.index() + 1, new Txn("txn-" + state.index(), List.of(), ops))
                .state();
    }

    @Test
    void theTimeToLiveOfARestoredCloneStartsAgain() {
        Instant now = Instant.now();
        String expired = Kind.CLONES.write(
                new CloneEntry("s@1", now.minusSeconds(60).toString(), 3600L, null, Set.of("data"), Set.of()));
        String lasting = Kind.CLONES.write(new CloneEntry("s@1", null, null, null, Set.of(), Set.of()));
        StateEntries backup =
                new StateEntries(Map.of("clones/gone", expired, "clones/live", expired, "clones/lasting", lasting), 7);
        StateEntries newest = new StateEntries(Map.of("clones/live", expired, "clones/newer", expired), 9);

        StateEntries restored = backup.withVmsOf(newest).withRenewedClonesOf(backup);

        for (String name : List.of("gone", "live")) {
            CloneEntry clone = restored.clusterState().all(Kind.CLONES).get(name);
            assertTrue(Instant.parse(clone.expires()).isAfter(now.plusSeconds(3598)), clone.expires());
            assertEquals(Set.of("data"), clone.volumes());
        }
        assertEquals(lasting, restored.values().get("clones/lasting"));
        assertEquals(expired, restored.values().get("clones/newer"));
    }
}
