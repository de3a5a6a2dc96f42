package dev.stardust.vm.host.hook;

import dev.stardust.cluster.background.BlockingTasks.Step;
import dev.stardust.hypervisor.platform.SerialLogTimes;
import dev.stardust.vm.host.VmRecord;
import dev.stardust.vm.host.service.HostServices;
import dev.stardust.vm.host.service.VmHook;
import dev.stardust.vm.machine.driver.Driver;
import dev.stardust.vm.spec.driver.Capability;
import dev.stardust.vm.state.MemoryCost;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.StartSource;
import java.io.IOException;
import java.nio.file.Path;
import java.util.Map;

/** The driver that runs a VM, and what the driver keeps for it. */
record DriverHook(HostServices host) implements VmHook {
    @Override
    public VmRecord configure(VmRecord vm, ResolvedSpec replaced, boolean fresh) {
        ResolvedSpec spec = host.history().starting(vm.spec());
        return StartSource.of(spec).isColdBoot()
                ? vm.withSpec(host.cpus().assign(spec, host.hypervisors().describe(spec), host.policies()::cpuBaseline))
                : vm;
    }

    @Override
    public String warning(String vm) {
        return host.drivers().all().stream()
                .map(driver -> driver.warning(vm))
                .filter(text -> !text.isEmpty())
                .findFirst()
                .orElseGet(() -> host.history().warning(vm));
    }

    @Override
    public void expect(VmRecord vm, boolean postCopy) {
        ResolvedSpec spec = vm.spec();
        boolean fenced = host.policies().permit(vm) != null;
        if (postCopy || MemoryCost.hasOwnWorker(spec, spec.hypervisor())) {
            host.requests().spareKind(spec, fenced).ifPresent(host.workers()::expectDedicated);
        } else {
            host.workers()
                    .preStartShared(
                            spec.hypervisor().has(Capability.CHILD_PROCESS),
                            fenced,
                            host.workerGroups().apply(spec));
        }
    }

    @Override
    public void storedFiles(String vm, Map<String, Path> files) {
        Path log = host.disks().directories().serialLog(vm);
        files.put("log", log);
        files.put("log-times", new SerialLogTimes(log).file());
    }

    @Override
    public VmRecord recover(VmRecord vm, boolean running) throws IOException {
        if (running) {
            host.drivers().of(vm.spec()).recover(vm.spec());
        }
        return vm;
    }

    @Override
    public void release(VmRecord vm, Step next) throws IOException {
        if (vm.state().rests()) {
            host.history().forget(vm.name());
        }
        next.run();
    }

    @Override
    public void delete(String vm, Step next) throws IOException {
        for (Driver driver : host.drivers().all()) {
            driver.remove(vm);
        }
        host.history().forget(vm);
        next.run();
    }
}
