package dev.stardust.vm.machine.dedup;

import dev.stardust.vm.spec.Shape;
import dev.stardust.vm.spec.VolumeMount;
import dev.stardust.vm.state.ResolvedSpec;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;

/**
 * A writable disk or volume.
 *
 * @param index its position among the VM's disks, followed by its volumes
 * @param enabled whether its writes may be deduplicated; otherwise passes only release its discarded chunks
 */
record Candidate(ResolvedSpec vm, int index, boolean enabled) {
    /** Every worker can read the chunk store, so volumes and strict VMs must opt in. */
    static List<Candidate> among(List<HostedVms.Vm> vms) {
        Set<String> withheld = new HashSet<>();
        Set<String> inUse = new HashSet<>();
        for (HostedVms.Vm vm : vms) {
            for (VolumeMount mount : vm.spec().extras().volumes()) {
                if (!mount.readOnly() && mount.dedup() == null) {
                    withheld.add(mount.name());
                }
                if (!vm.stopped()) {
                    inUse.add(mount.name());
                }
            }
        }
        List<Candidate> found = new ArrayList<>();
        for (HostedVms.Vm vm : vms) {
            ResolvedSpec spec = vm.spec();
            int index = 0;
            for (ResolvedSpec.Disk disk : spec.disks()) {
                if (!disk.readOnly()) {
                    found.add(new Candidate(
                            spec,
                            index,
                            Objects.requireNonNullElse(spec.extras().dedup(), !spec.strict())));
                }
                index++;
            }
            for (VolumeMount mount : spec.extras().volumes()) {
                boolean usedByOther = vm.stopped() && inUse.contains(mount.name());
                if (!mount.readOnly() && !usedByOther) {
                    found.add(new Candidate(spec, index, !withheld.contains(mount.name())));
                }
                index++;
            }
        }
        return found;
    }

    Optional<VolumeMount> volume() {
        int own = vm.disks().size();
        return index < own
                ? Optional.empty()
                : Optional.of(vm.extras().volumes().get(index - own));
    }

    String serial() {
        return volume().map(VolumeMount::serial).orElseGet(() -> Shape.disk(index));
    }

    /** Returns a name that is unique on the host. */
    String label() {
        return volume().map(mount -> "volume " + mount.name()).orElseGet(() -> serial() + " of VM " + vm.name());
    }
}
