package dev.stardust.vm.worker;

import dev.stardust.chunk.offline.LocalStore;
import dev.stardust.hypervisor.libc.DeadManTimer;
import dev.stardust.hypervisor.libc.HostSystem;
import dev.stardust.hypervisor.machine.ReadyCores;
import dev.stardust.hypervisor.sandbox.Seccomp;
import dev.stardust.vm.disk.DiskOpener;
import dev.stardust.vm.layout.DataLayout;
import dev.stardust.vm.qemu.Accelerator;
import dev.stardust.vm.qemu.QemuSupport;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** The inside of a worker process. */
public final class WorkerRuntime {
    static final String SOCKET_NAME = "sock";

    /** The link in a node's data to where disks are in memory, once for all. */
    public static final String SHARED = DataLayout.SHARED_MEMORY;

    /** The folder in a node's data that kernels and initrds are in which several VMs start with. */
    public static final String BOOT = DataLayout.BOOT_FILES;

    /** The property that tells a worker to limit its system calls; with this value all but connections. */
    static final String CONFINED = "stardust.confined";

    static final String CONNECTS = "connects";

    /** Or those of a worker that starts other programs; for one that starts a single one all others too once that runs. */
    static final String STARTS_MANY = "starts-many";

    static final String STARTS_ONE = "starts-one";

    /** The property that tells a worker that the memory of its one VM is not all there. */
    static final String ARRIVES = "stardust.arrives";

    /** The property that tells a worker to make a {@link DeadManTimer}, before it may not any more. */
    static final String FENCED = "stardust.fenced";

    /** A guest that was started has the CPU to itself until then. */
    private static final long READY_DELAY_MS = 50;

    private static final Logger log = LoggerFactory.getLogger(WorkerRuntime.class);

    private WorkerRuntime() {}

    /**
     * Serves VMs on the socket in {@code workerDir}, which exists and is named after the worker. Returns when a node
     * asked for the end; the caller then exits the process.
     *
     * @param workerDir {@code DATA/workers/ID}; the chunks of disks are read from {@code DATA/segments}
     * @param extensions operations of other modules by name
     * @throws IOException if the folder cannot be used; the text tells why
     */
    public static void run(Path workerDir, Map<String, WorkerOp> extensions) throws IOException, InterruptedException {
        Path data = workerDir.toAbsolutePath().normalize().getParent().getParent();
        try (DiskOpener disks = new DiskOpener(DataLayout.segments(data), DataLayout.sharedMemory(data));
                ReadyCores cores = new ReadyCores(READY_DELAY_MS)) {
            if (Files.isDirectory(SpareFolder.of(workerDir))) {
                warmUp();
            }
            MachineFactory kvm = new KvmMachineFactory(disks, cores);
            MachineFactory qemu = new QemuMachineFactory(
                    disks,
                    System.getProperty(CONFINED) != null,
                    HostSystem.IS_LINUX ? WorkerRuntime::confineWith : child -> Orphans.note(workerDir, child));
            run(workerDir, extensions, (spec, listener, events) -> (spec.qemu() == null ? kvm : qemu)
                    .create(spec, listener, events));
        }
    }

    /** Does what its first machine would wait for. */
    private static void warmUp() throws IOException {
        LocalStore.warmUp();
        if (STARTS_ONE.equals(System.getProperty(CONFINED))) {
            log.info("QEMU makes {}", QemuSupport.find(Accelerator.TCG, false).machine());
        }
    }

    /** The one program that this process starts runs: it starts no other, and does not need to any more. */
    private static void confineWith(long child) {
        if (STARTS_ONE.equals(System.getProperty(CONFINED))) {
            WorkerSyscalls.filterBeside(child).install();
        }
    }

    private static Seccomp filter(String confined) {
        boolean starts = confined.equals(STARTS_ONE) || confined.equals(STARTS_MANY);
        return starts
                ? WorkerSyscalls.filterOfStarter()
                : WorkerSyscalls.filter(confined.equals(CONNECTS), Boolean.getBoolean(ARRIVES));
    }

    static void run(Path workerDir, Map<String, WorkerOp> extensions, MachineFactory factory)
            throws IOException, InterruptedException {
        ProcessId process = ProcessId.self();
        WorkerFile self = new WorkerFile(
                workerDir.toAbsolutePath().normalize().getFileName().toString(),
                process.pid(),
                process.startTicks(),
                Protocol.VERSION);
        try (WorkerServer server = new WorkerServer(workerDir, self, factory, extensions)) {
            String confined = System.getProperty(CONFINED);
            if (confined != null && HostSystem.IS_LINUX) {
                // It listens, and nobody has told it to run a guest yet.
                filter(confined).install();
            }
            self.write(workerDir);
            log.info("worker {} is ready, process {}", self.id(), self.pid());
            server.serve();
        }
        log.info("worker {} ends", self.id());
    }
}
