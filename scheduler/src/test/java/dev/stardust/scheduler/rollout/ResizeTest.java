package dev.stardust.scheduler.rollout;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.cluster.kv.Change;
import dev.stardust.cluster.kv.KvState;
import dev.stardust.cluster.kv.Op;
import dev.stardust.cluster.kv.Txn;
import dev.stardust.cluster.membership.HostAddress;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.migration.core.Attempt;
import dev.stardust.scheduler.deploy.DiskResize;
import dev.stardust.scheduler.move.Move;
import dev.stardust.scheduler.placement.FailoverPlan;
import dev.stardust.scheduler.placement.HostView;
import dev.stardust.scheduler.request.DeployOptions;
import dev.stardust.scheduler.request.VmChange;
import dev.stardust.vm.host.Reconfigure;
import dev.stardust.vm.host.VmReply;
import dev.stardust.vm.machine.hotplug.BootHardware;
import dev.stardust.vm.spec.BindMount;
import dev.stardust.vm.spec.DeploymentSpec;
import dev.stardust.vm.spec.Hypervisor;
import dev.stardust.vm.spec.VmSpec;
import dev.stardust.vm.spec.VolumeMount;
import dev.stardust.vm.spec.network.PortForward;
import dev.stardust.vm.state.ClusterSetting;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.DeploymentStatus;
import dev.stardust.vm.state.DeviceEdits;
import dev.stardust.vm.state.GuardEntry;
import dev.stardust.vm.state.HostEntry;
import dev.stardust.vm.state.ImageLinux;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.MoveEntry;
import dev.stardust.vm.state.Quota;
import dev.stardust.vm.state.ResizeEntry;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.Revision;
import dev.stardust.vm.state.SizeEdits;
import dev.stardust.vm.state.SnapshotEntry;
import dev.stardust.vm.state.StoredFile;
import dev.stardust.vm.state.VmEntry;
import dev.stardust.vm.state.VolumeEntry;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.function.Executable;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Plans resizes, and the deploys, restores and failovers after them, against a cluster state in memory. */
final class ResizeTest {
    private static final StoredFile FILE = new StoredFile("kernel", 1, "");
    private static final ImageLinux LINUX = new ImageLinux(FILE, null, null, "/dev/vda", "ext4", "init", "");
    private static final ResolvedSpec.Disk BLANK = new ResolvedSpec.Disk("blank", false, null);
    private static final String FAILS_OVER = "restart: always, restartFrom: snapshot, snapshots: {every: 1h}";

    private KvState state = KvState.EMPTY;

    @BeforeEach
    void deployOneVm() {
        host("a", 1024);
        deploy(FAILS_OVER);
        host("b", 4096);
    }

    private void host(String name, int memoryMib) {
        write(
                Kind.HOSTS.put(
                        name,
                        new HostEntry(
                                name,
                                HostAddress.ofPortBase("127.0.0.1", 7700),
                                memoryMib,
                                2,
                                null,
                                true,
                                HostEntry.LEVEL)),
                Kind.ALIVE.put(name, "boot"));
    }

    private void write(Op... ops) {
        commit(new Change<>(List.of(), List.of(ops), null));
    }

    private void commit(Change<?> change) {
        KvState.Applied applied =
                state.apply(1, state.index() + 1, new Txn("t" + state.index(), change.when(), change.then()));
        assertTrue(applied.result().applied());
        state = applied.state();
    }

    private ClusterState clusterState() {
        return ClusterState.of(state);
    }

    private VmEntry vm() {
        return clusterState().vms().get("web");
    }

    private int usedMib() {
        return HostView.of(clusterState()).get(0).usedMib();
    }

    private DeploymentPlan beginDeploy(String fields, DiskResize... resizes) {
        String text = "{name: shop, vms: [{name: web, image: root, " + fields + "}]}";
        VmSpec said = DeploymentSpec.parse("shop.yaml", text).vms().get(0);
        ResolvedSpec spec = ResolvedSpec.builder()
                .name("web")
                .memoryMib(said.memoryMib())
                .cpus(said.cpus())
                .boot(said.boot())
                .disks(List.of())
                .networks(List.of())
                .extras(said.extras())
                .hypervisor(Hypervisor.AUTO)
                .build()
                .withSystem(List.of(new ResolvedSpec.Disk("root", false, null)), LINUX, null);
        Revision file = Revision.of("shop.yaml", text, Map.of(), "", false, Set.of());
        DeploymentPlan plan = DeploymentPlan.of(
                clusterState(),
                "shop",
                List.of(VmEntry.of(said, spec, "shop", "")),
                new DeployOptions(
                        false, Set.of(), false, null, file, null, Set.of(), List.of(resizes), Set.of("web"), null));
        commit(plan.change(plan.rollout("d")));
        return plan;
    }

