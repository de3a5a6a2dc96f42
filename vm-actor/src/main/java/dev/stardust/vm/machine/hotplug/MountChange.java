package dev.stardust.vm.machine.hotplug;

import dev.stardust.vm.guest.agent.GuestHotplug;
import dev.stardust.vm.spec.BindMount;
import dev.stardust.vm.spec.MachineOptions;
import dev.stardust.vm.spec.VolumeMount;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.storage.VmMirrors;
import dev.stardust.vm.storage.bind.SharedDirectories;
import java.io.IOException;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.IntStream;
import java.util.stream.Stream;

/**
 * Adds and removes the volumes and host directories of a running VM. Directories leave first and arrive last, because a
 * VM with one cannot move to another worker.
 */
record MountChange(LiveVm vm) {
    void removeSurplus(ResolvedSpec wanted) {
        MachineOptions has = vm.spec().extras();
        has.folders().stream()
                .filter(directory -> !wanted.extras().folders().contains(directory))
                .sorted(Comparator.comparing(BindMount::path).reversed())
                .forEach(directory ->
                        LiveVm.step("detach host directory " + directory.folder(), () -> remove(directory)));
        without(has.volumes(), wanted.extras().volumes()).stream()
                .sorted(Comparator.comparing(VolumeMount::path).reversed())
                .forEach(volume -> LiveVm.step("detach volume " + volume.name(), () -> remove(volume)));
    }

    void addMissing(ResolvedSpec wanted) {
        MachineOptions has = vm.spec().extras();
        without(wanted.extras().volumes(), has.volumes()).stream()
                .sorted(Comparator.comparing(VolumeMount::path))
                .forEach(volume -> LiveVm.step("attach volume " + volume.name(), () -> add(volume)));
        wanted.extras().folders().stream()
                .filter(directory -> !has.folders().contains(directory))
                .sorted(Comparator.comparing(BindMount::path))
                .forEach(directory -> LiveVm.step("attach host directory " + directory.folder(), () -> add(directory)));
    }

    /**
     * Returns the mounts that are not among {@code excluded}, regardless of the size and the origin of their content.
     */
    static List<VolumeMount> without(List<VolumeMount> all, List<VolumeMount> excluded) {
        return all.stream()
                .filter(mount -> excluded.stream().noneMatch(other -> mount.asWanted()
                        .sized(0)
                        .equals(other.asWanted().sized(0))))
                .toList();
    }

    private void add(VolumeMount volume) throws IOException {
        ResolvedSpec alone = vm.spec().withVolumes(List.of(volume));
        Optional<VmMirrors> mirrors = vm.host.mirrors().map(all -> new VmMirrors(all, alone));
        VmMirrors.Holds holds = mirrors.isEmpty() ? null : mirrors.get().holdForStart(true);
        try (holds) {
            attach(volume);
        }
    }

    private void attach(VolumeMount volume) throws IOException {
        vm.host
                .replicas()
                .ifPresent(replicas -> LiveVm.await(replicas.prepare(vm.spec().withVolumes(List.of(volume)))));
        vm.host.disks().volumes().growth().catchUp(volume);
        vm.host.disks().volumes().disk(volume);
        ResolvedSpec next = vm.with(vm.layout().withDevice(volume.serial()))
                .withVolumes(Stream.concat(vm.spec().extras().volumes().stream(), Stream.of(volume))
                        .toList());
        vm.attach(next, () -> mount(volume), () -> release(volume));
        vm.report("mounted volume " + volume.name() + " at " + volume.path());
    }

    private void remove(VolumeMount volume) throws IOException {
        ResolvedSpec next = vm.with(vm.layout().withoutDevice(volume.serial()))
                .withVolumes(without(vm.spec().extras().volumes(), List.of(volume)));
        vm.detach(next, () -> release(volume), () -> mount(volume));
        vm.report("unmounted and detached volume " + volume.name());
    }

    private void mount(VolumeMount volume) {
        vm.inGuest(guest -> guest.awaitDisk(volume.serial()));
        vm.withAgent(agent -> agent.mountVolume(volume));
    }

    private void release(VolumeMount volume) {
        vm.inGuest(guest -> guest.releaseDisk(volume.serial()));
    }

    private void add(BindMount directory) throws IOException {
        Map<String, Integer> numbers = new HashMap<>(vm.hardware().folders());
        int number = IntStream.rangeClosed(0, numbers.size())
                .filter(free -> !numbers.containsValue(free))
                .findFirst()
                .orElseThrow();
        numbers.put(directory.path(), number);
        String tag = SharedDirectories.tag(number);
        ResolvedSpec next = vm.spec()
                .withHardware(
                        vm.hardware().withLayout(vm.layout().withDevice(tag)).withDirectories(numbers))
                .withDirectories(Stream.concat(vm.spec().extras().folders().stream(), Stream.of(directory))
                        .toList());
        vm.host.directoryLocks().acquire(next);
        try {
            vm.inGuest(guest -> guest.prepare(GuestHotplug.Driver.DIRECTORY));
            stopUnusedServers();
            new SharedDirectories()
                    .add(vm.directory(), tag, directory, vm.hardware().windowMib() > 0);
            vm.attach(next, () -> mount(tag, directory), () -> release(tag, directory));
        } finally {
            vm.host.directoryLocks().adopt(vm.spec());
        }
        vm.report("mounted host directory " + directory.folder() + " at " + directory.path());
    }

    private void remove(BindMount directory) throws IOException {
        Map<String, Integer> numbers = new HashMap<>(vm.hardware().folders());
        String tag = SharedDirectories.tag(numbers.remove(directory.path()));
        ResolvedSpec next = vm.spec()
                .withHardware(
                        vm.hardware().withLayout(vm.layout().withoutDevice(tag)).withDirectories(numbers))
                .withDirectories(vm.spec().extras().folders().stream()
                        .filter(other -> !other.equals(directory))
                        .toList());
        vm.detach(next, () -> release(tag, directory), () -> mount(tag, directory));
        vm.host.directoryLocks().adopt(next);
        vm.report("unmounted and detached host directory " + directory.folder());
    }

    private void mount(String tag, BindMount directory) {
        vm.withAgent(agent -> agent.mountDirectory(tag, directory));
    }

    private void release(String tag, BindMount directory) {
        vm.inGuest(guest -> guest.releaseDirectory(
                tag, directory.path(), vm.layout().slots().get(tag)));
    }

    void stopUnusedServers() throws IOException {
        new SharedDirectories()
                .stopExcept(
                        vm.directory(),
                        vm.hardware().folders().values().stream()
                                .map(SharedDirectories::tag)
                                .toList());
    }
}
