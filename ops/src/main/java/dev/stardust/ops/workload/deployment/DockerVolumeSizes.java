package dev.stardust.ops.workload.deployment;

import dev.stardust.vm.spec.VmSpec;
import dev.stardust.vm.spec.VolumeMount;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.VmEntry;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.stream.IntStream;

/**
 * Sizes the new volumes of VMs that have Docker's semantics for volumes, which {@code imageVolumes} asks for. Docker's
 * volumes have no size, so files state none.
 */
final class DockerVolumeSizes {
    private static final int SIZE_MIB = 1 << 20;

    private DockerVolumeSizes() {}

    /** @param entries the resolved VMs, in the order of {@code file} */
    static List<VmEntry> applied(ClusterState state, List<VmSpec> file, List<VmEntry> entries) {

        Set<String> sized = new HashSet<>();
        entries.stream()
                .flatMap(vm -> vm.spec().extras().volumes().stream())
                .filter(volume -> volume.sizeMib() > 0 || state.volumes().containsKey(volume.name()))
                .forEach(volume -> sized.add(volume.name()));
        return IntStream.range(0, entries.size())
                .mapToObj(i ->
                        file.get(i).extras().imageVolumes() == null ? entries.get(i) : withSizes(entries.get(i), sized))
                .toList();
    }

    private static VmEntry withSizes(VmEntry vm, Set<String> sized) {
        List<VolumeMount> volumes = vm.spec().extras().volumes().stream()
                .map(volume -> sized.contains(volume.name()) ? volume : volume.sized(SIZE_MIB))
                .toList();
        return vm.with(vm.spec().withVolumes(volumes));
    }
}
