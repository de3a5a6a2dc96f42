package dev.stardust.vm.host.hook;

import dev.stardust.cluster.background.BlockingTasks.Step;
import dev.stardust.vm.host.VmRecord;
import dev.stardust.vm.host.service.HostServices;
import dev.stardust.vm.host.service.VmHook;
import dev.stardust.vm.machine.Preparation;
import dev.stardust.vm.state.ResolvedSpec;
import java.io.IOException;
import java.util.List;

/** Boot files, cached boots, and the spare guests that are prepared from them. The key of a boot covers what earlier hooks configure. */
record BootHook(HostServices host) implements VmHook {
    @Override
    public VmRecord configure(VmRecord vm, ResolvedSpec replaced, boolean fresh) throws IOException {
        return host.boots().begin(vm, fresh);
    }

    @Override
    public void prepare(Preparation machine) throws IOException {
        host.requests().prepareBoot(machine, host.boots().savesKernel(machine.spec.name()));
        host.boots().adopt(machine.spec);
    }

    @Override
    public void removeLeftovers(List<VmRecord> running) throws IOException {
        running.forEach(vm -> host.boots().adopt(vm.spec()));
        host.spareLinks().load();
    }

    @Override
    public void release(VmRecord vm, Step next) throws IOException {
        if (vm.state().rests()) {
            host.boots().gone(vm.name());
        }
        next.run();
    }

    @Override
    public void delete(String vm, Step next) throws IOException {
        host.boots().gone(vm);
        host.requests().forget(vm);
        next.run();
        host.spareLinks().remove(vm);
    }

    @Override
    public void deleted(String vm) {
        host.drivers().all().forEach(driver -> driver.prepareSpare(vm));
    }
}
