package dev.stardust.vm.host.lifecycle;

import dev.stardust.vm.host.VmState;
import dev.stardust.vm.spec.VolumeMount;
import java.util.List;
import java.util.Set;

/**
 * The volumes that one VM of this host mounts, together with the VM's state. Conflicts over a volume are derived from
 * these values, so there is no stored lock that a crash could leave stale.
 *
 * @param vm the VM's name
 * @param state the label of its state
 */
record VolumeUse(String vm, String state, List<VolumeMount> volumes) {
    /** The states in which no machine has the disks open or is about to open them. */
    private static final Set<String> AT_REST =
            Set.of(VmState.STOPPED.label(), VmState.ENDED.label(), VmState.FAILED.label(), VmState.GONE.label());

    /**
     * Returns a message on why the VM cannot use these volumes now, or an empty string if it can. A volume allows
     * either one writer or any number of readers.
     */
    static String conflict(String vm, List<VolumeMount> wanted, List<VolumeUse> uses) {
        for (VolumeUse use : uses) {
            if (use.vm().equals(vm) || AT_REST.contains(use.state())) {
                continue;
            }
            for (VolumeMount has : use.volumes()) {
                for (VolumeMount wants : wanted) {
                    if (has.excludes(wants)) {
                        return "volume " + has.name() + " is in use: VM " + use.vm()
                                + (has.readOnly() ? " reads it" : " writes to it") + ". Stop that VM first"
                                + (has.readOnly() ? ", or mount the volume read-only (:ro) in both VMs" : "");
                    }
                }
            }
        }
        return "";
    }

    /** Returns the VMs that mount a volume, whether they are running or not. */
    static List<String> users(String volume, List<VolumeUse> uses) {
        return uses.stream()
                .filter(use -> use.volumes().stream().anyMatch(has -> has.name().equals(volume)))
                .map(VolumeUse::vm)
                .toList();
    }
}
