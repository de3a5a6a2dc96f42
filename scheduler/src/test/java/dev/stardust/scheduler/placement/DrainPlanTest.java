package dev.stardust.scheduler.placement;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.cluster.kv.KvState;
import dev.stardust.cluster.kv.Op;
import dev.stardust.cluster.kv.Txn;
import dev.stardust.cluster.membership.HostAddress;
import dev.stardust.scheduler.placement.DrainPlan.DrainStatus;
import dev.stardust.vm.host.VmView;
import dev.stardust.vm.spec.Boot;
import dev.stardust.vm.spec.Cpus;
import dev.stardust.vm.spec.Hypervisor;
import dev.stardust.vm.spec.MachineOptions;
import dev.stardust.vm.spec.RunPolicy;
import dev.stardust.vm.spec.VmSpec;
import dev.stardust.vm.spec.VolumeMount;
import dev.stardust.vm.spec.network.PortForward;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.DeviceEdits;
import dev.stardust.vm.state.DrainEntry;
import dev.stardust.vm.state.HostEntry;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.MoveEntry;
import dev.stardust.vm.state.Placement;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.ShutdownEntry;
import dev.stardust.vm.state.VmEntry;
import dev.stardust.vm.state.VmRevision;
import dev.stardust.vm.state.VolumeEntry;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.Function;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

final class DrainPlanTest {
    private static final ResolvedSpec SPEC = ResolvedSpec.builder()
            .name("web")
            .memoryMib(64)
            .cpus(Cpus.ONE)
            .boot(Boot.TEST_GUEST)
            .disks(List.of())
            .networks(List.of())
            .extras(MachineOptions.NONE)
            .spread("")
            .hypervisor(Hypervisor.AUTO)
            .build();

    private static VmEntry restarting(RunPolicy.Origin from) {
        return VmEntry.builder()
                .spec(SPEC)
                .build()
                .under(RunPolicy.builder()
                        .restart(RunPolicy.Restart.ALWAYS)
                        .from(from)
                        .build());
    }

    private static ClusterState clusterState(Op... changes) {
        List<Op> ops = List.of(
                host("source", 1024, HostEntry.LEVEL),
                Kind.ALIVE.put("source", "boot"),
                Kind.DRAINS.put("source", new DrainEntry(0L)),
                host("target", 1024, HostEntry.LEVEL),
                Kind.ALIVE.put("target", "boot"),
                Kind.VMS.put("web", restarting(RunPolicy.Origin.IMAGE)),
                Kind.PLACEMENTS.put("web", new Placement("source", 1)));
        return ClusterState.of(KvState.EMPTY
                .apply(1, 1, new Txn("all", List.of(), ops))
                .state()
                .apply(1, 2, new Txn("changes", List.of(), List.of(changes)))
                .state());
    }

    private static DrainStatus statusOfStoppedVm(boolean toRun, Op... changes) {
        VmView view = new VmView("web", "stopped", "", 1, 0, "", 0, "", null, null, toRun, 0);
        return DrainPlan.of(clusterState(changes), "source", Map.of("web", view), 1)
                .get(0)
                .status();
    }

    private static Op host(String name, int memoryMib, int level) {
        HostAddress address = HostAddress.ofPortBase("127.0.0.1", 7700);
        return Kind.HOSTS.put(name, new HostEntry(name, address, memoryMib, 2, null, false, level));
    }

    private static VmView view(String vm, String state) {
        return new VmView(vm, state, "", 1, 0, "", 0, "kvm", null, null, true, 0);
    }

    private static Op[] sharingAVolume(Op... more) {
        ResolvedSpec web = SPEC.withVolumes(List.of(new VolumeMount("data", "/data", true, 64)));
        return Stream.concat(
                        Stream.of(
                                Kind.VMS.put("web", VmEntry.builder().spec(web).build()),
                                Kind.VMS.put(
                                        "db",
                                        VmEntry.builder()
                                                .spec(web.toBuilder().name("db").build())
                                                .build()),
                                Kind.PLACEMENTS.put("db", new Placement("source", 1)),
                                Kind.VOLUMES.put("data", new VolumeEntry("source", 64)),
                                Kind.VOLUMES.put("spare", new VolumeEntry("source", 64))),
                        Stream.of(more))
                .toArray(Op[]::new);
    }

    private static DrainPlan plan(ClusterState clusterState, DrainEntry drain, String webState, String dbState) {
        return new DrainPlan(
                clusterState, "source", drain, Map.of("web", view("web", webState), "db", view("db", dbState)), 1);
    }

    private static List<DrainStatus> statuses(DrainPlan plan) {
        return plan.vms().stream().map(DrainPlan.Step::status).toList();
    }

