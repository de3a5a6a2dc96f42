package dev.stardust.vm.machine;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.hypervisor.boot.BootSpec;
import dev.stardust.hypervisor.machine.KvmSupport;
import dev.stardust.vm.machine.hotplug.BootHardware;
import dev.stardust.vm.spec.Boot;
import dev.stardust.vm.spec.Cpus;
import dev.stardust.vm.spec.DiskLimit;
import dev.stardust.vm.spec.MachineOptions;
import dev.stardust.vm.spec.VolumeMount;
import dev.stardust.vm.spec.driver.Accelerator;
import dev.stardust.vm.state.ImageLinux;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.StoredFile;
import dev.stardust.vm.worker.qemu.QemuSupport;
import java.io.IOException;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

final class BootKeyTest {
    private static final StoredFile KERNEL = new StoredFile("aa", 1, "bb");
    private static final ResolvedSpec DB = ResolvedSpec.builder()
            .name("db")
            .id("0123")
            .memoryMib(256)
            .cpus(Cpus.ONE)
            .boot(boot(""))
            .disks(List.of(new ResolvedSpec.Disk("cc", false, DiskLimit.NONE)))
            .extras(MachineOptions.NONE.withVolumes(List.of(new VolumeMount("rows", "/data", false, 64))))
            .linux(new ImageLinux(KERNEL, null, null, "/dev/vda", "ext4", "agent", ""))
            .build();

    private static Boot boot(String arguments) {
        return new Boot(null, null, arguments, BootSpec.Protocol.AUTO, null);
    }

    private static String key(ResolvedSpec vm) throws IOException {
        return BootKey.ofKernel(BootHardware.assign(vm), "tcg");
    }

    @Test
    void theKernelBootDependsOnNeitherNameNorImageNorVolume() throws IOException {
        ResolvedSpec other = DB.named("web")
                .withId("4567")
                .withSystem(
                        List.of(new ResolvedSpec.Disk("dd", true, DiskLimit.NONE)),
                        new ImageLinux(KERNEL, null, null, "/dev/vda1", "xfs", "/sbin/init", ""),
                        null)
                .withVolumes(List.of(new VolumeMount("uploads", "/srv", true, 4096)));

        assertEquals(key(DB), key(other));
        assertEquals(KernelCommandLine.waiting(DB), KernelCommandLine.waiting(other));
        assertEquals(
                "stardust.host=db stardust.id=0123 stardust.root=/dev/vda stardust.rootfstype=ext4 stardust.init=agent stardust.volumes stardust.ip=dhcp",
                KernelCommandLine.agentOptions(DB, "dhcp"));
    }

    @Test
    void theImageBootDependsOnlyOnTheNumberOfVolumes() throws IOException {
        VolumeMount uploads = new VolumeMount("uploads", "/srv", true, 4096);
        String key = imageKey(DB).orElseThrow();

        assertEquals(
                key, imageKey(DB.named("web").withVolumes(List.of(uploads))).orElseThrow());
        for (List<VolumeMount> volumes : List.of(
                List.<VolumeMount>of(), List.of(uploads, DB.extras().volumes().get(0)))) {
            assertNotEquals(key, imageKey(DB.withVolumes(volumes)).orElseThrow());
        }
        assertEquals(Optional.empty(), imageKey(DB.toBuilder().strict(true).build()), "it reads its volumes at once");
    }

    private static Optional<String> imageKey(ResolvedSpec vm) throws IOException {
        return BootKey.of(
                BootHardware.assign(vm),
                new HypervisorChoice(
                        new KvmSupport(true, true, ""), new QemuSupport(false, Accelerator.TCG, "not installed")));
    }

    @Test
    void anotherMachineOrKernelArgumentNeedsAnotherBoot() throws IOException {
        for (ResolvedSpec other :
                List.of(DB.sized(2, 256), DB.sized(1, 512), DB.withVolumes(List.of()), DB.withBoot(boot("nosmt")))) {
            assertNotEquals(key(DB), key(other), other.toString());
        }
    }

    @Test
    void strictVmsAndThoseThatOptOutShareNoKernel() {
        assertTrue(BootKey.sharesKernel(DB));
        assertFalse(BootKey.sharesKernel(DB.toBuilder().strict(true).build()));
        assertFalse(BootKey.sharesKernel(DB.withBoot(boot("stardust.cold"))));
        assertFalse(BootKey.sharesKernel(DB.withExtras(DB.extras().withCd("ee"))));
        assertFalse(BootKey.sharesKernel(DB.withSystem(
                DB.disks(), new ImageLinux(KERNEL, KERNEL, null, "/dev/vda", "ext4", "agent", ""), null)));
    }

    @ParameterizedTest
    @CsvSource({"2,64", "130,256", "256,256", "1100,1408"})
    void windowsAreRoundedUpAsFarAsTheMemoryAllows(int layersMib, int windowMib) {
        assertEquals(
                windowMib,
                DaxWindows.roundedMib(
                        layersMib, BootHardware.assign(DB).extras().hardware()));
    }
}
