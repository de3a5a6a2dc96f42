package dev.stardust.ops.setup.config;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.vm.spec.Hypervisor;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

final class SettingsTest {
    @TempDir
    private Path data;

    private Settings parse(Map<String, String> environment, String... args) throws IOException {
        String[] all = new String[args.length + 4];
        System.arraycopy(args, 0, all, 4, args.length);
        all[0] = "--data";
        all[1] = data.toString();
        all[2] = "--name";
        all[3] = "alpha";
        return Settings.parse(all, environment);
    }

    private ClusterException refused(String... args) {
        return assertThrows(ClusterException.class, () -> parse(Map.of(), args));
    }

    @Test
    void flagsOverrideTheEnvironmentWhichOverridesTheFile() throws IOException {
        Files.writeString(data.resolve("node.yaml"), "port-base: 7000\nmemory-mib: 500\n");
        assertEquals(7000, parse(Map.of()).portBase());
        assertEquals(7100, parse(Map.of("STARDUST_PORT_BASE", "7100")).portBase());
        assertEquals(
                7200,
                parse(Map.of("STARDUST_PORT_BASE", "7100"), "--port-base", "7200")
                        .portBase());
        assertEquals(500, parse(Map.of()).memoryMib());
    }

    @Test
    void aWildcardAddressNeedsInsecure() throws IOException {
        assertEquals(ErrorCode.REFUSED, refused("--bind", "0.0.0.0").code());
        assertEquals(
                "0.0.0.0", parse(Map.of(), "--bind", "0.0.0.0", "--insecure").bind());
    }

    @Test
    void onOffFlagsHaveDefaultsAndCanBeChanged() throws IOException {
        assertTrue(parse(Map.of()).confine());
        assertTrue(parse(Map.of()).fastBoot());
        assertFalse(parse(Map.of(), "--fast-boot", "off").fastBoot());
        assertEquals("", parse(Map.of()).linkLocal().encode());
        assertEquals(
                "169.254.7.0/24:0",
                parse(Map.of(), "--allow-link-local", "169.254.7.0/24")
                        .linkLocal()
                        .encode());
        assertTrue(refused("--allow-link-local", "10.0.0.1")
                .getMessage()
                .contains("'10.0.0.1' is not within 169.254.0.0/16"));
        assertFalse(parse(Map.of()).trustedOnly());
        assertTrue(parse(Map.of(), "--trusted-only", "on").trustedOnly());
        assertFalse(parse(Map.of(), "--confine", "off").confine());
        assertFalse(parse(Map.of("STARDUST_CONFINE", "off")).confine());
        Files.writeString(data.resolve("node.yaml"), "confine: off\n");
        assertFalse(parse(Map.of()).confine());
        assertTrue(refused("--confine", "no").getMessage().contains("--confine must be on or off, not 'no'"));
    }

    @Test
    void theBandwidthBudgetIsOffByDefault() throws IOException {
        assertEquals(0, parse(Map.of()).bandwidthMibs());
        assertEquals(80, parse(Map.of(), "--bandwidth-mibs", "80").bandwidthMibs());
        assertTrue(refused("--bandwidth-mibs", "0").getMessage().contains("must be off or a number of at least 1"));
        Files.writeString(data.resolve("node.yaml"), "bandwidth-mibs: off\n");
        assertEquals(0, parse(Map.of()).bandwidthMibs());
    }

    @Test
    void wrongValuesAreNamed() {
        assertTrue(refused("--port-base", "x").getMessage().contains("--port-base must be a number"));
        assertTrue(refused("--port-base", "70000").getMessage().contains("--port-base"));
        assertTrue(refused("--nmae", "x").getMessage().contains("unknown flag --nmae"));
        assertTrue(refused("--mtu", "60").getMessage().contains("--mtu must be from 576 to 9000, not 60"));
        assertTrue(refused("--zstd-level", "0").getMessage().contains("the zstd level must be from 1 to 19, not 0"));
        assertTrue(
                refused("--downtime-limit-ms", "60000").getMessage().contains("--downtime-limit-ms must be from 8 to"));
        assertTrue(refused("--bind").getMessage().contains("--bind needs a value"));
    }

    @Test
    void theHypervisorIsSetByFlagEnvironmentOrFile() throws IOException {
        assertEquals(Hypervisor.AUTO, parse(Map.of()).hypervisor());
        Files.writeString(data.resolve("node.yaml"), "hypervisor: qemu\naccel: tcg\n");
        assertEquals(Hypervisor.QEMU, parse(Map.of()).hypervisor());
        assertEquals(Hypervisor.KVM, parse(Map.of("STARDUST_HYPERVISOR", "kvm")).hypervisor());
        assertEquals(
                Hypervisor.AUTO,
                parse(Map.of("STARDUST_HYPERVISOR", "kvm"), "--hypervisor", "auto")
                        .hypervisor());
        assertTrue(refused("--hypervisor", "xen").getMessage().contains("must be auto, kvm or qemu, not 'xen'"));
        assertTrue(refused("--accel", "kvm").getMessage().contains("--hypervisor qemu disables /dev/kvm"));
    }

    @Test
    void anUnknownFieldOfTheFileIsNamed() throws IOException {
        Files.writeString(data.resolve("node.yaml"), "prot-base: 7000\n");
        String message = refused().getMessage();
        assertTrue(message.contains("unknown field 'prot-base'") && message.contains("port-base"), message);
    }
}
