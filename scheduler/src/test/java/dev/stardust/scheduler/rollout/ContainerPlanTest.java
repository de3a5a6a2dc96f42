package dev.stardust.scheduler.rollout;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.cluster.kv.KvState;
import dev.stardust.cluster.kv.Op;
import dev.stardust.cluster.kv.Txn;
import dev.stardust.cluster.membership.HostAddress;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.scheduler.request.DeployOptions;
import dev.stardust.vm.host.Inventory;
import dev.stardust.vm.host.VmRecord;
import dev.stardust.vm.host.VmState;
import dev.stardust.vm.spec.DeploymentSpec;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.HostEntry;
import dev.stardust.vm.state.ImageBoot;
import dev.stardust.vm.state.ImageEntry;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.StoredFile;
import dev.stardust.vm.state.VmEntry;
import dev.stardust.vm.state.VolumeEntry;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;

/** A host's kernel must never get a disk that a VM could write. */
class ContainerPlanTest {
    private static final ImageBoot LAYERS =
            new ImageBoot(null, null, ImageBoot.WHOLE_DISK, ImageBoot.LAYERS, ImageBoot.AGENT, "", null);
    private static final String CONTAINER =
            "{name: box, image: built, runtime: container, volumes: [{name: data, path: /data}]}";
    private static final String VM = "{name: vm, image: disk, volumes: [{name: data, path: /data}]}";

    private KvState state = KvState.EMPTY;
    private long index;

    ContainerPlanTest() {
        StoredFile file = new StoredFile("00", 1, "00");
        ImageBoot own =
                new ImageBoot(null, new ImageBoot.Own("6", file, file), "/dev/vda1", "ext4", "/sbin/init", "", null);
        apply(List.of(
                Kind.HOSTS.put(
                        "a",
                        new HostEntry(
                                "a", HostAddress.ofPortBase("127.0.0.1", 7700), 4096, 2, null, true, HostEntry.LEVEL)),
                Kind.ALIVE.put("a", "boot"),
                Kind.IMAGES.put("built", new ImageEntry("01", 1 << 20, "", LAYERS, null, "02", null)),
                Kind.IMAGES.put("uploaded", new ImageEntry("03", 1 << 20, "", LAYERS)),
                Kind.IMAGES.put("disk", new ImageEntry("04", 1 << 20, "", own))));
    }

    private void apply(List<Op> ops) {
        index++;
        state = state.apply(1, index, new Txn("txn-" + index, List.of(), ops)).state();
    }

    private void deploy(String vms) {
        ClusterState clusterState = ClusterState.of(state);
        List<VmEntry> wanted = DeploymentSpec.parse("f", "name: app\nvms: [" + vms + "]").vms().stream()
                .map(vm -> VmEntry.of(vm, ResolvedSpec.of(vm, clusterState, (manifest, bytes) -> manifest), "app", ""))
                .toList();
        DeploymentPlan plan = DeploymentPlan.of(clusterState, "app", wanted, DeployOptions.CAREFUL);
        apply(plan.change(plan.rollout("id")).then());
    }

    private void remove(String vm) {
        apply(List.of(Kind.VMS.delete(vm), Kind.PLACEMENTS.delete(vm)));
    }

    private void assertRefused(String reason, String vms) {
        String message = assertThrows(ClusterException.class, () -> deploy(vms)).getMessage();
        assertTrue(message.contains(reason), message);
    }

    @Test
    void onlyImagesThatTheClusterBuiltRun() {
        assertRefused("trusted key", CONTAINER.replace("built", "uploaded"));
        assertRefused("without layers", CONTAINER.replace("built", "disk"));
    }

    @Test
    void volumeIsLostToContainersOnceAVmCanWriteIt() {
        deploy(CONTAINER);
        assertRefused("container box uses it", VM);
        remove("box");
        deploy(VM);
        remove("vm");
        assertRefused("must not mount volume data", CONTAINER);
    }

    @Test
    void vmMayReadTheVolumeOfAContainer() {
        deploy(CONTAINER);
        deploy(VM.replace("/data", "/data, readOnly: true"));
        assertEquals(true, ClusterState.of(state).volumes().get("data").mountable());
    }

    @Test
    void recoveryTrustsOnlyTheVolumesThatContainersStillHold() {
        deploy(CONTAINER);
        VmRecord record =
                VmRecord.of("box", ClusterState.of(state).vms().get("box").spec(), 1, VmState.RUNNING, "");
        remove("box");
        apply(List.of(
                Kind.VOLUMES.delete("data"),
                Kind.VOLUMES.put("idle", new VolumeEntry("a", 64).withMountable(true)),
                Kind.RECLAIMS.put("a", "")));
        apply(Inventory.reclaim("a", Map.of("box", record), ClusterState.of(state))
                .then());
        assertEquals(true, ClusterState.of(state).volumes().get("data").mountable());
        assertNull(ClusterState.of(state).volumes().get("idle").mountable());
    }

    @Test
    void vmNeverBecomesAContainer() {
        deploy("{name: box, image: disk}");
        assertRefused("runtime is fixed", CONTAINER);
        ResolvedSpec saved = ClusterState.of(state).vms().get("box").spec();
        remove("box");
        deploy(CONTAINER);
        VmEntry container = ClusterState.of(state).vms().get("box");
        assertThrows(ClusterException.class, () -> container.back(saved, "box-1"));
    }
}