    @Test
    void theDrainOfAShutdownMovesOnlyVmsThatRun() {
        Op shutdown = Kind.SHUTDOWNS.put("source", new ShutdownEntry(true, false, List.of()));
        ClusterState clusterState = clusterState(shutdown, Kind.DRAINS.put("source", new DrainEntry(null)));
        Map.of("running", DrainStatus.QUEUED, "stopped", DrainStatus.RESTS, "sleeping", DrainStatus.RESTS)
                .forEach((state, status) -> assertEquals(
                        status,
                        DrainPlan.of(clusterState, "source", Map.of("web", view("web", state)), 1)
                                .get(0)
                                .status(),
                        state));
        assertEquals(
                List.of(),
                plan(clusterState(sharingAVolume(shutdown)), new DrainEntry(null), "stopped", "stopped")
                        .volumes());
    }

    @Test
    void aShutdownDoesNotSeparateVmsThatShareAVolume() {
        ClusterState clusterState =
                clusterState(sharingAVolume(Kind.SHUTDOWNS.put("source", new ShutdownEntry(true, false, List.of()))));
        for (String state : List.of("stopped", "sleeping")) {
            assertEquals(
                    List.of(DrainStatus.RESTS, DrainStatus.STAYS),
                    statuses(plan(clusterState, new DrainEntry(null), "running", state)));
        }
    }

    @Test
    void aDrainAvoidsAHostOnWhichThePublishedPortIsTaken() {
        ResolvedSpec web =
                DeviceEdits.addNetwork(SPEC, new VmSpec.Network(null, null, 1500, 0, PortForward.parse("8080:80")));
        ClusterState clusterState = clusterState(
                Kind.DRAINS.put("source", new DrainEntry(null)),
                Kind.VMS.put("web", VmEntry.builder().spec(web).build()),
                host("large", 65536, HostEntry.LEVEL),
                Kind.ALIVE.put("large", "boot"),
                Kind.VMS.put(
                        "twin",
                        VmEntry.builder()
                                .spec(web.toBuilder().name("twin").build())
                                .build()),
                Kind.PLACEMENTS.put("twin", new Placement("large", 1)));
        assertEquals(
                "target",
                DrainPlan.of(clusterState, "source", Map.of("web", view("web", "running")), 1)
                        .get(0)
                        .to());
    }

    @Test
    void aDrainByTheUserMovesStoppedVmsDuringAShutdown() {
        assertEquals(
                DrainStatus.QUEUED,
                statusOfStoppedVm(true, Kind.SHUTDOWNS.put("source", new ShutdownEntry(false, true, List.of()))));
    }

    @Test
    void aDryRunDoesNotClaimThatTheHostIsDrained() {
        ClusterState clusterState = clusterState(Kind.DRAINS.delete("source"), Kind.ALIVE.delete("target"));
        String why = DrainPlan.of(clusterState, "source", Map.of("web", view("web", "running")), 1)
                .get(0)
                .why();
        assertTrue(why.contains("source is the host to drain") && !why.contains("node ready"), why);
    }

    @Test
    void vmsThatShareAVolumeMoveTogether() {
        ClusterState clusterState = clusterState(sharingAVolume());
        MovePlan stopped = plan(clusterState, new DrainEntry(null), "stopped", "ended")
                .moveOf("web")
                .orElseThrow();
        assertEquals(List.of("db", "web"), stopped.vms());
        assertEquals(List.of("data"), stopped.volumes());
        assertEquals(Set.of(), stopped.restarts());

        DrainEntry allowed = new DrainEntry(null).allowingRestart();
        assertEquals(
                List.of(DrainStatus.BUSY, DrainStatus.BUSY),
                statuses(plan(clusterState, allowed, "starting", "stopped")));
    }

    @Test
    void onlyTheVmOfAGroupThatCannotMigrateIsRestarted() {
        DrainEntry drain = new DrainEntry(null).allowingRestart().restarting("db");
        MovePlan move = plan(clusterState(sharingAVolume()), drain, "running", "running")
                .moveOf("db")
                .orElseThrow();
        assertEquals(List.of("web"), move.live());
        assertEquals(Set.of("db"), move.restarts());
    }

    @Test
    void aFailedStepHoldsUpTheWholeGroup() {
        for (String failed : List.of("db", MoveEntry.nameOfVolume("data"))) {
            DrainEntry drain = new DrainEntry(null).withFailedMove(failed, "disk full", Set.of());
            assertEquals(
                    List.of(DrainStatus.STUCK, DrainStatus.STUCK),
                    statuses(plan(clusterState(sharingAVolume()), drain, "running", "running")));
        }
    }

