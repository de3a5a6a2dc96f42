package dev.stardust.vm.worker.server;

import dev.stardust.chunk.volume.ExtentMap;
import dev.stardust.cluster.security.cipher.AesGcm;
import dev.stardust.hypervisor.machine.ReadyCores;
import dev.stardust.vm.platform.DataLayout;
import dev.stardust.vm.platform.FileTree;
import dev.stardust.vm.spec.Cpus;
import dev.stardust.vm.spec.Hypervisor;
import dev.stardust.vm.spec.Shape;
import dev.stardust.vm.spec.device.Nic;
import dev.stardust.vm.spec.driver.Accelerator;
import dev.stardust.vm.worker.disk.DiskOpener;
import dev.stardust.vm.worker.protocol.CreateMachine;
import dev.stardust.vm.worker.protocol.Devices;
import dev.stardust.vm.worker.protocol.DiskFiles;
import dev.stardust.vm.worker.protocol.Protocol;
import dev.stardust.vm.worker.protocol.WorkerCodec;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Creates and destroys an empty machine in a spare worker, so that its VM does not wait for the JVM to load that code.
 * The machine never runs, and has only files in the worker's own directory.
 */
final class WarmUp {
    private static final Logger LOG = LoggerFactory.getLogger(WarmUp.class);

    /** Short, because it is part of socket paths. */
    private static final String NAME = "w";

    private static final int MEMORY_MIB = 16;
    private static final int DISK_BYTES = 1 << 20;
    private static final int MTU = 1500;

    private WarmUp() {}

    /** A failure only makes the first start slower. */
    static void run(Path workerDir, Path data, Hypervisor hypervisor) throws IOException {
        AesGcm.loadLibrary();
        Path directory = Files.createDirectory(workerDir.resolve(NAME));
        try (DiskOpener disks = new DiskOpener(DataLayout.segments(data), DataLayout.sharedMemory(data));
                ReadyCores cores = new ReadyCores(Long.MAX_VALUE);
                MachineOps ops = new MachineOps(
                        new MachineTable(directory),
                        hypervisor == Hypervisor.QEMU
                                ? new QemuMachineFactory(
                                        disks, System.getProperty(Protocol.CONFINED) != null, pid -> {})
                                : new KvmMachineFactory(disks, cores),
                        Map.of(),
                        (name, body) -> WorkerCodec.toTree(body))) {
            request(ops, Protocol.CREATE, machine(directory, hypervisor));
            for (String op : List.of(Protocol.DEVICES, Protocol.STATUS, Protocol.DESTROY)) {
                request(ops, op, new Protocol.Vm(NAME, 0));
            }
            LOG.info("warmed up for {}", hypervisor.label());
        } catch (IOException | RuntimeException e) {
            LOG.info("cannot warm up for {}: {}", hypervisor.label(), e.toString());
        }
        FileTree.delete(directory);
    }

    private static void request(MachineOps ops, String op, Object body) {
        ops.handle(op, WorkerCodec.toTree(body)).toCompletableFuture().join();
    }

    private static CreateMachine machine(Path directory, Hypervisor hypervisor) throws IOException {
        Path extents = directory.resolve("extents");
        ExtentMap.writeScratch(extents, DISK_BYTES);
        CreateMachine.Builder machine = CreateMachine.builder()
                .vm(NAME)
                .memoryMib(MEMORY_MIB)
                .cpus(Cpus.ONE)
                .serialLog(directory.resolve("log").toString())
                .disks(List.of(new DiskFiles(
                        extents.toString(), directory.resolve("delta").toString(), Shape.disk(0), false, null)));
        if (hypervisor == Hypervisor.QEMU) {
            machine.qemu(Accelerator.TCG).devices(new Devices(List.of(Nic.madeUp(0, null, MTU, List.of())), Map.of()));
        }
        return machine.build();
    }
}
