package dev.stardust.vm.machine.hotplug;

import dev.stardust.cluster.retry.Retry;
import dev.stardust.cluster.retry.RetryPolicy;
import dev.stardust.hypervisor.machine.MachineLayout;
import dev.stardust.vm.guest.agent.GuestAgent;
import dev.stardust.vm.guest.agent.GuestHotplug;
import dev.stardust.vm.spec.device.DeviceKinds;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.worker.protocol.HotplugOps;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.function.ToIntFunction;
import java.util.stream.IntStream;

/** Resizes the memory of a running VM: with virtio-mem above the size at boot, and with the balloon below it. */
record MemoryChange(LiveVm vm) {
    /** A shrunk guest keeps this much available memory, so that its kernel kills no process. */
    private static final int RESERVE_MIB = 16;

    /** Each pause adds about a sixteenth of the time so far, so a quick change is noticed quickly. */
    private static final RetryPolicy POLLING = RetryPolicy.everyMs(2).growing(17.0 / 16, Duration.ofMillis(100));

    void to(ResolvedSpec wanted) throws IOException {
        List<Integer> before = nodes();
        List<Integer> target = wanted.extras().shape().memoryPerNode(wanted.memoryMib());
        int beforeMib = vm.spec().memoryMib();
        try {
            // Shrinking comes first, so that the VM never exceeds its reservation.
            for (int node : IntStream.range(0, target.size())
                    .boxed()
                    .sorted(Comparator.comparing(each -> target.get(each) - before.get(each)))
                    .toList()) {
                resize(node, target.get(node));
            }
        } finally {
            if (!nodes().equals(before)) {
                vm.report("memory: " + beforeMib + " MiB -> " + vm.spec().memoryMib() + " MiB");
            }
        }
    }

    void attachBalloon() throws IOException {
        attach(DeviceKinds.BALLOON, GuestHotplug.Driver.BALLOON);
    }

    private void attach(String device, GuestHotplug.Driver driver) throws IOException {
        if (!vm.layout().slots().containsKey(device)) {
            vm.apply(vm.with(vm.layout().withDevice(device)));
        }
        vm.inGuest(guest -> guest.prepare(driver));
    }

    private List<Integer> nodes() {
        return vm.shape().memoryPerNode(vm.spec().memoryMib());
    }

    private void resize(int node, int mib) throws IOException {
        int bootMib = node == 0 ? vm.hardware().bootMemoryMib() : 0;
        int nowMib = nodes().get(node);
        int addedMib = BootHardware.addedMib(mib, bootMib);
        if (mib < nowMib) {
            HotplugOps.Status status = LiveVm.status(vm.machine());
            requireAvailable(bootMib + status.pluggedMib().get(node) - (mib < bootMib ? status.balloonMib() : 0) - mib);
        }
        if (nowMib < bootMib && mib > nowMib) {
            withhold(Math.max(0, bootMib - mib));
        }
        if (addedMib != vm.layout().addedMib().get(node) || addedMib != BootHardware.addedMib(nowMib, bootMib)) {
            plug(node, bootMib, addedMib);
        }
        if (mib < bootMib && mib < nowMib) {
            withhold(bootMib - mib);
        }
        record(node, mib);
    }

    private void requireAvailable(int mib) throws IOException {
        long availableMib = vm.withAgent(GuestAgent::metrics).getOrDefault("memory_available_bytes", 0L) >> 20;
        if (mib > 0 && mib + RESERVE_MIB > availableMib) {
            throw new IOException("the guest would have to release " + mib + " MiB, but can spare only "
                    + Math.max(0, availableMib - RESERVE_MIB)
                    + " MiB. Free memory in the guest, or choose a larger size");
        }
    }

    private void plug(int node, int bootMib, int mib) throws IOException {
        if (mib > 0 && nodes().get(node) <= bootMib) {
            attach(MachineLayout.memoryDevice(node), GuestHotplug.Driver.MEMORY);
        }
        vm.apply(vm.with(vm.layout().withAddedMib(node, mib)));
        int reached = await(status -> status.pluggedMib().get(node), mib);
        if (reached != mib) {
            vm.apply(vm.with(vm.layout().withAddedMib(node, reached)));
        } else {
            vm.inGuest(guest -> guest.awaitMemory(vm.layout().addedBytes()));
        }
        record(node, bootMib + reached);
        requireReached(reached, mib);
    }

    private void withhold(int mib) throws IOException {
        int beforeMib = vm.hardware().bootMemoryMib() - nodes().get(0);
        attachBalloon();
        setBalloon(mib);
        // A guest may ignore the target, but cannot lower its reservation by exceeding it.
        int reached = Math.max(0, Math.min(Math.max(mib, beforeMib), await(HotplugOps.Status::balloonMib, mib)));
        if (reached != mib) {
            setBalloon(reached);
        }
        record(0, vm.hardware().bootMemoryMib() - reached);
        requireReached(reached, mib);
    }

    private void setBalloon(int mib) {
        LiveVm.await(vm.machine().tell(DeviceKinds.BALLOON, (long) mib << 20));
    }

    private void requireReached(int reached, int mib) throws IOException {
        if (reached != mib) {
            throw new IOException("the guest reached " + vm.spec().memoryMib() + " MiB within " + vm.timeout.toSeconds()
                    + " s, and keeps that size. Try again with a longer --timeout, or stop the VM first");
        }
    }

    /** Returns the value when it has reached the target, or at the timeout. */
    private int await(ToIntFunction<HotplugOps.Status> value, int target) {
        for (Retry retry = POLLING.within(vm.timeout).start(); ; ) {
            int now = value.applyAsInt(LiveVm.status(vm.machine()));
            if (now == target || !retry.pause()) {
                return now;
            }
        }
    }

    private void record(int node, int mib) {
        List<Integer> nodes = new ArrayList<>(nodes());
        if (nodes.set(node, mib) != mib) {
            int total = nodes.stream().mapToInt(Integer::intValue).sum();
            vm.record(LiveVm.shaped(vm.spec(), vm.shape().withNodeMemory(nodes.get(0) == total ? List.of() : nodes))
                    .sized(vm.spec().cpus().count(), total));
        }
    }
}
