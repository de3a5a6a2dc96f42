package dev.stardust.vm.machine.hotplug;

import dev.stardust.vm.machine.HostDisks;
import dev.stardust.vm.spec.Shape;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.worker.protocol.HotplugOps;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Stream;

/**
 * Adds, grows and removes the disks of a running VM. A detached disk stays open, so that snapshots and migrations
 * include it.
 */
record DiskChange(LiveVm vm) {
    void removeSurplus(ResolvedSpec wanted) {
        for (int i = vm.spec().disks().size() - 1; i > 0; i--) {
            String disk = Shape.disk(i);
            boolean dropped = i >= wanted.disks().size();
            if (vm.shape().isAttached(disk)
                    && (dropped || !wanted.extras().shape().isAttached(disk))) {
                LiveVm.step(
                        "detach " + disk,
                        () -> vm.detach(
                                LiveVm.shaped(
                                        vm.with(vm.layout().withoutDevice(disk)),
                                        vm.shape().withAttached(disk, false)),
                                () -> release(disk),
                                () -> {}));
                vm.report("detached " + disk);
            }
            if (dropped) {
                LiveVm.step("delete " + disk, this::deleteLast);
                vm.report("deleted " + disk);
            }
        }
    }

    private void release(String disk) {
        vm.inGuest(guest -> guest.releaseDisk(disk));
    }

    private void deleteLast() throws IOException {
        int last = vm.spec().disks().size() - 1;
        // The files go first: if the node is killed, the disk is still listed and the deletion is repeated.
        HostDisks.delete(vm.directory(), last);
        vm.apply(LiveVm.shaped(
                withDisks(vm.spec().disks().subList(0, last)), vm.shape().withAttached(Shape.disk(last), true)));
        vm.host.diskReplicas().ifPresent(replicas -> LiveVm.await(replicas.forgetOthers(vm.spec(), vm.epoch())));
    }

    void addMissing(ResolvedSpec wanted) {
        for (int i = 0; i < wanted.disks().size(); i++) {
            int index = i;
            String name = Shape.disk(i);
            ResolvedSpec.Disk disk = wanted.disks().get(i);
            boolean attached = wanted.extras().shape().isAttached(name);
            if (i == vm.spec().disks().size()) {
                LiveVm.step("add " + name, () -> create(index, disk, attached));
                continue;
            }
            if (!vm.spec().asWanted().disks().get(i).manifest().equals(disk.manifest())) {
                LiveVm.step("grow " + name, () -> grow(index, disk));
            }
            if (attached && !vm.shape().isAttached(name)) {
                LiveVm.step("attach " + name, () -> attach(vm.spec(), name));
            }
        }
    }

    private void create(int index, ResolvedSpec.Disk disk, boolean attached) throws IOException {
        ResolvedSpec next = withDisks(
                Stream.concat(vm.spec().disks().stream(), Stream.of(disk)).toList());
        HostDisks.discardDetached(name -> Optional.of(vm.spec()), next, vm.directory());
        vm.host.disks().prepareDisk(next, index);
        if (vm.host.diskReplicas().isPresent()) {
            vm.host.diskReplicas().get().add(next, index);
        }
        if (attached) {
            attach(next, Shape.disk(index));
        } else {
            vm.apply(LiveVm.shaped(next, vm.shape().withAttached(Shape.disk(index), false)));
        }
    }

    private void attach(ResolvedSpec spec, String disk) throws IOException {
        ResolvedSpec next = LiveVm.shaped(spec, vm.shape().withAttached(disk, true))
                .withHardware(vm.hardware().withLayout(vm.layout().withDevice(disk)));
        vm.attach(next, () -> vm.inGuest(guest -> guest.awaitDisk(disk)), () -> release(disk));
        vm.report("attached " + disk);
    }

    private void grow(int index, ResolvedSpec.Disk larger) throws IOException {
        String name = Shape.disk(index);

        long bytes = vm.host.growth().grow(vm.spec(), index, larger.manifest(), vm.machine());
        vm.record(vm.host.growth().recover(vm.spec())); // The VM may stop before its file system has grown.
        vm.report("grew " + name + " to " + (bytes >> 20) + " MiB");
        try {
            if (vm.shape().isAttached(name)) {
                LiveVm.request(vm.machine(), HotplugOps.DISK_GREW, Map.of("serial", name), vm.timeout);
                String remark = vm.inGuest(guest -> guest.growDisk(name, bytes));
                if (!remark.isEmpty()) {
                    vm.report(remark);
                }
            }
        } finally {
            // Recorded last, so that an interrupted growth is repeated up to the file system.
            List<ResolvedSpec.Disk> disks = new ArrayList<>(vm.spec().disks());
            disks.set(index, larger);
            vm.record(withDisks(disks));
        }
    }

    private ResolvedSpec withDisks(List<ResolvedSpec.Disk> disks) {
        return vm.spec().withSystem(disks, vm.spec().linux(), vm.spec().workload());
    }
}
