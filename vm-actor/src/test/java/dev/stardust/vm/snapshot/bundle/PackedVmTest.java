package dev.stardust.vm.snapshot.bundle;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.fasterxml.jackson.databind.node.ObjectNode;
import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.hypervisor.machine.MachineLayout;
import dev.stardust.vm.spec.Boot;
import dev.stardust.vm.spec.Cpus;
import dev.stardust.vm.spec.Hardware;
import dev.stardust.vm.spec.Hypervisor;
import dev.stardust.vm.spec.MachineOptions;
import dev.stardust.vm.spec.PersistentMemory;
import dev.stardust.vm.spec.VolumeMount;
import dev.stardust.vm.spec.network.PortForward;
import dev.stardust.vm.state.Json;
import dev.stardust.vm.state.KernelEntry;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.Roots;
import java.io.IOException;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class PackedVmTest {
    private final ResolvedSpec vm;

    PackedVmTest() throws IOException {
        vm = new BundleSample().vm(1, 1, 10);
    }

    @Test
    void signedOriginalIsARootAndIsPackedOnlyForSecureBoot() throws IOException {
        BundleSample store = new BundleSample();
        ResolvedSpec vm = store.vm(1, 1, 100);
        String original = store.content(9, 1, 100);
        KernelEntry kernel = new KernelEntry("1", vm.linux().kernel().withSignedOriginal(original), null, "");
        ResolvedSpec plain = vm.withSystem(vm.disks(), vm.linux().withKernel(kernel), vm.workload());
        ObjectNode secure = (ObjectNode) Json.tree(plain);
        secure.withObject("/extras")
                .set("persistentMemory", Json.tree(new PersistentMemory(8, 8, 0, false, 1, true, null)));

        Roots roots = new Roots();
        roots.add(plain, "web");
        assertTrue(roots.told().contains("m" + original));
        assertFalse(PackedVm.of(plain, "", true).chunks(store).contains(ChunkId.ofHex(original)));
        PackedVm packed = PackedVm.of(Json.read(secure.toString(), ResolvedSpec.class), "", true);
        assertTrue(PackedVm.ofJson(packed.json(), "file").chunks(store).contains(ChunkId.ofHex(original)));
    }

    @Test
    void textFormRoundTrips() throws IOException {
        PackedVm packed = PackedVm.of(vm, "2026", false);
        assertEquals(packed, PackedVm.ofJson(packed.json(), "x"));
    }

    @Test
    void diskOnlyBundleBootsOnAnyHypervisor() {
        PackedVm packed = PackedVm.of(vm, "2026", true);
        assertNull(packed.vm().state());
        assertEquals(Hypervisor.AUTO, packed.vm().hypervisor());
    }

    @Test
    void hostFilesAreNotReferenced() {
        ResolvedSpec kernel = ResolvedSpec.builder()
                .name("web")
                .memoryMib(64)
                .cpus(Cpus.ONE)
                .boot(Boot.of("/boot/vmlinuz", ""))
                .disks(List.of())
                .networks(List.of())
                .extras(MachineOptions.NONE)
                .hypervisor(Hypervisor.AUTO)
                .build();
        String why = assertThrows(ClusterException.class, () -> PackedVm.of(kernel, "", true))
                .getMessage();
        assertTrue(why.contains("/boot/vmlinuz"), why);
    }

    /** Each case replaces a valid value with one that a malicious author might write. */
    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            value = {
                "\"kernel\":null|\"kernel\":\"/etc/shadow\"",
                "\"kernel\":null|\"kernel\":\"stored:../../etc/shadow\"",
                "\"kernel\":null|\"modules\":[{\"path\":null,\"args\":\"\"}]",
                "\"kernel\":null|\"modules\":[{\"path\":\"/etc/shadow\",\"args\":\"\"}]",
                "\"volumes\":[]|\"volumes\":[{\"name\":\"db\",\"path\":\"/db\"}]",
                "\"volumes\":[]|\"volumes\":[],\"folders\":[{\"folder\":\"/etc\",\"path\":\"/mnt\"}]",
                "\"volumes\":[]|\"volumes\":[],\"cd\":\"/etc/shadow\"",
                "\"vsock\":false|\"vsock\":\"/run/docker.sock\"",
                "\"name\":\"web\"|\"name\":\"../web\"",
                "\"memoryMib\":64|\"memoryMib\":-1",
                "\"memory\":\"|\"memory\":\"../../",
                "\"state\":\"|\"state\":\"/",
                "\"mtu\":1500|\"mtu\":-1",
                "\"vm\":|\"wm\":",
            })
    void rejectsDescriptionsThatPackWouldNotWrite(String said, String instead) {
        // JSON with missing fields, as another version might write it.
        String json = Json.write(Map.of(
                        "made", "", "vm", Json.tree(PackedVm.of(vm, "", false).vm())))
                .replace("\"boot\":{", "\"boot\":{\"kernel\":null,");
        assertTrue(json.contains(said), json);
        String why = assertThrows(
                        BundleException.class, () -> PackedVm.ofJson(json.replace(said, instead), "web.smolmachine"))
                .getMessage();
        assertTrue(why.contains("was not written by 'stardust pack'"), why);
    }

    private PackedVm declaring(boolean disksAlone, List<?> ports, List<String> folders) throws BundleException {
        return PackedVm.ofJson(
                Json.write(Map.of(
                        "vm", Json.tree(PackedVm.of(vm, "", disksAlone).vm()),
                        "wants", Map.of("ports", ports, "folders", folders))),
                "x");
    }

    @Test
    void rejectsDeclarationsThatPackWouldNotWrite() {
        for (List<String> folders : List.of(
                List.of("/data/../etc"),
                List.of("data"),
                List.of("/proc/1:ro"),
                List.of("/data\u001b[2J"),
                List.of("/data:ro\n"),
                List.of("/" + "x".repeat(1024)),
                List.of("/data", "/data:ro"),
                IntStream.range(0, 17).mapToObj(i -> "/" + i).toList())) {
            assertThrows(BundleException.class, () -> declaring(true, List.of(), folders), folders::toString);
        }
        for (List<?> ports : List.of(
                List.of(Map.of("hostPort", 0, "guestPort", 80)),
                List.of(Map.of("hostPort", 80, "guestPort", 80, "protocol", "\u001b[2J")),
                Collections.nCopies(513, new PortForward(80, 80)))) {
            assertThrows(BundleException.class, () -> declaring(true, ports, List.of()));
        }
    }

    @Test
    void declarationsAreShownShortenedAndQuoted() throws BundleException {
        assertEquals(
                "-p 80:80 ".repeat(16) + "-v /HOST/DIRECTORY:'/$(id):ro' and 496 more ports",
                declaring(
                                true,
                                Collections.nCopies(512, new PortForward(80, 80, "192.0.2.1", null)),
                                List.of("/$(id):ro"))
                        .wants()
                        .options());
    }

    @Test
    void bundleWithMemoryDeclaresNoHostDirectory() throws BundleException {
        assertNull(declaring(false, List.of(), List.of("/data")).wants());
    }

    @Test
    void packedVolumeMustIncludeItsContent() throws IOException {
        String content = vm.memory();
        VolumeMount own = new VolumeMount("db", "/db", false, 64).now(content);
        PackedVm packed = PackedVm.of(vm.withVolumes(List.of(own)), "", false);
        assertEquals(packed, PackedVm.ofJson(packed.json(), "x"));
        for (List<VolumeMount> wrong : List.of(
                List.of(own.now(null)),
                List.of(own.now("../x")),
                List.of(own.sized(0)),
                List.of(own, own),
                List.of(new VolumeMount("db", "/db", true, 64).now(content)),
                List.of(new VolumeMount("../db", "/db", false, 64).now(content)),
                List.of(new VolumeMount("db", "/proc", false, 64).now(content)))) {
            String json = new PackedVm("", packed.vm().withVolumes(wrong), null).json();
            assertThrows(BundleException.class, () -> PackedVm.ofJson(json, "x"), wrong::toString);
        }
    }

    @Test
    void vmIdIsStoredInTheIdField() throws IOException {
        String id = "0123456789abcdef0123456789abcdef";
        String json = PackedVm.of(vm.withId(id), "2026", false).json();
        assertTrue(json.contains("\"id\":\"" + id + "\""), json);
        assertEquals(id, PackedVm.ofJson(json, "x").vm().id());
        assertThrows(BundleException.class, () -> PackedVm.ofJson(json.replace(id, "not an id"), "x"));
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            value = {
                "bootMemoryMib\":64|bootMemoryMib\":2147483647",
                "maxCpus\":8|maxCpus\":4096",
                "addedMib\":[0]|addedMib\":[2048]",
                "disk-0|disk-0,file=x"
            })
    void hardwareIsPackedWithTheMemoryAndValidated(String valid, String invalid) throws IOException {
        MachineLayout layout = new MachineLayout(8, List.of(0), 2048, List.of(0), Map.of("disk-0", 0));
        PackedVm packed = PackedVm.of(
                vm.withExtras(vm.extras().withHardware(new Hardware(1, 64, layout, List.of(), Map.of()))), "", false);
        assertEquals(2112, PackedVm.ofJson(packed.json(), "x").vm().mappedMib());
        assertNull(packed.disksAlone().vm().extras().hardware());
        assertThrows(BundleException.class, () -> PackedVm.ofJson(packed.json().replace(valid, invalid), "x"));
    }
}