    private VmChange deploy(String fields, DiskResize... resizes) {
        DeploymentPlan plan = beginDeploy(fields, resizes);
        write(Kind.VMS.put("web", vm().confirmed()), Kind.ROLLOUTS.delete("shop"));
        return plan.changes().get(0);
    }

    private void reserve(ResolvedSpec wanted) {
        commit(Resize.of(vm(), vm().resized(wanted), 30, null)
                .plan(clusterState(), "r")
                .change());
    }

    private void finish(ErrorCode code, ResolvedSpec actual, String... unusedVolumes) {
        Reconfigure.Result result = new Reconfigure.Result(new VmReply("web", code, ""), actual, Map.of(), List.of());
        commit(ResizeExecutor.outcome(
                clusterState(), clusterState().all(Kind.RESIZES).get("web"), result, List.of(unusedVolumes), 1));
    }

    private void resize(ResolvedSpec wanted) {
        reserve(wanted);
        finish(null, wanted);
    }

    private ResolvedSpec withVolume() {
        return DeviceEdits.addVolume(vm().spec(), new VolumeMount("data", "/data", false, 0));
    }

    private SnapshotEntry snapshot() {
        ResolvedSpec saved =
                vm().spec().saved(List.of(vm().spec().disks().get(0).savedAs("saved")), List.of(), "memory", "state");
        SnapshotEntry snapshot = SnapshotEntry.builder()
                .spec(saved)
                .made(Instant.EPOCH.toString())
                .build();
        write(Kind.SNAPSHOTS.put("old", snapshot), Kind.VMS.put("web", vm().at("old")));
        return snapshot;
    }

    private FailoverPlan.Step failover() {
        write(
                Kind.ALIVE.delete("a"),
                Kind.FENCED.put("a", true),
                Kind.GUARDS.put("web", new GuardEntry(clusterState().placed("web"), false)));
        return FailoverPlan.of(clusterState(), Instant.EPOCH).get(0);
    }

    private static void assertRefused(String reason, Executable request) {
        String message = assertThrows(ClusterException.class, request).getMessage();
        assertTrue(message.contains(reason), message);
    }

    @Test
    void cpuRatioLimitsGrowthAndMovesButNotOtherChanges() {
        write(ClusterSetting.CPU_RATIO.set("1"));
        assertRefused("1 of the 2 vCPUs", () -> reserve(vm().spec().sized(3, 256)));
        assertRefused("1 of the 2 vCPUs", () -> deploy(FAILS_OVER + ", cpus: 3"));
        deploy(FAILS_OVER + ", cpus: 2");
        write(ClusterSetting.CPU_RATIO.set("0.5"));
        deploy(FAILS_OVER + ", cpus: 2, memory: 512MiB");
        Attempt toB =
                new Attempt("m", "web", "a", "b", clusterState().placed("web").epoch());
        assertRefused("0 of the 1 vCPUs", () -> new Move(toB, null, null, null).plan(clusterState()));
    }

    @Test
    void growthIsReservedFirstAndAShrinkFreesOnlyWhatTheGuestReleased() {
        reserve(vm().spec().sized(1, 768));
        int grownMib = usedMib();
        assertTrue(grownMib > 768);
        assertEquals(256, vm().spec().memoryMib());
        finish(null, null);

        reserve(vm().spec().sized(1, 256));
        assertEquals(grownMib, usedMib());
        finish(ErrorCode.TIMEOUT, vm().spec().sized(1, 640));
        assertEquals(640, vm().spec().memoryMib());
        assertEquals(clusterState().costMib(vm(), "a"), usedMib());
    }

    @Test
    void aChangeThatDoesNotFitIsRefused() {
        assertRefused("'stardust migrate web --to b'", () -> reserve(vm().spec().sized(1, 2048)));
        assertRefused("No other host", () -> reserve(vm().spec().sized(1, 8192)));
        write(Kind.QUOTAS.put("shop", new Quota(0, 512)), Kind.VOLUMES.put("data", new VolumeEntry("b", 64)));
        assertRefused("its quota is 512 MiB", () -> reserve(vm().spec().sized(1, 514)));
        assertRefused("volume data is on b", () -> reserve(withVolume()));

        VmSpec.Network published = new VmSpec.Network(null, null, 1500, 0, PortForward.parse("8080:80"));
        resize(DeviceEdits.addNetwork(vm().spec().sized(1, 512), published));
        assertRefused("already publishes port 8080", () -> reserve(DeviceEdits.addNetwork(vm().spec(), published)));
    }

