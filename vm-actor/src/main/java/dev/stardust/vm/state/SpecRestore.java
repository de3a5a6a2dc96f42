package dev.stardust.vm.state;

import dev.stardust.vm.spec.Boot;
import dev.stardust.vm.spec.MachineOptions;
import dev.stardust.vm.spec.Shape;
import dev.stardust.vm.spec.VolumeMount;
import dev.stardust.vm.spec.network.ClusterInterface;
import java.util.ArrayList;
import java.util.List;

/** Derives the spec of a VM that starts from a snapshot or a cached boot. */
final class SpecRestore {
    private SpecRestore() {}

    /**
     * Returns the spec of a VM that is restored from a snapshot.
     *
     * @param self true to restore the same VM, false to create a clone
     */
    static ResolvedSpec fromSnapshot(
            ResolvedSpec saved, String snapshot, String name, List<ResolvedSpec.Nic> networks, boolean self) {
        List<ResolvedSpec.Disk> disks = self ? saved.disks() : disksOfCopy(saved);
        StartSource.Origin origin = self ? StartSource.Origin.SAME_VM : StartSource.Origin.OTHER_VM;
        ResolvedSpec next = SavedState.of(saved)
                .map(state -> restoring(
                        saved.named(name).withNetworks(networks),
                        disks,
                        new StartSource.Restore(state, origin, snapshot)))
                .orElseGet(() -> coldBooting(saved, name, disks, networks));
        return self
                ? next
                : next.withVolumes(saved.extras().volumes().stream()
                        .map(volume -> volume.of(name))
                        .toList());
    }

    /** Returns the disks for a copy of a saved VM. The origin of a copy is the saved content, not the image. */
    static List<ResolvedSpec.Disk> disksOfCopy(ResolvedSpec saved) {
        return saved.disks().stream().map(disk -> disk.now(disk.manifest())).toList();
    }

    /**
     * Returns a saved state for {@code vm} to resume. The state of another VM resumes as a copy, with the addresses of
     * {@code vm}.
     */
    static ResolvedSpec into(ResolvedSpec vm, ResolvedSpec saved) {
        if (saved.isSameVm(vm)) {
            return keepingMembership(vm, saved);
        }
        List<ResolvedSpec.Nic> unaddressed = saved.networks().stream()
                .map(nic -> nic.cluster() == null ? nic.addressed(null, null) : nic.forClone(vm.name()))
                .toList();
        return SpecChange.keepingAddresses(
                vm,
                keepingMembership(
                        vm,
                        saved.toBuilder()
                                .networks(unaddressed)
                                .itself(null)
                                .id(vm.id())
                                .build()));
    }

    /** The guest cannot see the settings of its cluster network, so a restore does not bring back old ports or egress rules. */
    private static ResolvedSpec keepingMembership(ResolvedSpec vm, ResolvedSpec saved) {
        boolean limited = vm.clusterInterface().map(ClusterInterface::egress).isPresent();
        if (vm.clusterInterface().isPresent() != saved.clusterInterface().isPresent()
                || (limited && saved.networks().size() > 1)) {
            // The saved interfaces would change the VM's membership or bypass its rules, so it boots with its own.
            Shape shape = saved.extras().shape();
            for (int i = 0; i < Math.max(vm.networks().size(), saved.networks().size()); i++) {
                String device = Shape.network(i);
                shape = shape.withAttached(device, vm.extras().shape().isAttached(device));
            }
            ResolvedSpec booting = saved.booting();
            return booting.withNetworks(vm.networks())
                    .withExtras(booting.extras().withShape(shape));
        }
        if (vm.clusterInterface().isEmpty()) {
            return saved;
        }
        List<ResolvedSpec.Nic> nics = new ArrayList<>(saved.networks());
        nics.set(0, nics.get(0).joining(vm.clusterInterface().orElseThrow()));
        return saved.withNetworks(nics);
    }

    static ResolvedSpec fromCachedBoot(ResolvedSpec vm, String key, ResolvedSpec booted) {
        List<ResolvedSpec.Disk> disks = new ArrayList<>(vm.disks());
        for (int i = 0; i < booted.disks().size(); i++) { // A kernel boot has none.
            disks.set(i, disks.get(i).startingAs(booted.disks().get(i).manifest()));
        }
        SavedState state = new SavedState(booted.memory(), booted.state());
        return restoring(vm, disks, new StartSource.Restore(state, StartSource.Origin.CACHED_BOOT, key))
                .on(booted.hypervisor());
    }

    static List<ResolvedSpec.Disk> cachedBootDisks(ResolvedSpec wanted, ResolvedSpec made) {
        List<ResolvedSpec.Disk> disks = new ArrayList<>(wanted.disks());
        for (int i = 0; i < Math.min(disks.size(), made.disks().size()); i++) {
            ResolvedSpec.Disk has = made.disks().get(i);
            if (disks.get(i).manifest().equals(has.wanted())) {
                disks.set(i, disks.get(i).startingAs(has.manifest()));
            }
        }
        return disks;
    }

    private static ResolvedSpec restoring(ResolvedSpec vm, List<ResolvedSpec.Disk> disks, StartSource.Restore from) {
        return vm.toBuilder()
                .disks(disks)
                .base(from.storedBase())
                .memory(from.saved().memory())
                .state(from.saved().deviceState())
                .itself(from.storedItself())
                .build();
    }

    static ResolvedSpec sharedBoot(ResolvedSpec saved) {
        return ResolvedSpec.builder()
                .name("boot")
                .memoryMib(saved.memoryMib())
                .cpus(saved.cpus())
                .boot(Boot.TEST_GUEST)
                .disks(saved.disks())
                .extras(MachineOptions.NONE.withHardware(saved.extras().hardware()))
                .memory(saved.memory())
                .state(saved.state())
                .hypervisor(saved.hypervisor())
                .build();
    }

    static ResolvedSpec withoutCachedBoot(ResolvedSpec spec) {
        List<ResolvedSpec.Disk> requested =
                spec.disks().stream().map(ResolvedSpec.Disk::asWanted).toList();
        ResolvedSpec plain = spec.isBooted()
                ? coldBooting(spec, spec.name(), requested, spec.networks())
                : spec.withSystem(requested, spec.linux(), spec.workload());
        return plain.withVolumes(
                spec.extras().volumes().stream().map(VolumeMount::asWanted).toList());
    }

    /** Returns a copy that boots from these disks, on a new machine. */
    static ResolvedSpec coldBooting(
            ResolvedSpec vm, String name, List<ResolvedSpec.Disk> disks, List<ResolvedSpec.Nic> networks) {
        return vm.toBuilder()
                .withoutSavedState()
                .cpus(vm.cpus().asWanted())
                .name(name)
                .disks(disks)
                .networks(networks)
                .extras(vm.extras().withHardware(null))
                .build();
    }
}
