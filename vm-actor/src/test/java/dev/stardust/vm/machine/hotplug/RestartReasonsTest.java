package dev.stardust.vm.machine.hotplug;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.vm.spec.BindMount;
import dev.stardust.vm.spec.Boot;
import dev.stardust.vm.spec.Cpus;
import dev.stardust.vm.spec.DiskLimit;
import dev.stardust.vm.spec.Hypervisor;
import dev.stardust.vm.spec.MachineOptions;
import dev.stardust.vm.spec.Shape;
import dev.stardust.vm.spec.VolumeMount;
import dev.stardust.vm.state.ImageLinux;
import dev.stardust.vm.state.Json;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.StoredFile;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.junit.jupiter.api.Test;

class RestartReasonsTest {
    private static final VolumeMount VOLUME = new VolumeMount("data", "/srv/data", false, 0);
    private static final ResolvedSpec WANTED = ResolvedSpec.builder()
            .name("web")
            .memoryMib(256)
            .cpus(Cpus.ONE)
            .boot(Boot.TEST_GUEST)
            .disks(List.of(new ResolvedSpec.Disk("cc", false, DiskLimit.NONE)))
            .networks(List.of())
            .extras(MachineOptions.NONE)
            .hypervisor(Hypervisor.AUTO)
            .linux(new ImageLinux(new StoredFile("aa", 1, "bb"), null, null, "/dev/vda", "ext4", "agent", ""))
            .build();

    private static ResolvedSpec running(ResolvedSpec spec) {
        return BootHardware.assign(spec).on(Hypervisor.QEMU);
    }

    private static Set<String> fields(ResolvedSpec before, ResolvedSpec after) {
        return RestartReasons.of(running(before), after).keySet();
    }

    @Test
    void resizesLiveUpToTheDefaultHeadroom() {
        assertEquals(Set.of(), fields(WANTED, WANTED.sized(8, 256 + 2048)));
        assertEquals(Set.of(), fields(WANTED, WANTED.sized(1, 128)));
        assertEquals(Set.of("cpus", "memory"), fields(WANTED, WANTED.sized(9, 256 + 2049)));
    }

    @Test
    void explicitLimitsReplaceTheDefaults() {
        ResolvedSpec limited = LiveVm.shaped(
                WANTED, Shape.builder().maxCpus(1).maxMemoryMib(8192).build());
        assertEquals(Set.of("cpus"), fields(limited, limited.sized(2, 8192)));
        assertEquals(Set.of("maxCpus", "maxMemory"), fields(WANTED, limited));
    }

    @Test
    void aVmOfAnOlderVersionNeedsOneRestart() {
        ResolvedSpec older = WANTED.withHardware(null).on(Hypervisor.KVM);
        assertEquals(Map.of(), RestartReasons.of(older, WANTED));
        assertTrue(RestartReasons.of(older, WANTED.sized(2, 256)).get("cpus").contains("needs one restart"));
    }

    @Test
    void aHostDirectoryKeepsTheVolumesFixed() {
        ResolvedSpec sharing = WANTED.withDirectories(List.of(new BindMount("/home", "/home", false)));
        assertEquals(Set.of("volumes"), fields(sharing, sharing.withVolumes(List.of(VOLUME))));
        assertEquals(Set.of(), fields(sharing, WANTED.withVolumes(List.of(VOLUME))));
    }

    @Test
    void aNewMountMustNotHideAnother() {
        ResolvedSpec mounting = WANTED.withVolumes(List.of(VOLUME));
        assertEquals(
                Set.of("volumes"),
                fields(mounting, WANTED.withVolumes(List.of(VOLUME, new VolumeMount("all", "/srv", false, 0)))));
    }

    @Test
    void aRecordWithHardwareKeepsItsStoredForm() {
        String stored =
                "{\"bootCpus\":1,\"bootMemoryMib\":256,\"layout\":{\"maxCpus\":8,\"cpus\":[0],\"headroomMib\":2048,\"addedMib\":[0],\"slots\":{\"disk-0\":0}},\"offlineCpus\":[],\"folders\":{}}";
        assertEquals(stored, Json.write(running(WANTED).extras().hardware()));
        assertEquals(running(WANTED), Json.read(Json.write(running(WANTED)), ResolvedSpec.class));
    }
}
