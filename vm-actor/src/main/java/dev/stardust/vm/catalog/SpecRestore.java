package dev.stardust.vm.catalog;

import dev.stardust.vm.spec.Boot;
import dev.stardust.vm.spec.VolumeMount;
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
                .orElseGet(() -> saved.coldBooting(name, disks, networks));
        return self
                ? next
                : next.withVolumes(saved.extras().volumes().stream()
                        .map(volume -> volume.of(name))
                        .toList());
    }

    /** Returns the spec with strict isolation. */
    static ResolvedSpec isolated(ResolvedSpec vm) {
        return new ResolvedSpec(
                vm.name(),
                vm.memoryMib(),
                vm.cpus(),
                vm.boot(),
                vm.disks(),
                vm.networks(),
                vm.extras(),
                vm.base(),
                vm.memory(),
                vm.state(),
                true,
                vm.spread(),
                vm.hypervisor(),
                vm.linux(),
                vm.workload(),
                vm.itself(),
                vm.id());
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
            return saved;
        }
        List<ResolvedSpec.Nic> unaddressed = saved.networks().stream()
                .map(nic -> new ResolvedSpec.Nic(nic.bridge(), null, nic.mtu(), nic.limitMbits(), nic.ports(), null))
                .toList();
        return SpecChange.keepingAddresses(
                        vm,
                        saved.starting(
                                saved.name(),
                                saved.disks(),
                                unaddressed,
                                saved.base(),
                                saved.memory(),
                                saved.state(),
                                null))
                .withId(vm.id());
    }

    static ResolvedSpec fromCachedBoot(ResolvedSpec vm, String key, ResolvedSpec booted) {
        List<ResolvedSpec.Disk> disks = new ArrayList<>();
        for (ResolvedSpec.Disk disk : vm.disks()) {
            disks.add(disk.startingAs(booted.disks().get(disks.size()).manifest()));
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
        return vm.starting(
                vm.name(),
                disks,
                vm.networks(),
                from.storedBase(),
                from.saved().memory(),
                from.saved().deviceState(),
                from.storedItself());
    }

    static ResolvedSpec sharedBoot(ResolvedSpec saved) {
        ResolvedSpec shared = new ResolvedSpec(
                "boot",
                saved.memoryMib(),
                saved.cpus(),
                Boot.TEST_GUEST,
                saved.disks(),
                null,
                null,
                null,
                saved.memory(),
                saved.state(),
                false,
                null);
        return shared.on(saved.hypervisor()).withHardware(saved.extras().hardware());
    }

    static ResolvedSpec withoutCachedBoot(ResolvedSpec spec) {
        List<ResolvedSpec.Disk> requested =
                spec.disks().stream().map(ResolvedSpec.Disk::asWanted).toList();
        ResolvedSpec plain = spec.isBooted()
                ? spec.coldBooting(spec.name(), requested, spec.networks())
                : spec.withSystem(requested, spec.linux(), spec.workload());
        return plain.withVolumes(
                spec.extras().volumes().stream().map(VolumeMount::asWanted).toList());
    }
}