    @Test
    void aPortOfTheClusterNetworkIsTakenOnEveryHost() {
        VmSpec owner = DeploymentSpec.parse(
                        "f", "{name: o, network: n, vms: [{name: owner, ports: ['8080:80,mode=host']}]}")
                .vms()
                .get(0);
        write(Kind.VMS.put("owner", VmEntry.of(owner, ResolvedSpec.of(owner, ClusterState.EMPTY, null), "shop", "")));
        VmSpec.Network published = new VmSpec.Network(null, null, 1500, 0, PortForward.parse("8080:80"));
        assertRefused(
                "VM owner already publishes port 8080", () -> reserve(DeviceEdits.addNetwork(vm().spec(), published)));
    }

    @Test
    void aChangeIsRefusedAfterAConcurrentOneAndDuringAMigration() {
        Resize stale = Resize.of(vm(), vm().resized(vm().spec().sized(2, 256)), 30, null);
        resize(vm().spec().sized(1, 512));
        assertRefused("another request", () -> stale.plan(clusterState()));
        write(Kind.BOOKINGS.put("web", new MoveEntry("m", "b", null)));
        assertRefused("being migrated", () -> reserve(vm().spec().sized(2, 512)));
    }

    @Test
    void aNewVolumeIsReservedAndDroppedIfTheHostRefuses() {
        VmEntry before = vm();
        reserve(withVolume());
        assertEquals(List.of("web"), clusterState().usersOf("data"));
        assertEquals(
                VolumeMount.DEFAULT_SIZE_MIB,
                clusterState().volumes().get("data").sizeMib());
        finish(ErrorCode.CONFLICT, null, "data");
        assertEquals(Map.of(), clusterState().volumes());
        assertEquals(before, vm());
    }

    @ParameterizedTest
    @ValueSource(strings = {"", ", labels: {edited: 'yes'}"})
    void aDeployRevertsDriftButKeepsAllDisks(String edit) {
        List<ResolvedSpec.Disk> disks = List.of(vm().spec().disks().get(0).savedAs("larger"), BLANK);
        resize(withVolume().sized(2, 256).withSystem(disks, LINUX, null));
        assertFalse(DeploymentStatus.of(clusterState(), "shop").isUpToDate(vm()));

        DiskResize shrink = new DiskResize("larger", 2048, "root", 1024, null);
        VmChange change = deploy(FAILS_OVER + edit, shrink);
        assertEquals("live", change.label());
        assertEquals(List.of("cpus", "diskSize", "disks", "volumes"), change.drift());
        assertEquals(1, vm().spec().cpus().count());
        assertEquals(disks, vm().spec().disks());
        assertEquals(List.of("disk-1"), vm().spec().extras().shape().detached());
        assertTrue(DeploymentStatus.of(clusterState(), "shop").isUpToDate(vm()));
        assertEquals("same", deploy(FAILS_OVER, shrink).label());
    }

    @Test
    void aLiveDeployHoldsTheMemoryAndRetriesWhatTheGuestRefused() {
        String smaller = FAILS_OVER + ", memory: 128MiB";
        DeploymentPlan plan = beginDeploy(smaller);
        assertTrue(usedMib() > 256);
        commit(plan.rollout("d")
                .keepResources(clusterState(), plan.steps().get(0), vm().spec().sized(1, 200)));
        assertEquals(200, vm().heldMib());
        assertEquals(List.of("memory"), deploy(smaller).differences());
        assertEquals(128, vm().heldMib());
        assertEquals("restart", deploy(smaller + ", maxCpus: 2").label());
    }

    @Test
    void failoverIsTurnedOnLiveOnlyInAFencedWorker() {
        write(Kind.GUARDS.put("web", new GuardEntry(clusterState().placed("web"), false)));
        resize(DeviceEdits.addDirectory(vm().spec(), new BindMount("/srv", "/srv", false)));
        assertEquals(Map.of(), clusterState().all(Kind.GUARDS));
        DeploymentPlan.Step step = beginDeploy(FAILS_OVER).steps().get(0);
        assertEquals(Map.of(), LiveChanges.reasons(step, Map.of(), true));
        assertEquals(
                Set.of("volumes"), LiveChanges.reasons(step, Map.of(), false).keySet());
    }

    @Test
    void aRestoreReturnsToTheSavedSizeAndAResizeDropsTheSavedMemory() {
        SnapshotEntry old = snapshot();
        resize(vm().spec().sized(2, 512));
        int grownMib = usedMib();
        write(Kind.VMS.put("web", vm().back(old.back("old"), "old")));
        assertEquals(old.spec().memoryMib(), vm().spec().memoryMib());
        assertEquals(grownMib, usedMib(), "the next boot takes the larger size again");
        assertEquals("memory", vm().spec().memory());

        resize(vm().spec().sized(3, 256));
        assertNull(vm().spec().memory());
        assertEquals(vm().spec().sized(3, 512), vm().updated().spec(), "the next boot keeps both updates");
        assertEquals("saved", vm().spec().disks().get(0).manifest());
        assertEquals("root", vm().first().disks().get(0).manifest());
    }

