package dev.stardust.scheduler.rollout;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.cluster.membership.HostAddress;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.scheduler.move.FakeMoves;
import dev.stardust.scheduler.request.DeployOptions;
import dev.stardust.scheduler.request.DeployOptions.Purpose;
import dev.stardust.scheduler.request.VmChange;
import dev.stardust.scheduler.snapshot.ReplacedDisks;
import dev.stardust.vm.host.HostClient;
import dev.stardust.vm.spec.Boot;
import dev.stardust.vm.spec.Cpus;
import dev.stardust.vm.spec.MachineOptions;
import dev.stardust.vm.spec.RunPolicy;
import dev.stardust.vm.spec.Workload;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.HostEntry;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.Placement;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.VmEntry;
import dev.stardust.vm.state.VmRevision;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletionException;
import org.junit.jupiter.api.Test;

/** Deploys an unchanged file whose image names have got other content. */
final class ChangedImageTest {
    private static final RunPolicy FRESH_DISK =
            RunPolicy.builder().freshDisk(true).build();
    private static final VmRevision REPLACING = VmRevision.of(2).changing(1, List.of("disks"), true);

    private static VmEntry vm(String image, String command, String cd) {
        ResolvedSpec spec = ResolvedSpec.builder()
                .name("v")
                .memoryMib(64)
                .cpus(Cpus.ONE)
                .boot(Boot.TEST_GUEST)
                .disks(List.of(new ResolvedSpec.Disk(image, false, null)))
                .workload(Workload.builder().command(List.of(command)).build())
                .extras(cd == null ? MachineOptions.NONE : MachineOptions.NONE.withCd(cd))
                .build();
        return VmEntry.builder()
                .spec(spec)
                .deployment("d")
                .asked("file")
                .command("command")
                .build();
    }

    private static VmEntry vm(String image) {
        return vm(image, "serve", null);
    }

    private static ClusterState running(VmEntry vm) {
        HostAddress address = HostAddress.ofPortBase("127.0.0.1", 7700);
        return ClusterState.EMPTY.with(List.of(
                Kind.HOSTS.put("a", new HostEntry("a", address, 4096, 2, null, false, HostEntry.LEVEL)),
                Kind.ALIVE.put("a", "boot"),
                Kind.VMS.put("v", vm),
                Kind.PLACEMENTS.put("v", new Placement("a", 1))));
    }

    private static DeploymentPlan.Step step(VmEntry before, VmEntry wanted, Purpose purpose) {
        var options =
                new DeployOptions(false, Set.of(), false, null, null, null, Set.of(), List.of(), Set.of(), purpose);
        return new VmSteps(running(before), "d", options).of(wanted);
    }

    @Test
    void anotherCommandOrCdRestartsTheVmOnItsDisk() {
        VmEntry before = vm("1", "serve", "iso-1");
        assertEquals(VmChange.Kind.SAME, step(before, before, null).change().kind());

        for (VmEntry wanted : List.of(vm("1", "serve-safely", "iso-1"), vm("1", "serve", "iso-2"))) {
            DeploymentPlan.Step step = step(before, wanted, null);
            assertEquals(VmChange.Kind.RESTART, step.change().kind());
            assertEquals(wanted.spec(), step.entry().spec());
            assertFalse(step.change().freshDisk());
        }
    }

    @Test
    void aRollbackUndoesTheDeployThatAddedFreshDisk() {
        DeploymentPlan.Step step = step(vm("2").under(FRESH_DISK), vm("1"), Purpose.ROLLBACK);

        assertEquals(vm("1").spec(), step.entry().spec());
        assertEquals(true, step.change().savesDisk());
        assertThrows(ClusterException.class, () -> step(vm("2").under(FRESH_DISK), vm("1"), null));
        assertThrows(ClusterException.class, () -> step(vm("2"), vm("1"), Purpose.ROLLBACK));
    }

    @Test
    void anUnfinishedReplacementSavesTheDiskAgain() {
        VmEntry wanted = vm("2").under(FRESH_DISK);
        VmEntry disposable = vm("2").under(RunPolicy.builder().recreate(true).build());

        assertEquals(
                true, step(wanted.running(REPLACING), wanted, null).change().savesDisk());
        assertNull(
                step(disposable.running(REPLACING), disposable, null).change().savesDisk());
    }

    @Test
    void aSavedDiskBecomesDisposableOnlyWhenItsHostHasReplacedIt() {
        VmEntry wanted = vm("2").under(RunPolicy.builder().recreate(true).build());
        VmEntry saved = wanted.running(REPLACING.saving(true)).withSavedDisks();
        assertFalse(saved.awaitsDiskSnapshot());

        VmChange repeated = step(saved, wanted, null).change();
        assertTrue(repeated.freshDisk());
        assertEquals(true, repeated.savesDisk());
        assertNull(step(saved.confirmed(), vm("3").under(wanted.rules()), null)
                .change()
                .savesDisk());
    }

    @Test
    void addingRestartFromImageEndsTheDefaultReplicationOnlyWithNewDisks() {
        RunPolicy restarts = RunPolicy.builder()
                .restart(RunPolicy.Restart.ALWAYS)
                .freshDisk(true)
                .build();
        RunPolicy fromImage = restarts.toBuilder().fromImage(true).build();
        VmEntry before = vm("1").under(restarts)
                .with(vm("1").spec()
                        .withExtras(MachineOptions.NONE.toBuilder()
                                .durability("auto")
                                .build()));

        assertTrue(step(before, vm("1").under(fromImage), null)
                .entry()
                .spec()
                .extras()
                .replicatesDisks());
        assertFalse(step(before, vm("2").under(fromImage), null)
                .entry()
                .spec()
                .extras()
                .replicatesDisks());
    }

    @Test
    void aDiskDoesNotCountAsSavedIfItsHostDoesNotRespond() {
        ClusterState state = running(vm("2").running(REPLACING.saving(true)));
        try (FakeHosts fake = new FakeHosts()) {
            var disks = new ReplacedDisks(null, new HostClient(fake.connect(List.of(), message -> {})));

            assertThrows(CompletionException.class, () -> FakeMoves.await(disks.save(state, "v")));
        }
    }
}
