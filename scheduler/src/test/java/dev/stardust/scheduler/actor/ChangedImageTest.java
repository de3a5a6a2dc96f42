package dev.stardust.scheduler.actor;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.cluster.membership.HostAddress;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.scheduler.actor.DeployOptions.Purpose;
import dev.stardust.scheduler.snapshot.ReplacedDisks;
import dev.stardust.vm.actor.HostDesk;
import dev.stardust.vm.catalog.HostEntry;
import dev.stardust.vm.catalog.Kind;
import dev.stardust.vm.catalog.Picture;
import dev.stardust.vm.catalog.Placement;
import dev.stardust.vm.catalog.ResolvedSpec;
import dev.stardust.vm.catalog.VmEntry;
import dev.stardust.vm.catalog.VmRevision;
import dev.stardust.vm.spec.Boot;
import dev.stardust.vm.spec.Cpus;
import dev.stardust.vm.spec.Extras;
import dev.stardust.vm.spec.Rules;
import dev.stardust.vm.spec.Workload;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletionException;
import org.junit.jupiter.api.Test;

/** Deploys an unchanged file whose image names have got other content. */
final class ChangedImageTest {
    private static final Rules FRESH_DISK = Rules.builder().freshDisk(true).build();
    private static final VmRevision REPLACING = VmRevision.of(2).changing(1, List.of("disks"), true);

    private static VmEntry vm(String image, String command, String cd) {
        ResolvedSpec spec = ResolvedSpec.builder()
                .name("v")
                .memoryMib(64)
                .cpus(Cpus.ONE)
                .boot(Boot.TEST_GUEST)
                .disks(List.of(new ResolvedSpec.Disk(image, false, null)))
                .workload(Workload.builder().command(List.of(command)).build())
                .extras(cd == null ? Extras.NONE : Extras.NONE.withCd(cd))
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

    private static Picture running(VmEntry vm) {
        HostAddress address = HostAddress.ofPortBase("127.0.0.1", 7700);
        return Picture.EMPTY.with(List.of(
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
        VmEntry disposable = vm("2").under(Rules.builder().recreate(true).build());

        assertEquals(
                true, step(wanted.running(REPLACING), wanted, null).change().savesDisk());
        assertNull(
                step(disposable.running(REPLACING), disposable, null).change().savesDisk());
    }

    @Test
    void aSavedDiskBecomesDisposableOnlyWhenItsHostHasReplacedIt() {
        VmEntry wanted = vm("2").under(Rules.builder().recreate(true).build());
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
        Rules restarts =
                Rules.builder().restart(Rules.Restart.ALWAYS).freshDisk(true).build();
        Rules fromImage = restarts.toBuilder().fromImage(true).build();
        VmEntry before = vm("1").under(restarts)
                .with(vm("1").spec()
                        .withExtras(Extras.NONE.toBuilder().durability("auto").build()));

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
        Picture picture = running(vm("2").running(REPLACING.saving(true)));
        try (FakeHosts fake = new FakeHosts()) {
            var disks = new ReplacedDisks(null, new HostDesk(fake.connect(List.of(), message -> {})));

            assertThrows(CompletionException.class, () -> FakeMoves.await(disks.save(picture, "v")));
        }
    }
}
