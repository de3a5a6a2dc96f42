package dev.stardust.vm.host.lifecycle;

import dev.stardust.vm.spec.MachineOptions;
import dev.stardust.vm.spec.VolumeMount;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.SpecChange;

/** The spec that a VM is to run with; see {@code HostActor.RunAs}. */
public record SpecRequest(ResolvedSpec spec, boolean freshDisks, boolean forceRestart) {
    /** A guest whose writes will all be discarded needs no graceful shutdown. */
    boolean stopsGracefully(ResolvedSpec now) {
        MachineOptions extras = now.extras();
        return !freshDisks
                || !extras.folders().isEmpty()
                || extras.usesNfs()
                || extras.volumes().stream().anyMatch(this::keepsWritesTo)
                || (extras.persistentMemory() != null && !replacesRegions());
    }

    private boolean keepsWritesTo(VolumeMount volume) {
        return !volume.readOnly()
                && spec.extras().volumes().stream()
                        .noneMatch(next -> next.name().equals(volume.name()) && next.rollsBack());
    }

    /** Returns whether a VM that runs with the spec {@code now} needs no change. */
    boolean isMet(ResolvedSpec now) {
        return !freshDisks && !forceRestart && SpecChange.isMade(now, spec);
    }

    /** Returns whether this is a restore or a reset of a VM with persistent memory. */
    boolean replacesRegions() {
        return freshDisks && spec.extras().regions() != null;
    }
}
