package dev.stardust.vm.state;

import dev.stardust.vm.spec.VolumeMount;
import dev.stardust.vm.spec.driver.Capability;
import java.util.List;
import java.util.Set;
import java.util.stream.Collectors;

/**
 * Maintains {@link VolumeEntry#mountable}. A host may mount a volume only as long as no guest could write its blocks.
 */
public final class MountableVolumes {
    private MountableVolumes() {}

    private static boolean hasRawDisks(ResolvedSpec spec) {
        return spec.hypervisor().driver().has(Capability.RAW_DISKS);
    }

    /** Returns the entry of a volume that is created for this mount. */
    public static VolumeEntry newVolume(String host, ResolvedSpec spec, VolumeMount mount) {
        return new VolumeEntry(host, mount.sizeMib(), mount.content())
                .withMountable(!hasRawDisks(spec))
                .withNewId();
    }

    /** Returns the entry that a volume must have before that VM may use it. */
    public static VolumeEntry usedBy(ResolvedSpec spec, VolumeMount mount, VolumeEntry volume) {
        return hasRawDisks(spec) && !mount.readOnly() ? volume.withMountable(false) : volume;
    }

    /** Returns the volumes that the host mounts for one of these VMs, and whose blocks none of them can write. */
    public static Set<String> heldVolumes(List<ResolvedSpec> specs) {
        Set<String> rawWritten = rawWritten(specs);
        return specs.stream()
                .filter(spec -> !hasRawDisks(spec))
                .flatMap(spec -> spec.extras().volumes().stream())
                .map(VolumeMount::name)
                .filter(name -> !rawWritten.contains(name))
                .collect(Collectors.toSet());
    }

    /** Returns the volumes whose blocks one of these VMs can write. */
    static Set<String> rawWritten(List<ResolvedSpec> specs) {
        return specs.stream()
                .filter(MountableVolumes::hasRawDisks)
                .flatMap(spec -> spec.extras().volumes().stream())
                .filter(mount -> !mount.readOnly())
                .map(VolumeMount::name)
                .collect(Collectors.toSet());
    }
}
