package dev.stardust.vm.machine.hotplug;

import dev.stardust.vm.spec.Shape;
import dev.stardust.vm.state.ResolvedSpec;
import java.io.IOException;
import java.util.List;
import java.util.stream.Stream;

/** Adds and removes the vCPUs of a running VM. A vCPU counts from the time that the guest has it online. */
record CpuChange(LiveVm vm) {
    void to(ResolvedSpec wanted) throws IOException {
        Shape shape = wanted.extras().shape();
        List<Integer> target = BootHardware.cpus(
                shape.cpusPerSocket(wanted.cpus().count()), vm.layout().coresPerSocket());
        List<Integer> online = without(vm.layout().cpus(), vm.hardware().offlineCpus());
        if (target.equals(online)) {
            return;
        }
        for (int cpu : without(target, vm.layout().cpus())) {
            vm.apply(with(
                    Stream.concat(vm.layout().cpus().stream(), Stream.of(cpu)).toList(), online));
        }
        try {
            setOnline(target);
        } catch (RuntimeException e) {
            setOnline(online);
            throw e;
        }
        vm.record(LiveVm.shaped(with(vm.layout().cpus(), target), vm.shape().withSocketCpus(shape.socketCpus()))
                .sized(target.size(), vm.spec().memoryMib()));
        vm.report("vCPUs: " + online.size() + " -> " + target.size());
        for (int cpu : without(online, target)) {
            if (!vm.apply(with(without(vm.layout().cpus(), List.of(cpu)), target))) {
                vm.report(
                        "the guest took the surplus vCPUs offline; they stay attached until the next restart, because "
                                + (vm.host.hypervisors().emulates(vm.spec())
                                        ? "QEMU cannot remove an emulated vCPU"
                                        : "the guest did not eject them in time"));
                return;
            }
        }
    }

    private void setOnline(List<Integer> cpus) {
        vm.inGuest(guest ->
                guest.setOnlineCpus(cpus.stream().map(vm.layout()::apicId).toList()));
    }

    private ResolvedSpec with(List<Integer> present, List<Integer> online) {
        return vm.spec()
                .withHardware(vm.hardware()
                        .withLayout(vm.layout().withCpus(present))
                        .withOfflineCpus(without(present, online)));
    }

    private static List<Integer> without(List<Integer> all, List<Integer> excluded) {
        return all.stream().filter(cpu -> !excluded.contains(cpu)).toList();
    }
}
