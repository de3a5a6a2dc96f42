package dev.stardust.vm.host.hook;

import dev.stardust.vm.host.VmRecord;
import dev.stardust.vm.host.VmState;
import dev.stardust.vm.host.service.HostServices;
import dev.stardust.vm.host.service.VmHook;
import dev.stardust.vm.host.service.VmHooks;
import dev.stardust.vm.machine.hotplug.BootHardware;
import dev.stardust.vm.state.HostEntry;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.worker.client.RemoteMachine;
import java.io.IOException;
import java.util.Optional;

/** The headroom and device slots of a VM, and the live changes that a node restart has interrupted. */
record HardwareHook(HostServices host) implements VmHook {
    @Override
    public VmRecord configure(VmRecord vm, ResolvedSpec replaced, boolean fresh) {
        ResolvedSpec spec = host.requests()
                .windows()
                .assign(BootHardware.assign(vm.spec()), host.boots().sharesKernel(vm.spec()));
        spec = host.policies().overcommits() ? BootHardware.elastic(spec) : spec;
        // The guest may move to a node of 0.4, which cannot keep it out of the unused region.
        return vm.withSpec(host.allHaveLevel(HostEntry.SAFE_DEFAULTS_LEVEL) ? BootHardware.readyToGrow(spec) : spec);
    }

    @Override
    public VmRecord recover(VmRecord vm, boolean running) {
        VmRecord changed = VmHooks.attempt(vm, () -> withLastStep(vm));
        return vm.state() == VmState.RUNNING && vm.spec().extras().hardware() != null
                ? VmHooks.attempt(
                        changed, () -> changed.withSpec(host.hotplug().growth().recover(changed.spec())))
                : changed;
    }

    /** Adds the hotplug step that the worker completed while the node was killed. */
    private VmRecord withLastStep(VmRecord vm) throws IOException {
        Optional<RemoteMachine> machine = host.workers().machine(vm.name());
        return machine.isEmpty()
                ? vm
                : host.hotplug()
                        .journal()
                        .unrecorded(vm.spec(), machine.get())
                        .map(vm::withSpec)
                        .orElse(vm);
    }

    @Override
    public void recoverOperation(VmRecord vm, boolean assigned) throws IOException {
        if (host.moves().isInterrupted(vm.name())) {
            host.moves().recover(host.placed(vm, null), assigned);
        }
    }
}