    @Test
    void aFailoverBootsTheDisksOfAnOlderSnapshotAtTheNewSize() {
        snapshot();
        deploy(FAILS_OVER + ", cpus: 2");
        resize(DeviceEdits.addDisk(vm().spec().sized(2, 512), BLANK));
        ResolvedSpec next = failover().entry().spec();
        assertEquals(List.of(2, 512), List.of(next.cpus().count(), next.memoryMib()));
        assertEquals(
                List.of("saved", "blank"),
                next.disks().stream().map(ResolvedSpec.Disk::manifest).toList());
        assertNull(next.memory());
    }

    @Test
    void aFailoverCancelsAnUnfinishedChange() {
        snapshot();
        reserve(vm().spec().sized(2, 512));
        FailoverPlan.Step step = failover();
        commit(FailoverPlan.change(clusterState(), List.of(step), 1));
        assertEquals("memory", vm().spec().memory());
        assertEquals(Map.of(), clusterState().all(Kind.RESIZES));
    }

    @Test
    void aFailoverWaitsIfTheSnapshotLacksALocalVolume() {
        snapshot();
        resize(withVolume());
        assertNull(failover().entry());
    }

    @Test
    void aStoredChangeStaysReadable() {
        write(
                new Op.Put(
                        "resizes/web",
                        """
                {"id":"r","timeoutS":7,"wanted":{"spec":{"name":"web","memoryMib":512,"cpus":1,"disks":[]},
                "deployment":"shop","revision":{"number":1,"heldMib":640},"drift":["memory"]}}"""));
        ResizeEntry stored = clusterState().all(Kind.RESIZES).get("web");
        assertEquals(
                List.of("r", 7, 640, List.of("memory")),
                List.of(
                        stored.id(),
                        stored.timeoutS(),
                        stored.wanted().heldMib(),
                        stored.wanted().drift()));
    }

    @Test
    void addingALocalVolumeOrDeletingADiskOutdatesTheSnapshots() {
        snapshot();
        resize(DeviceEdits.addDisk(vm().spec(), BLANK));
        assertEquals("old", vm().at());
        resize(DeviceEdits.remove(vm().spec(), "disk-1", true));
        assertNull(vm().at());
        snapshot();
        deploy(FAILS_OVER + ", volumes: [{name: data, path: /data}]");
        assertNull(vm().at());
    }

    @Test
    void resizingARestoredVmLeavesTheOtherFieldsOfItsRevision() {
        SnapshotEntry old = snapshot();
        deploy(FAILS_OVER + ", memory: 512MiB, volumes: [{name: data, path: /data}]");
        ResolvedSpec revision = vm().spec();
        write(Kind.VMS.put("web", vm().back(old.back("old"), "old")));
        resize(vm().spec().sized(2, 256));
        assertEquals(revision.sized(2, 512), vm().first());
        assertEquals(List.of("cpus"), vm().drift());
    }

    @Test
    void aDiskThatDidNotGrowLeavesTheVmOutOfDate() {
        ResolvedSpec small = vm().spec();
        DeploymentPlan plan = beginDeploy(FAILS_OVER, new DiskResize("root", 1, "root", 2, "larger"));
        commit(plan.rollout("d").keepResources(clusterState(), plan.steps().get(0), small));
        assertEquals(List.of("diskSize"), vm().outdated());
        assertEquals(small.disks(), vm().spec().disks());
    }

    @Test
    void aMacTakesASavedVmUnlessItHasHotplugLimits() {
        HostEntry mac = new HostEntry(
                "mac",
                null,
                1024,
                2,
                null,
                false,
                2,
                true,
                HostEntry.LEVEL,
                Map.of(),
                null,
                "macos",
                null,
                null,
                null,
                null,
                null);

        ResolvedSpec saved =
                BootHardware.assign(vm().spec()).toBuilder().memory("memory").build();

        assertTrue(mac.unfitFor(saved).isEmpty());
        assertTrue(mac.unfitFor(SizeEdits.withLimits(vm().spec(), 4, 0)).isPresent());
    }

    @Test
    void aCloneWithNothingToBootIsNotResized() {
        ResolvedSpec clone = snapshot().another("old", "web");
        write(Kind.VMS.put("web", vm().with(clone.withSystem(clone.disks(), null, null))));
        assertRefused("saved memory of a base", () -> reserve(vm().spec().sized(2, 256)));
    }
}
