package dev.stardust.vm.actor;

import dev.stardust.vm.catalog.ResolvedSpec;
import dev.stardust.vm.start.BlockingTasks.Step;
import java.io.IOException;

/** The driver that runs a VM, and what the driver keeps for it. This is the only hook that calls drivers. */
record DriverHook(HostServices host) implements VmHook {
    @Override
    public VmRecord configure(VmRecord vm, ResolvedSpec replaced, boolean fresh) {
        host.history.starting(vm.spec());
        return vm;
    }

    @Override
    public String warning(String vm) {
        String warning = host.requests.containers().warning(vm);
        return warning.isEmpty() ? host.history.warning(vm) : warning;
    }

    @Override
    public VmRecord recover(VmRecord vm, boolean running) {
        if (running) {
            host.requests.containers().adopt(vm.spec());
        }
        return vm;
    }

    @Override
    public void release(VmRecord vm, Step next) throws IOException {
        if (vm.state().rests()) {
            host.history.forget(vm.name());
        }
        next.run();
    }

    @Override
    public void delete(String vm, Step next) throws IOException {
        host.requests.forget(vm);
        host.history.forget(vm);
        next.run();
    }
}
