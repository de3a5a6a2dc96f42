package dev.stardust.vm.host.service;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.hypervisor.boot.BootSpec;
import dev.stardust.hypervisor.kvm.CpuTemplate;
import dev.stardust.vm.spec.Cpus;
import dev.stardust.vm.spec.DeploymentSpec;
import dev.stardust.vm.spec.MachineOptions;
import dev.stardust.vm.spec.SpecException;
import dev.stardust.vm.spec.VmSpec;
import dev.stardust.vm.spec.VolumeMount;
import dev.stardust.vm.state.ImageEntry;
import dev.stardust.vm.state.Json;
import dev.stardust.vm.state.Kernels;
import dev.stardust.vm.state.ResolvedSpec;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class ResolvedDevicesTest {
    private static final ResolvedSpec.Sizes SIZES = (manifest, bytes) -> manifest + "/" + bytes;
    private static final Map<String, ImageEntry> IMAGES = Map.of("disc", new ImageEntry("ab12", 1, "cd34", null));

    private static VmSpec spec(String fields) {
        return DeploymentSpec.parse("f", "name: d\nvms:\n- {name: a, memory: 64MiB, " + fields + "}")
                .vms()
                .get(0);
    }

    private static ResolvedSpec resolve(String fields) {
        return ResolvedSpec.of(spec(fields), IMAGES, Map.of(), Kernels.NONE, SIZES);
    }

    @Test
    void resolvesCdToItsManifest() {
        assertEquals("ab12", resolve("cd: disc").extras().cd());
        ClusterException missing = assertThrows(ClusterException.class, () -> resolve("cd: other"));
        assertTrue(missing.getMessage().contains("available: disc"), missing.getMessage());
    }

    @Test
    void onlyVsockImpliesDedicatedWorker() {
        assertTrue(resolve("vsock: true").strict());
        assertFalse(resolve("rng: true, balloon: true").strict());
    }

    @Test
    void networksAndDevicesSurviveSerialization() {
        VmSpec spec = spec("networks: [{ports: [80:8080], limit: 5Mbit}], rng: true, cd: disc, isoEntry: '2'");
        ResolvedSpec resolved = ResolvedSpec.of(spec, IMAGES, Map.of(), Kernels.NONE, SIZES);
        assertEquals(resolved, Json.read(Json.write(resolved), ResolvedSpec.class));
        assertEquals(5, resolved.networks().get(0).limitMbits());
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            quoteCharacter = '"',
            value = {
                "boot: bios | set 'cd'",
                "boot: bios, cd: disc, kernel: /k | remove 'kernel'",
                "boot: bios, cd: disc, args: quiet | remove 'args'",
                "isoEntry: '2' | set 'cd'",
                "isoEntry: '2', cd: disc, boot: bios | and 'boot: bios'",
                "isoEntry: '2', cd: disc, kernel: /k | remove 'kernel'"
            })
    void rejectsInvalidCdBootOptions(String fields, String remedy) {
        SpecException refused = assertThrows(SpecException.class, () -> spec(fields));
        assertTrue(refused.getMessage().contains(remedy), refused.getMessage());
    }

    @Test
    void biosVmSurvivesSerializationButCannotBeSaved() {
        VmSpec spec = spec("boot: bios, cd: disc");
        assertEquals(BootSpec.Protocol.BIOS, spec.boot().protocol());
        ResolvedSpec resolved = ResolvedSpec.of(spec, IMAGES, Map.of(), Kernels.NONE, SIZES);
        assertEquals(resolved, Json.read(Json.write(resolved), ResolvedSpec.class));
        ClusterException refused = assertThrows(ClusterException.class, resolved::requireSavable);
        assertEquals(ErrorCode.REFUSED, refused.code());
        assertTrue(refused.getMessage().contains("VM a: it was booted through a BIOS"), refused.getMessage());
        resolve("cd: disc").requireSavable();
    }

    @Test
    void rejectsVolumesWithoutGuestAgent() {
        ClusterException refused =
                assertThrows(ClusterException.class, () -> resolve("volumes: [{name: data, path: /data}]"));
        assertTrue(refused.getMessage().contains("volumes"), refused.getMessage());
        assertTrue(refused.getMessage().contains("the guest agent"), refused.getMessage());
    }

    @Test
    void vmWithVolumesSurvivesSerializationButCannotBeBase() {
        ResolvedSpec with = resolve("rng: true").withVolumes(List.of(new VolumeMount("data", "/data", true, 64)));
        assertEquals(with, Json.read(Json.write(with), ResolvedSpec.class));
        ClusterException refused = assertThrows(ClusterException.class, with::requireMovable);
        assertTrue(refused.getMessage().contains("volumes (data)"), refused.getMessage());
    }

    @Test
    void readsOldRecordWithoutDevices() {
        ResolvedSpec old = Json.read("{\"name\":\"a\",\"memoryMib\":64,\"cpus\":1,\"disks\":[]}", ResolvedSpec.class);
        assertEquals(List.of(), old.networks());
        assertEquals(MachineOptions.NONE, old.extras());
        assertEquals(Cpus.ONE, old.cpus());
    }

    @Test
    void cpusSurviveSerialization() {
        Cpus cpus = new Cpus(2, CpuTemplate.X86_64_V2);
        assertEquals(cpus, Json.read(Json.write(cpus), Cpus.class));
    }
}
