package dev.stardust.vm.hotplug;

import dev.stardust.vm.agent.GuestHotplug;
import dev.stardust.vm.catalog.ResolvedSpec;
import dev.stardust.vm.folder.HostFolders;
import dev.stardust.vm.spec.Extras;
import dev.stardust.vm.spec.FolderMount;
import dev.stardust.vm.spec.VolumeMount;
import dev.stardust.vm.volume.VmMirrors;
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
        Extras has = vm.spec().extras();
        has.folders().stream()
                .filter(folder -> !wanted.extras().folders().contains(folder))
                .sorted(Comparator.comparing(FolderMount::path).reversed())
                .forEach(folder -> LiveVm.step("detach host directory " + folder.folder(), () -> remove(folder)));
        without(has.volumes(), wanted.extras().volumes()).stream()
                .sorted(Comparator.comparing(VolumeMount::path).reversed())
                .forEach(volume -> LiveVm.step("detach volume " + volume.name(), () -> remove(volume)));
    }

    void addMissing(ResolvedSpec wanted) {
        Extras has = vm.spec().extras();
        without(wanted.extras().volumes(), has.volumes()).stream()
                .sorted(Comparator.comparing(VolumeMount::path))
                .forEach(volume -> LiveVm.step("attach volume " + volume.name(), () -> add(volume)));
        wanted.extras().folders().stream()
                .filter(folder -> !has.folders().contains(folder))
                .sorted(Comparator.comparing(FolderMount::path))
                .forEach(folder -> LiveVm.step("attach host directory " + folder.folder(), () -> add(folder)));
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

    private void add(FolderMount folder) throws IOException {
        Map<String, Integer> numbers = new HashMap<>(vm.hardware().folders());
        int number = IntStream.rangeClosed(0, numbers.size())
                .filter(free -> !numbers.containsValue(free))
                .findFirst()
                .orElseThrow();
        numbers.put(folder.path(), number);
        String tag = HostFolders.tag(number);
        ResolvedSpec next = vm.spec()
                .withHardware(
                        vm.hardware().withLayout(vm.layout().withDevice(tag)).withFolders(numbers))
                .withFolders(Stream.concat(vm.spec().extras().folders().stream(), Stream.of(folder))
                        .toList());
        vm.host.folderLocks().acquire(next);
        try {
            vm.inGuest(guest -> guest.prepare(GuestHotplug.Driver.FOLDER));
            stopUnusedServers();
            new HostFolders().add(vm.directory(), tag, folder, vm.hardware().windowMib() > 0);
            vm.attach(next, () -> mount(tag, folder), () -> release(tag, folder));
        } finally {
            vm.host.folderLocks().adopt(vm.spec());
        }
        vm.report("mounted host directory " + folder.folder() + " at " + folder.path());
    }

    private void remove(FolderMount folder) throws IOException {
        Map<String, Integer> numbers = new HashMap<>(vm.hardware().folders());
        String tag = HostFolders.tag(numbers.remove(folder.path()));
        ResolvedSpec next = vm.spec()
                .withHardware(
                        vm.hardware().withLayout(vm.layout().withoutDevice(tag)).withFolders(numbers))
                .withFolders(vm.spec().extras().folders().stream()
                        .filter(other -> !other.equals(folder))
                        .toList());
        vm.detach(next, () -> release(tag, folder), () -> mount(tag, folder));
        vm.host.folderLocks().adopt(next);
        vm.report("unmounted and detached host directory " + folder.folder());
    }

    private void mount(String tag, FolderMount folder) {
        vm.withAgent(agent -> agent.mountFolder(tag, folder));
    }

    private void release(String tag, FolderMount folder) {
        vm.inGuest(guest ->
                guest.releaseFolder(tag, folder.path(), vm.layout().slots().get(tag)));
    }

    void stopUnusedServers() throws IOException {
        new HostFolders()
                .stopExcept(
                        vm.directory(),
                        vm.hardware().folders().values().stream()
                                .map(HostFolders::tag)
                                .toList());
    }
}
