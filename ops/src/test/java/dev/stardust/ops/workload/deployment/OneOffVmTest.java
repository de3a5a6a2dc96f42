package dev.stardust.ops.workload.deployment;

import static org.junit.jupiter.api.Assertions.assertEquals;

import com.fasterxml.jackson.databind.ObjectMapper;
import dev.stardust.cluster.kv.KvState;
import dev.stardust.ops.resource.Vms;
import dev.stardust.vm.spec.DeploymentSpec;
import dev.stardust.vm.spec.VmSpec;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.VmEntry;
import dev.stardust.vm.state.VolumeEntry;
import dev.stardust.vm.state.VolumeOwner;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

/** Checks which mounts of its service a one-off VM gets. */
class OneOffVmTest {
    private static final VmSpec SERVICE = DeploymentSpec.parse(
                    "d.yaml",
                    """
                    name: shop
                    vms:
                    - name: db
                      image: db
                      volumes:
                      - {name: state, path: /state}
                      - {folder: /srv/rows, path: /rows}
                      - {folder: /srv/uploads, path: /uploads, locks: false}
                      - {folder: /srv/site, path: /site, readOnly: true}
                      files:
                      - {secret: settings, path: /settings}
                      - {secret: state, path: /state.json, keptIn: /state}
                    """)
            .vms()
            .get(0);

    private static List<String> pathsSkippingBusy(String stateOfService) {
        ResolvedSpec deployed = ResolvedSpec.builder()
                .name("db")
                .boot(SERVICE.boot())
                .extras(SERVICE.extras())
                .build();
        ClusterState state = ClusterState.of(KvState.EMPTY)
                .with(List.of(Kind.VMS.put(
                        "db",
                        VmEntry.builder().spec(deployed).deployment("shop").build())));
        Vms.Vm[] all = {new ObjectMapper().convertValue(Map.of("name", "db", "state", stateOfService), Vms.Vm.class)};
        VmSpec vm = new OneOffVm(
                        state, "shop", null, new DeploymentSpec("shop", List.of(SERVICE)), SERVICE, SERVICE, true)
                .spec(all);
        return Stream.concat(
                        vm.extras().mountPoints().stream(),
                        vm.workload().secretUses().stream()
                                .map(use -> use.file().path()))
                .toList();
    }

    @Test
    void aServiceWithoutAVmGetsNoVolumeOfAnotherDeployment() {
        DeploymentSpec file = DeploymentSpec.parse(
                "d.yaml",
                "{name: shop, prefix: true, vms: [{name: db, image: db, volumes: [{name: test-data, path: /d}]}]}");
        VmSpec db = file.vms().get(0);
        VolumeEntry volume = new VolumeEntry("host", 16);
        ClusterState state = ClusterState.of(KvState.EMPTY)
                .with(List.of(
                        Kind.VOLUMES.put("shop-test-data", volume.withOwner(new VolumeOwner("shop-test", null))),
                        Kind.VOLUMES.put("shop-test-data--2", volume.withOwner(new VolumeOwner("shop", null)))));

        VmSpec vm = new OneOffVm(state, "shop", null, file, db, db, false).spec(new Vms.Vm[0]);

        assertEquals("shop-test-data--2", vm.extras().volumes().get(0).name());
    }

    @Test
    void skipsTheHostPathsAndKeptFilesThatARunningServiceWrites() {
        assertEquals(List.of("/uploads", "/site", "/settings"), pathsSkippingBusy("running"));
        assertEquals(
                List.of("/state", "/rows", "/uploads", "/site", "/settings", "/state.json"),
                pathsSkippingBusy("stopped"));
    }
}
