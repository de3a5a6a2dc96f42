package dev.stardust.vm.state;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.fasterxml.jackson.databind.node.BooleanNode;
import dev.stardust.vm.spec.Boot;
import dev.stardust.vm.spec.Cpus;
import dev.stardust.vm.spec.DiskLimit;
import dev.stardust.vm.spec.Hypervisor;
import dev.stardust.vm.spec.MachineOptions;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

final class SpecChangeTest {
    private static ResolvedSpec spec(int memoryMib, List<ResolvedSpec.Disk> disks, List<ResolvedSpec.Nic> nics) {
        return spec(memoryMib, disks, nics, MachineOptions.NONE);
    }

    private static ResolvedSpec spec(
            int memoryMib, List<ResolvedSpec.Disk> disks, List<ResolvedSpec.Nic> nics, MachineOptions extras) {
        return ResolvedSpec.builder()
                .name("vm")
                .memoryMib(memoryMib)
                .cpus(Cpus.ONE)
                .boot(Boot.TEST_GUEST)
                .disks(disks)
                .networks(nics)
                .extras(extras)
                .hypervisor(Hypervisor.AUTO)
                .build();
    }

    private static List<ResolvedSpec.Disk> disks(String... manifests) {
        return Stream.of(manifests)
                .map(manifest -> new ResolvedSpec.Disk(manifest, false, DiskLimit.NONE))
                .toList();
    }

    private static ResolvedSpec.Nic nic(String mac, String address) {
        return new ResolvedSpec.Nic(null, mac, 1500, 0, List.of(), address);
    }

    @Test
    void changedVmKeepsExistingDisksAndGetsNewOnes() {
        ResolvedSpec before = spec(64, disks("a", "b"), List.of());
        assertEquals(
                disks("a", "b"),
                SpecChange.keepingDisks(before, spec(64, disks("new"), List.of()), true)
                        .disks());
        assertEquals(
                disks("a", "b", "c"),
                SpecChange.keepingDisks(before, spec(64, disks("new", "newer", "c"), List.of()), true)
                        .disks());
    }

    @Test
    void restoredVmDiffersInImageOnlyIfTheImageChanged() {
        ResolvedSpec made = spec(64, disks("image"), List.of());
        ResolvedSpec rebuilt = spec(64, disks("rebuilt"), List.of());
        ResolvedSpec saved = spec(64, List.of(made.disks().get(0).savedAs("content")), List.of());
        ResolvedSpec savedByOlderVersion = spec(64, disks("content"), List.of());
        for (ResolvedSpec snapshot : List.of(saved, savedByOlderVersion)) {
            VmEntry restored =
                    VmEntry.builder().spec(made).deployment("d").build().back(snapshot, "s");
            assertFalse(SpecChange.hasOtherImages(restored, made));
            assertTrue(SpecChange.hasOtherImages(restored, rebuilt));
        }
        VmEntry onOldImage =
                VmEntry.builder().spec(rebuilt).deployment("d").build().back(saved, "s");
        assertTrue(SpecChange.hasOtherImages(onOldImage, rebuilt));
        assertEquals(
                disks("content"),
                SnapshotEntry.builder()
                        .spec(saved)
                        .made("")
                        .build()
                        .another("s", "copy")
                        .disks());
    }

    @Test
    void snapshotsNameTheImageOfVmsSavedOrRestoredByOlderVersions() {
        ResolvedSpec made = spec(64, disks("image"), List.of());
        ResolvedSpec savedByOlderVersion = spec(64, disks("content"), List.of());
        VmEntry created = VmEntry.builder().spec(made).deployment("d").build();
        assertFalse(
                SpecChange.hasOtherImages(created.back(savedByOlderVersion, "s").spec(), made));

        VmEntry restoredByOlderVersion = created.restoredAs(savedByOlderVersion);
        assertFalse(SpecChange.hasOtherImages(restoredByOlderVersion, made));
        ResolvedSpec later = spec(64, List.of(savedByOlderVersion.disks().get(0).savedAs("later")), List.of());
        assertEquals(
                List.of(made.disks().get(0).savedAs("later")),
                SpecChange.namingImages(later, restoredByOlderVersion).disks());
    }

    @Test
    void differencesUseDeploymentFileFieldNames() {
        ResolvedSpec before = spec(64, disks("a"), List.of());
        assertEquals(List.of(), SpecChange.differences(before, spec(64, disks("a"), List.of())));
        MachineOptions withRng = MachineOptions.builder()
                .devices(Map.of("rng", BooleanNode.TRUE))
                .volumes(List.of())
                .folders(List.of())
                .build();
        ResolvedSpec after = spec(128, disks("a"), List.of(nic(null, null)), withRng);
        assertEquals(List.of("memory", "networks", "rng"), SpecChange.differences(before, after));
    }

    @Test
    void savedStateIsReportedAsOneDifference() {
        ResolvedSpec booted = spec(64, disks("a"), List.of());
        ResolvedSpec saved = booted.saved(disks("a"), List.of(), "ram", "devices");
        ResolvedSpec restored =
                SnapshotEntry.builder().spec(saved).made("").build().back("before");
        assertEquals(List.of("saved memory"), SpecChange.differences(restored, booted));
        assertEquals(List.of("base"), SpecChange.differences(booted, restored));
    }

    @Test
    void hostChosenAddressesAndHypervisorAreNotDifferences() {
        ResolvedSpec wanted = spec(64, disks("a"), List.of(nic(null, null)));
        ResolvedSpec made = wanted.withNetworks(List.of(nic("02:00:00:00:00:01", "10.0.0.2")))
                .on(Hypervisor.QEMU);
        assertTrue(SpecChange.isMade(made, wanted));
        assertFalse(SpecChange.isMade(made, spec(65, disks("a"), List.of(nic(null, null)))));
        assertFalse(SpecChange.isMade(made, wanted.withNetworks(List.of(nic("02:00:00:00:00:02", null)))));
        assertEquals(made.networks(), SpecChange.keepingAddresses(made, wanted).networks());
    }
}