    @Test
    void aVolumeHasEveryOpenHostAsATarget() {
        ClusterState clusterState =
                clusterState(sharingAVolume(host("third", 1024, HostEntry.LEVEL), Kind.ALIVE.put("third", "boot")));
        assertEquals(
                List.of("target", "third"),
                plan(clusterState, new DrainEntry(null), "stopped", "stopped").targetsOf("spare"));
    }

    @Test
    void aGroupNeedsMemoryForAllItsVms() {
        ClusterState roomy = clusterState(sharingAVolume());
        int oneMib = roomy.costMib(roomy.vms().get("web"), "target");
        Op[] tight = sharingAVolume(host("target", 2 * oneMib - 1, HostEntry.LEVEL));
        assertEquals(
                List.of(DrainStatus.RESTS, DrainStatus.RESTS),
                statuses(plan(clusterState(tight), new DrainEntry(null), "stopped", "stopped")));
    }

    @Test
    void anUnusedVolumeMovesOnItsOwn() {
        assertEquals(
                List.of(new DrainPlan.Step("spare", DrainStatus.QUEUED, "target", "")),
                plan(clusterState(sharingAVolume()), new DrainEntry(null), "stopped", "stopped")
                        .volumes());
    }

    @Test
    void aVmWhoseMigrationsFailIsRestartedIfThatIsAllowed() {
        Function<DrainEntry, MovePlan.Method> method = drain -> plan(clusterState(), drain, "running", "gone")
                .moveOf("web")
                .orElseThrow()
                .method();
        DrainEntry allowed = new DrainEntry(null).allowingRestart();
        assertEquals(MovePlan.Method.LIVE, method.apply(allowed));
        assertEquals(MovePlan.Method.LIVE, method.apply(allowed.withFailedMove("web", "disk full", Set.of("web"))));
        assertEquals(MovePlan.Method.OFFLINE, method.apply(allowed.restarting("web")));
        ClusterState autoRemoved = clusterState(
                Kind.VMS.put("web", VmEntry.builder().spec(SPEC).build().thatPasses()));
        assertEquals(
                MovePlan.Method.LIVE,
                plan(autoRemoved, allowed.restarting("web"), "running", "gone")
                        .moveOf("web")
                        .orElseThrow()
                        .method());
    }

    @Test
    void aStoppedVmMovesIfAnotherHostCanRunIt() {
        assertEquals(DrainStatus.QUEUED, statusOfStoppedVm(false));
        assertEquals(
                DrainStatus.QUEUED, statusOfStoppedVm(true, Kind.VMS.put("web", restarting(RunPolicy.Origin.HOST))));
        assertEquals(DrainStatus.RESTS, statusOfStoppedVm(true, host("target", 32, HostEntry.LEVEL)));
    }

    @Test
    void runningVmIsStuckAfterFailedMigrationsUnlessADeadlineWillStopIt() {
        VmView running = new VmView("web", "running", "", 1, 0, "", 0, "", null, null, true, 0);
        Function<DrainEntry, DrainPlan.Step> step = drain -> DrainPlan.of(
                        clusterState(Kind.DRAINS.put("source", drain)), "source", Map.of("web", running), 1)
                .get(0);
        Map<String, String> failed = Map.of("web", "disk full");

        assertEquals(DrainStatus.QUEUED, step.apply(new DrainEntry(null)).status());
        assertEquals(
                DrainStatus.QUEUED,
                step.apply(new DrainEntry(2L, failed, null, null)).status());
        assertEquals(
                new DrainPlan.Step("web", DrainStatus.STUCK, "target", "its last move failed: disk full"),
                step.apply(new DrainEntry(null, failed, null, null)));
    }

    @Test
    void aStoppedVmStaysWhileItsHostHasNotConfirmedAChange() {
        VmEntry changed =
                restarting(RunPolicy.Origin.IMAGE).running(VmRevision.of(2).changing(1, List.of("volumes"), false));
        assertEquals(DrainStatus.RESTS, statusOfStoppedVm(true, Kind.VMS.put("web", changed)));
    }

    @Test
    void aMovedVmIsNotTiedToTheHypervisorThatItsSourceChose() {
        VmEntry moved = FailoverPlan.onSavedDisks(restarting(RunPolicy.Origin.IMAGE), SPEC.on(Hypervisor.KVM));
        assertEquals(Hypervisor.AUTO, moved.spec().hypervisor());
    }

    @Test
    void cancellingRelocationKeepsMigrationReservation() {
        assertEquals(List.of(Kind.BOOKINGS.delete("web")), cancel(MoveEntry.RELOCATION + "a"));
        assertEquals(List.of(), cancel("a"));
    }

    private static List<Op> cancel(String attempt) {
        ClusterState booked = clusterState(Kind.BOOKINGS.put("web", new MoveEntry(attempt, "target", null)));
        return DrainPlan.cancelRelocation(booked, "web").then();
    }
}
