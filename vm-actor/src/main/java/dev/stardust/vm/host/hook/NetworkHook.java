package dev.stardust.vm.host.hook;

import dev.stardust.cluster.background.BlockingTasks.Step;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.vm.host.VmRecord;
import dev.stardust.vm.host.VmState;
import dev.stardust.vm.host.idle.VmActivity;
import dev.stardust.vm.host.service.GuestHandler;
import dev.stardust.vm.host.service.HostServices;
import dev.stardust.vm.host.service.VmHook;
import dev.stardust.vm.machine.FreePorts;
import dev.stardust.vm.machine.Preparation;
import dev.stardust.vm.network.BusyPorts;
import dev.stardust.vm.spec.driver.Capability;
import dev.stardust.vm.spec.driver.DriverProfile;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.SpecChange;
import dev.stardust.vm.state.StartSource;
import dev.stardust.vm.worker.client.RemoteMachine;
import java.io.IOException;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Function;

/** The network interfaces of a VM and its published ports. The interfaces last until the VM is deleted. */
record NetworkHook(HostServices host) implements VmHook {
    private static final long DRAIN_NS = TimeUnit.SECONDS.toNanos(5);
    private static final long DRAIN_POLL_NS = TimeUnit.MILLISECONDS.toNanos(50);

    /** A VM with a new spec keeps its addresses. */
    @Override
    public VmRecord configure(VmRecord vm, ResolvedSpec replaced, boolean fresh) throws IOException {
        if (replaced == null) {
            return vm;
        }
        ResolvedSpec current = host.networks().withAddresses(replaced);
        ResolvedSpec wanted = SpecChange.keepingAddresses(current, vm.spec());
        if (!current.networks().equals(wanted.networks())) {
            host.networks().detach(vm.name());
        }
        return vm.withSpec(wanted);
    }

    @Override
    public CompletionStage<RemoteMachine> start(Start start, Function<Start, CompletionStage<RemoteMachine>> next) {
        return start.source() instanceof StartSource.Wake
                ? next.apply(start)
                : host.blocking()
                        .run(() -> claimPorts(start.vm(), start.source()))
                        .thenCompose(done -> next.apply(start));
    }

    private void claimPorts(VmRecord vm, StartSource source) throws IOException {
        ResolvedSpec spec = vm.spec();
        if (source instanceof StartSource.IncomingMigration) {
            if (!spec.hostPorts().isEmpty() && host.policies().arrivesFromAnotherMachine(vm)) {
                FreePorts.requireForMigration(spec, host.hypervisors().choose(spec), host::runningVms);
            }
            return;
        }
        if (host.hypervisors().choose(spec).has(Capability.USER_NETWORK)) {
            FreePorts.require(spec, host::runningVms);
        }
        if (host.policies().rules(vm).idleTimeoutS() != null) {
            host.hibernation().ports().relay(spec);
        }
    }

    @Override
    public void prepare(Preparation machine) throws IOException {
        // The ports of a VM that arrives from another machine have been checked before.
        BusyPorts busy = machine.source instanceof StartSource.IncomingMigration
                ? BusyPorts.WAIT
                : machine.source.continuesGuest() ? BusyPorts.SKIP : BusyPorts.FAIL;
        DriverProfile driver = host.hypervisors().choose(machine.spec).driver();
        host.networks().retain(machine.spec);
        for (int index : machine.spec.attachedNetworks()) {
            host.networks().attach(machine.spec, index, driver, busy);
        }
    }

    @Override
    public String warning(String vm) {
        return host.networks().warning(vm);
    }

    @Override
    public void sleep(Suspension suspension, Step next) throws IOException {
        VmRecord vm = suspension.vm();
        if (vm.state() != VmState.PAUSED && !drain(suspension) && suspension.onlyIfIdle()) {
            throw new ClusterException(ErrorCode.CONFLICT, "it has open connections");
        }
        next.run();
    }

    /** Waits for the guest's connections to close. Returns false if some stay open. */
    private boolean drain(Suspension suspension) {
        String vm = suspension.vm().name();
        long startNs = System.nanoTime();
        while (host.hibernation().ports().gate(vm).connections() > 0
                || suspension
                        .attempt(suspension.guests().agents().metrics(vm))
                        .filter(VmActivity::hasConnections)
                        .isPresent()) {
            suspension.operation().checkCancelled();
            if (System.nanoTime() - startNs > DRAIN_NS) {
                return false;
            }
            LockSupport.parkNanos(DRAIN_POLL_NS);
        }
        return true;
    }

    @Override
    public void wakeFailed(String vm, GuestHandler guests, String why) {
        host.hibernation().ports().gate(vm).reject();
    }

    @Override
    public void deleted(String vm) throws IOException {
        host.networks().detach(vm);
    }
}
