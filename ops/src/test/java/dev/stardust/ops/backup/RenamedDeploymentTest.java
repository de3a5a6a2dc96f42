package dev.stardust.ops.backup;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.vm.catalog.Kind;
import dev.stardust.vm.catalog.ResolvedSpec;
import dev.stardust.vm.catalog.VmEntry;
import dev.stardust.vm.network.ClusterInterface;
import dev.stardust.vm.network.PortForward;
import dev.stardust.vm.spec.Extras;
import dev.stardust.vm.spec.Rules;
import dev.stardust.vm.spec.SharedMount;
import dev.stardust.vm.spec.VolumeMount;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import org.junit.jupiter.api.Test;

class RenamedDeploymentTest {
    @Test
    void theCopySharesNoVolumeNetworkOrPortWithTheOriginal() {
        BackupState copy = RenamedDeployment.of(backupOf("shop-db", "web"), "shop", "trial");

        assertEquals(Set.of("trial-db", "trial-web"), copy.vms().keySet());
        assertEquals(Set.of(Kind.DEPLOYMENTS.key("trial")), copy.entries().keySet());
        VmEntry web = copy.vms().get("trial-web");
        assertEquals("trial", web.deployment());
        assertEquals("trial-db", web.ruled().with());
        assertEquals("trial/web", web.spec().spread());
        assertNull(web.spec().id());
        assertEquals("trial-data", web.spec().extras().volumes().get(0).name());
        assertEquals(
                List.of(new SharedMount("trial-media", "trial-media-nfs", "/m", null, false, false)),
                web.spec().extras().shares());
        ClusterInterface network = new ClusterInterface(List.of("trial-back"), List.of("www"), "trial-", null, null);
        assertEquals(
                List.of(new ResolvedSpec.Nic(null, null, 1370, 0, null, null, network)),
                web.spec().networks());
        assertEquals("db", network.shortName("trial-db"));
        assertTrue(copy.warnings().get(0).matches("the copy publishes no ports.*'prefix: true'.*"));
    }

    @Test
    void namesThatCollideOrAreInvalidAreRefused() {
        assertTrue(refusal("trial", "shop-db", "db").contains("would both become trial-db"));
        assertTrue(refusal("t".repeat(38), "shop-db").contains("Choose a shorter name"));
        assertTrue(refusal("Trial/1", "shop-db").contains("invalid deployment name"));
    }

    private static String refusal(String name, String... vms) {
        return assertThrows(ClusterException.class, () -> RenamedDeployment.of(backupOf(vms), "shop", name))
                .getMessage();
    }

    private static BackupState backupOf(String... names) {
        ClusterInterface network = new ClusterInterface(List.of("back"), List.of("www"), "shop-", null, null);
        List<PortForward> ports = List.of(new PortForward(8080, 80));
        Map<String, VmEntry> vms = new TreeMap<>();
        for (String name : names) {
            ResolvedSpec spec = ResolvedSpec.builder()
                    .name(name)
                    .id("1".repeat(32))
                    .extras(Extras.builder()
                            .build()
                            .withShares(
                                    List.of(new SharedMount("shop-media", "shop-media-nfs", "/m", null, false, false))))
                    .spread("shop/" + name)
                    .networks(List.of(
                            new ResolvedSpec.Nic(null, "02:53:44:00:01:02", 1370, 0, ports, "10.0.0.2", network)))
                    .build()
                    .withVolumes(List.of(new VolumeMount("data", "/data", false, 16)));
            vms.put(
                    name,
                    VmEntry.builder()
                            .spec(spec)
                            .deployment("shop")
                            .rules(Rules.builder().with("shop-db").build())
                            .build());
        }
        Map<String, String> entries = Map.of(Kind.DEPLOYMENTS.key("shop"), "{}", Kind.REVISIONS.key("shop@1"), "{}");
        return new BackupState(entries, Map.of(), vms, Map.of(), null, List.of());
    }
}
