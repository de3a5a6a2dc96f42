package dev.stardust.vm.state;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.vm.spec.Cpus;
import dev.stardust.vm.spec.DeploymentSpec;
import dev.stardust.vm.spec.DiskLimit;
import dev.stardust.vm.spec.Hypervisor;
import dev.stardust.vm.spec.Overhead;
import dev.stardust.vm.spec.VmSpec;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;

final class ResolvedSpecTest {
    private static final ResolvedSpec.Sizes SIZES = (manifest, bytes) -> manifest + "/" + bytes;
    private static final Map<String, ImageEntry> IMAGES = Map.of("debian", new ImageEntry("aa", 1 << 20, "ff", null));
    private static final Map<String, BaseEntry> BASES = Map.of(
            "warm",
            new BaseEntry(
                    "mm",
                    "ss",
                    256,
                    Cpus.of(2),
                    List.of(new ResolvedSpec.Disk("dd", false, DiskLimit.NONE)),
                    null,
                    null,
                    null,
                    null,
                    null));

    private static VmSpec vm(String fields) {
        return DeploymentSpec.parse("t.yaml", "name: d\nvms:\n  - {name: a, " + fields + "}\n")
                .vms()
                .get(0);
    }

    private static ClusterException refused(String fields) {
        return assertThrows(
                ClusterException.class, () -> ResolvedSpec.of(vm(fields), IMAGES, BASES, Kernels.NONE, SIZES));
    }

    @Test
    void resolvesImageNameToItsManifest() {
        ResolvedSpec spec = ResolvedSpec.of(vm("memory: 64MiB, image: debian"), IMAGES, BASES, Kernels.NONE, SIZES);
        assertEquals(List.of(new ResolvedSpec.Disk("aa", false, DiskLimit.NONE)), spec.disks());
    }

    @Test
    void baseSuppliesMemoryAndDisks() {
        ResolvedSpec spec = ResolvedSpec.of(vm("base: warm"), IMAGES, BASES, Kernels.NONE, SIZES);
        assertEquals(256, spec.memoryMib());
        assertEquals("mm", spec.memory());
        assertEquals("ss", spec.state());
        assertEquals(List.of(new ResolvedSpec.Disk("dd", false, DiskLimit.NONE)), spec.disks());
    }

    @Test
    void missingImageErrorListsAvailableImages() {
        ClusterException e = refused("memory: 64MiB, image: debain");
        assertEquals(ErrorCode.NOT_FOUND, e.code());
        assertEquals(
                "VM a needs the image 'debain', which does not exist; available: debian; did you mean debian?",
                e.getMessage());
    }

    @Test
    void baseRejectsMemoryImageAndDeviceOverrides() {
        assertEquals(
                ErrorCode.USAGE, refused("base: warm, networks: [{type: nat}]").code());
        assertEquals(ErrorCode.USAGE, refused("base: warm, rng: true").code());
        assertEquals(ErrorCode.USAGE, refused("base: warm, memory: 64MiB").code());
        assertEquals(ErrorCode.USAGE, refused("base: warm, image: debian").code());
        assertEquals(ErrorCode.USAGE, refused("base: warm, command: [ls]").code());
    }

    @Test
    void memoryCostIncludesHypervisorAndWorkerOverhead() {
        ResolvedSpec shared = ResolvedSpec.of(vm("memory: 64MiB"), IMAGES, BASES, Kernels.NONE, SIZES);
        ResolvedSpec strict =
                ResolvedSpec.of(vm("memory: 64MiB, isolation: strict"), IMAGES, BASES, Kernels.NONE, SIZES);
        assertTrue(shared.costMib(Hypervisor.KVM) > 64);
        assertTrue(shared.costMib(Hypervisor.QEMU) > shared.costMib(Hypervisor.KVM));
        assertTrue(strict.costMib(Hypervisor.KVM) > shared.costMib(Hypervisor.KVM));
        assertEquals(shared.costMib(Hypervisor.QEMU), shared.costMib(Hypervisor.AUTO), "never too little");
    }

    @Test
    void overheadIncludesPageTables() {
        assertEquals(3, Overhead.mib(Hypervisor.KVM, 512, false));
        assertEquals(3 + 256, Overhead.mib(Hypervisor.KVM, 64 << 10, false));
        assertEquals(32 + 128 + 256, Overhead.mib(Hypervisor.QEMU, 64 << 10, false));
    }

    @Test
    void storedJsonRoundTrips() {
        ResolvedSpec spec = ResolvedSpec.of(vm("base: warm"), IMAGES, BASES, Kernels.NONE, SIZES);
        assertEquals(spec, Json.read(Json.write(spec), ResolvedSpec.class));
    }

    @Test
    void growableRootGetsDefaultSizeAndOtherDisksTheRequestedSize() {
        ImageBoot boot = new ImageBoot(null, null, "/dev/vda", "ext4", ImageBoot.AGENT, "", null);
        ImageBoot partition = new ImageBoot(null, null, "/dev/vda1", "ext4", ImageBoot.AGENT, "", null);
        Kernels kernels = new Kernels(Map.of("k", new KernelEntry("1", new StoredFile("kk", 1, ""), null, "")), "k");
        Map<String, ImageEntry> images = Map.of(
                "tree", new ImageEntry("aa", 5 << 20, "", boot), "disk", new ImageEntry("bb", 5 << 20, "", partition));
        record Case(String fields, String manifest, String image) {}
        for (Case each : List.of(
                new Case("image: tree", "aa/" + (10L << 30), "aa"),
                new Case("image: tree, diskSize: 20GiB", "aa/" + (20L << 30), "aa"),
                new Case("image: tree, diskSize: 5MiB", "aa", null),
                new Case("disks: [{image: tree, readonly: true}]", "aa", null),
                new Case("image: disk", "bb", null),
                new Case("disks: [{image: disk, size: 6MiB}]", "bb/" + (6 << 20), "bb"))) {
            ResolvedSpec.Disk disk = ResolvedSpec.of(vm(each.fields()), images, BASES, kernels, SIZES)
                    .disks()
                    .get(0);
            assertEquals(each.manifest(), disk.manifest(), each.fields());
            assertEquals(each.image(), disk.image(), each.fields());
        }
        ClusterException small = assertThrows(
                ClusterException.class,
                () -> ResolvedSpec.of(vm("image: disk, diskSize: 4MiB"), images, BASES, kernels, SIZES));
        assertTrue(small.getMessage().contains("needs 5 MiB"), small.getMessage());
    }
}
