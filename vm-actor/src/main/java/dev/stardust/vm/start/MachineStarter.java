package dev.stardust.vm.start;

import dev.stardust.chunk.ring.AsyncPermits;
import dev.stardust.vm.catalog.ResolvedSpec;
import dev.stardust.vm.driver.DriverProfile;
import dev.stardust.vm.layout.DataLayout;
import dev.stardust.vm.memory.Admission;
import dev.stardust.vm.worker.Workers;
import java.util.List;
import java.util.concurrent.CompletionStage;

/**
 * The drivers of a node. Passes each VM to its {@link Driver}.
 *
 * <p>Internal: not part of the supported API.
 */
public final class MachineStarter implements AutoCloseable {
    /** More than one, because a start also waits for files, chunks and other processes. More would all finish late. */
    private static final int STARTS_PER_PROCESSOR = 2;

    private final DriverContext node;
    private final List<Driver> drivers;

    /** The operations of the host that spare guests need. */
    public interface Host {
        /** Returns the placement under which a spare guest runs until a VM takes it over. */
        PlacedVm placeSpare(ResolvedSpec spare);

        /** Deletes all files and networks of a VM or spare guest. */
        CompletionStage<Void> delete(String vm);
    }

    public MachineStarter(
            Host host,
            MachineRequests requests,
            SavedMemories memories,
            HostDisks disks,
            HypervisorChoice hypervisors,
            BootCache bootCache,
            Workers workers,
            SpareLinks spareLinks,
            BlockingTasks blocking) {
        node = new DriverContext(
                disks.directories().root().getParent(),
                requests,
                memories,
                disks,
                hypervisors,
                bootCache,
                workers,
                blocking,
                new AsyncPermits(STARTS_PER_PROCESSOR * Runtime.getRuntime().availableProcessors()),
                new Admission());
        drivers = List.of(new KvmDriver(node), new QemuDriver(node, host, spareLinks), new ContainerDriver(node));
    }

    /** Returns the VM's driver, even if this host can no longer start machines with it. */
    public Driver of(ResolvedSpec vm) {
        DriverProfile profile = node.hypervisors().preferred(vm).driver();
        return drivers.stream()
                .filter(driver -> driver.profile().equals(profile))
                .findFirst()
                .orElseThrow();
    }

    public List<Driver> all() {
        return drivers;
    }

    public Admission admission() {
        return node.admission();
    }

    /** Completes when the host has memory for a sleeping VM. An encrypted host loads all of its memory at once. */
    public CompletionStage<Void> admitWake(ResolvedSpec vm) {
        return admission().await(DataLayout.isEncrypted(node.data()) ? (long) vm.memoryMib() << 20 : 0);
    }

    /** Frees the memory of the spare guests. */
    public void dropSpares() {
        drivers.forEach(Driver::dropSpares);
    }

    /** Closes the drivers. VMs keep running. */
    @Override
    public void close() {
        drivers.forEach(Driver::close);
    }
}
