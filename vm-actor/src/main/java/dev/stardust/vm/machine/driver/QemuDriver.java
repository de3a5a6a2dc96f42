package dev.stardust.vm.machine.driver;

import dev.stardust.vm.machine.MachineRequests.Loading;
import dev.stardust.vm.machine.PlacedVm;
import dev.stardust.vm.machine.SpareGuests;
import dev.stardust.vm.machine.SpareLinks;
import dev.stardust.vm.machine.SpareMachines;
import dev.stardust.vm.spec.driver.DriverProfile;
import dev.stardust.vm.spec.driver.QemuProfile;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.StartSource;
import dev.stardust.vm.state.StartSource.Restore;
import dev.stardust.vm.worker.client.RemoteMachine;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;

/** Runs VMs in QEMU processes. Emulated guests resume slowly, so the driver keeps spare guests ready for them. */
public final class QemuDriver extends HypervisorDriver {
    private final SpareGuests<RemoteMachine> spares;

    public QemuDriver(DriverContext node, SpareMachines.Host host, SpareLinks links) {
        super(node);
        spares = new SpareGuests<>(new SpareMachines(
                host,
                (spare, boot) -> resume(spare, boot, Loading.COMPLETE),
                node.memories(),
                node.workers(),
                node.disks(),
                links,
                node.blocking()));
    }

    @Override
    public DriverProfile profile() {
        return QemuProfile.INSTANCE;
    }

    @Override
    protected CompletionStage<Optional<RemoteMachine>> takeSpare(PlacedVm vm, Restore source) {
        return fitsSpare(vm, source) ? spares.take(vm) : CompletableFuture.completedStage(Optional.empty());
    }

    @Override
    public void cachedBootSaved(PlacedVm next) {
        if (StartSource.of(next.spec()) instanceof Restore source && fitsSpare(next, source)) {
            spares.expectLike(next);
        }
    }

    private boolean fitsSpare(PlacedVm vm, Restore source) {
        ResolvedSpec spec = vm.spec();
        return source.isCachedBoot()
                && !source.mountsDisks()
                && node.hypervisors().emulates(spec)
                && !spec.strict()
                && spec.extras().volumes().isEmpty()
                && !node.requests().mergesPages() // A spare may be mergeable although this VM must not be.
                && spec.hostPorts().isEmpty()
                && spec.clusterInterface().isEmpty()
                && node.bootCache().isAutoRemoved(vm.spec())
                && vm.permit().get() == null;
    }

    @Override
    public void prepareSpare(String deletedVm) {
        spares.vmRemoved(deletedVm);
    }

    @Override
    public void dropSpares() {
        spares.dropAll();
    }

    @Override
    public void close() {
        spares.close();
    }
}
