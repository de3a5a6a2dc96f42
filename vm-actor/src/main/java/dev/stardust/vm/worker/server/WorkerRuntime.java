package dev.stardust.vm.worker.server;

import dev.stardust.chunk.offline.LocalStore;
import dev.stardust.hypervisor.libc.DeadManTimer;
import dev.stardust.hypervisor.libc.HostSystem;
import dev.stardust.hypervisor.machine.ReadyCores;
import dev.stardust.hypervisor.sandbox.Seccomp;
import dev.stardust.hypervisor.sandbox.Syscall;
import dev.stardust.vm.platform.DataLayout;
import dev.stardust.vm.platform.ProcessId;
import dev.stardust.vm.spec.Hypervisor;
import dev.stardust.vm.spec.driver.Accelerator;
import dev.stardust.vm.worker.disk.DiskOpener;
import dev.stardust.vm.worker.protocol.CreateMachine;
import dev.stardust.vm.worker.protocol.OrphanedQemus;
import dev.stardust.vm.worker.protocol.Protocol;
import dev.stardust.vm.worker.protocol.WorkerException;
import dev.stardust.vm.worker.protocol.WorkerFile;
import dev.stardust.vm.worker.qemu.QemuSupport;
import java.io.IOException;
import java.nio.file.Path;
import java.util.Map;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.LongConsumer;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** The main loop of a worker process: it installs the sandbox and serves the node's requests until shutdown. */
public final class WorkerRuntime {
    /** The name of the link in the data directory that points to the shared in-memory disk cache. */
    public static final String SHARED = DataLayout.SHARED_MEMORY;

    /** Delays preparing the next machine, so that it does not compete with a guest that has just started. */
    private static final long READY_DELAY_MS = 50;

    private static final Logger log = LoggerFactory.getLogger(WorkerRuntime.class);

    private WorkerRuntime() {}

    /**
     * Serves VMs on the socket in {@code workerDir}, which must exist and is named after the worker. Returns after a
     * shutdown request. The caller then exits the process.
     *
     * @param workerDir {@code DATA/workers/ID}; disk chunks are read from {@code DATA/segments}
     * @param extensions extension operations by name
     * @throws IOException if the directory cannot be used
     */
    public static void run(Path workerDir, Map<String, WorkerOp> extensions) throws IOException, InterruptedException {
        Path data = workerDir.toAbsolutePath().normalize().getParent().getParent();
        try (DiskOpener disks = new DiskOpener(DataLayout.segments(data), DataLayout.sharedMemory(data));
                ReadyCores cores = new ReadyCores(READY_DELAY_MS)) {
            String spare = System.getProperty(Protocol.SPARE);
            if (spare != null || Boolean.getBoolean(Protocol.TAKES_OVER)) {
                warmUp();
            }
            if (spare != null && HostSystem.IS_LINUX) {
                WarmUp.run(workerDir, data, Hypervisor.valueOf(spare));
            }
            MachineFactory kvm = new KvmMachineFactory(disks, cores);
            MachineFactory qemu = new QemuMachineFactory(
                    disks,
                    System.getProperty(Protocol.CONFINED) != null,
                    HostSystem.IS_LINUX ? WorkerRuntime::confineWith : child -> OrphanedQemus.note(workerDir, child));
            Map<Hypervisor, MachineFactory> factories = Map.of(
                    Hypervisor.KVM,
                    kvm,
                    Hypervisor.QEMU,
                    qemu,
                    Hypervisor.CONTAINER,
                    new ContainerMachineFactory(disks));
            run(workerDir, extensions, (spec, listener, events) -> factories
                    .get(spec.hypervisor())
                    .create(spec, listener, events));
        }
    }

    /** Performs initialization that would otherwise delay the first machine. */
    private static void warmUp() throws IOException {
        LocalStore.warmUp();
        if (Protocol.STARTS_ONE.equals(System.getProperty(Protocol.CONFINED))) {
            log.info(
                    "QEMU machine type: {}",
                    QemuSupport.find(Accelerator.TCG, false).machine());
        }
    }

    /** Installs a KVM worker's system call filter in a {@code HelperProcess}. */
    public static void confineHelper() {
        if (System.getProperty(Protocol.CONFINED) != null) {
            WorkerSyscalls.filter(false).install();
        }
    }

    /** Tightens the filter of a dedicated worker once its only QEMU is running. */
    private static void confineWith(long child) {
        if (Protocol.STARTS_ONE.equals(System.getProperty(Protocol.CONFINED))) {
            WorkerSyscalls.filterBeside(child).install();
        }
    }

    private static Seccomp filter(String confined, boolean arrives) {
        return switch (confined) {
            case Protocol.STARTS_ONE, Protocol.STARTS_MANY -> WorkerSyscalls.filterOfStarter();
            case Protocol.ANY_VM -> WorkerSyscalls.filter(true, true).allow(Syscall.RECVMSG);
            case Protocol.RECEIVES_FILES ->
                WorkerSyscalls.filter(false, arrives).allow(Syscall.RECVMSG);
            default -> WorkerSyscalls.filter(confined.equals(Protocol.CONNECTS), arrives);
        };
    }

    /** Lets a spare worker create one machine, and first drops the rights that this machine does not need. */
    private static MachineFactory forOneVm(MachineFactory factory) {
        AtomicBoolean used = new AtomicBoolean();
        return (spec, listener, events) -> {
            if (used.getAndSet(true)) {
                throw new WorkerException(WorkerException.Code.CONFLICT, "this worker has already had a VM");
            }
            confineFor(spec);
            return factory.create(spec, listener, events);
        };
    }

    private static void confineFor(CreateMachine vm) {
        String confined = System.getProperty(Protocol.CONFINED);
        if (confined == null || !HostSystem.IS_LINUX) {
            return;
        }
        if (confined.equals(Protocol.ANY_VM)) {
            filter(Protocol.limitsOf(vm), vm.arrives()).install();
        } else if (!vm.arrives()) {
            WorkerSyscalls.filterWithoutLazyLoading().install();
        }
    }

    static void run(Path workerDir, Map<String, WorkerOp> extensions, MachineFactory factory)
            throws IOException, InterruptedException {
        ProcessId process = ProcessId.self();
        WorkerFile self = new WorkerFile(
                workerDir.toAbsolutePath().normalize().getFileName().toString(),
                process.pid(),
                process.startTicks(),
                Protocol.VERSION);
        LongConsumer fence = Boolean.getBoolean(Protocol.FENCED) ? new DeadManTimer()::set : null;
        MachineFactory machines = System.getProperty(Protocol.SPARE) != null ? forOneVm(factory) : factory;
        try (WorkerServer server = new WorkerServer(workerDir, self, machines, extensions, fence)) {
            String confined = System.getProperty(Protocol.CONFINED);
            if (confined != null && HostSystem.IS_LINUX) {
                // The socket is bound, and no guest has started yet.
                filter(confined, Boolean.getBoolean(Protocol.ARRIVES)).install();
            }
            self.write(workerDir);
            log.info("worker {} is ready, process {}", self.id(), self.pid());
            server.serve();
        }
        log.info("worker {} is exiting", self.id());
    }
}
