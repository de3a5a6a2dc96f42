package dev.stardust.ops.workload.vm;

import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.vm.spec.DeploymentSpec;
import dev.stardust.vm.spec.VmSpec;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.ImageBoot;
import dev.stardust.vm.state.ImageEntry;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.Placement;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.SizeEdits;
import dev.stardust.vm.state.VmEntry;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.function.Executable;

class ContainerAdviceTest {
    @Test
    void refusalsRecommendNothingThatOnlyVmsHave() {
        ImageBoot layers = new ImageBoot(null, null, ImageBoot.WHOLE_DISK, ImageBoot.LAYERS, ImageBoot.AGENT, "", null);
        ClusterState images = ClusterState.EMPTY.with(
                List.of(Kind.IMAGES.put("app", new ImageEntry("01", 1 << 20, "", layers, null, "02", null))));
        VmSpec wanted = DeploymentSpec.parse("f", "{name: d, vms: [{name: box, image: app, runtime: container}]}")
                .vms()
                .get(0);
        ResolvedSpec spec = ResolvedSpec.of(wanted, images, (manifest, bytes) -> manifest);
        ClusterState state = images.with(List.of(
                Kind.VMS.put("box", VmEntry.of(wanted, spec, "d", "")),
                Kind.PLACEMENTS.put("box", new Placement("h", 1))));

        for (Executable request : List.<Executable>of(
                () -> GuestGcService.requireCollectable(state, "box"),
                () -> MemoryService.requirePersistent(state, "box"),
                () -> SizeEdits.withCpus(spec, 2, 1),
                () -> SizeEdits.withMemory(spec, 512, 1),
                () -> SizeEdits.withLimits(spec, 0, 32))) {
            String message = assertThrows(ClusterException.class, request).getMessage();
            assertTrue(message.contains("box: it is a container"), message);
            assertFalse(message.matches(".*(restart|--balloon|--sockets|--max-|persistentMemory).*"), message);
        }
    }
}
