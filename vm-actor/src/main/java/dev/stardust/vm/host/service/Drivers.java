package dev.stardust.vm.host.service;

import dev.stardust.chunk.ring.AsyncPermits;
import dev.stardust.vm.machine.container.ContainerDriver;
import dev.stardust.vm.machine.driver.Driver;
import dev.stardust.vm.machine.driver.DriverContext;
import dev.stardust.vm.machine.driver.KvmDriver;
import dev.stardust.vm.machine.driver.QemuDriver;
import dev.stardust.vm.memory.Admission;
import dev.stardust.vm.platform.DataLayout;
import dev.stardust.vm.spec.driver.DriverProfile;
import dev.stardust.vm.state.ResolvedSpec;
import java.util.List;
import java.util.concurrent.CompletionStage;

/** The {@link Driver}s of a node, and the limits that their starts share. */
public final class Drivers implements AutoCloseable {
    /** More than one, because a start also waits for files, chunks and other processes. More would all finish late. */
    private static final int STARTS_PER_PROCESSOR = 2;

    /** A start holds manifests and buffers, and the memory of a node does not grow with its processors. */
    private static final int MAX_STARTS = 32;

    private final DriverContext node;
    private final List<Driver> drivers;

    Drivers(HostServices host) {
        node = new DriverContext(
                host.data,
                host.requests,
                host.memories,
                host.disks,
                host.hypervisors,
                host.boots.cache(),
                host.workers,
                host.blocking,
                new AsyncPermits(Math.min(
                        MAX_STARTS, STARTS_PER_PROCESSOR * Runtime.getRuntime().availableProcessors())),
                new Admission());
        drivers = List.of(
                new KvmDriver(node),
                new QemuDriver(node, host, host.spareLinks),
                new ContainerDriver(node, host.records::spec));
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

    /** Frees the memory of the spare guests and the spare workers. */
    public void dropSpares() {
        node.workers().dropSpares();
        drivers.forEach(Driver::dropSpares);
    }

    /** Closes the drivers. VMs keep running. */
    @Override
    public void close() {
        drivers.forEach(Driver::close);
    }
}
