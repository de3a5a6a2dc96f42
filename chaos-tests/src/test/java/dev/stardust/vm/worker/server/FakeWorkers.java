package dev.stardust.vm.worker.server;

import dev.stardust.chaos.fake.FakeVm;
import dev.stardust.cluster.background.Background;
import dev.stardust.hypervisor.libc.DeadManTimer;
import dev.stardust.hypervisor.machine.MachineListener;
import dev.stardust.hypervisor.machine.Resources;
import dev.stardust.hypervisor.virtio.blk.BlockBackend;
import dev.stardust.ops.node.JvmNode;
import dev.stardust.vm.platform.DataLayout;
import dev.stardust.vm.platform.ProcessId;
import dev.stardust.vm.worker.client.RunningWorker;
import dev.stardust.vm.worker.client.WorkerLauncher;
import dev.stardust.vm.worker.client.WorkerSettings;
import dev.stardust.vm.worker.client.WorkerUse;
import dev.stardust.vm.worker.disk.DiskOpener;
import dev.stardust.vm.worker.protocol.Breakpoint;
import dev.stardust.vm.worker.protocol.CreateMachine;
import dev.stardust.vm.worker.protocol.MachineMarkers;
import dev.stardust.vm.worker.protocol.Protocol;
import dev.stardust.vm.worker.protocol.WorkerFile;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The workers of one host, as threads that run each VM as a {@link FakeVm}. Their protocol, disks, snapshots and migrations
 * are real. Like processes, they outlive their node and are killed when their fence expires.
 */
public final class FakeWorkers implements WorkerLauncher {
    private static final Logger LOG = LoggerFactory.getLogger(FakeWorkers.class);
    private static final long EXIT_S = 60;

    private final Map<Path, Worker> workers = new ConcurrentHashMap<>();
    private volatile Breakpoint breakpoint = new Breakpoint("none");

    @Override
    public RunningWorker start(WorkerSettings settings, Path dir, WorkerUse use) throws IOException {
        Worker worker = new Worker(Files.createDirectories(dir), use.fenced());
        workers.put(dir, worker);
        worker.thread.start();
        return worker;
    }

    @Override
    public Optional<RunningWorker> find(Path dir) {
        return Optional.ofNullable(workers.get(dir));
    }

    /** Kills the worker that has this VM. */
    public void killWorkerOf(String vm) throws IOException {
        for (Worker worker : workers.values()) {
            if (worker.isAlive()
                    && MachineMarkers.left(worker.directory).stream()
                            .anyMatch(held -> held.vm().equals(vm))) {
                worker.kill();
                return;
            }
        }
        throw new IllegalArgumentException("no worker has VM " + vm);
    }

    /** Kills all workers, and waits until they have exited. */
    public void killAll() {
        workers.values().forEach(Worker::kill);
        workers.values()
                .forEach(worker ->
                        worker.exited.copy().orTimeout(EXIT_S, TimeUnit.SECONDS).join());
    }

    /** Replaces the previous breakpoint. */
    public Breakpoint breakAt(String step) {
        breakpoint = new Breakpoint(step);
        return breakpoint;
    }

    private Map<String, WorkerOp> ops() {
        Map<String, WorkerOp> ops = new HashMap<>(JvmNode.workerOps());
        ops.replaceAll((name, op) ->
                (args, vm, events) -> breakpoint.before(name).thenCompose(released -> op.handle(args, vm, events)));
        return ops;
    }

    private BuiltMachine create(CreateMachine spec, DiskOpener opener, MachineListener listener, EventSink events)
            throws IOException {
        if (spec.container() || spec.arrives() || spec.persistent() != null || spec.window() != null) {
            throw new IOException(
                    "the fake runtime has no containers, lazy loading, persistent memory or DAX: use JvmCluster.withRealGuests");
        }
        breakpoint.before(Breakpoint.CREATE).toCompletableFuture().join();
        Resources opened = new Resources();
        try {
            List<BlockBackend> disks = new MachineParts(spec, opener, events, opened).disks();
            return BuiltMachine.of(
                    new FakeVm(spec.machineSpec(), spec.agent() != null, spec.backends(disks, true), listener),
                    disks,
                    null);
        } catch (IOException | RuntimeException e) {
            opened.closeAfter(e);
            throw e;
        }
    }

    private final class Worker implements RunningWorker {
        private final Path directory;
        private final Thread thread;
        private final CompletableFuture<Void> exited = new CompletableFuture<>();
        private volatile long deadlineNs = DeadManTimer.NEVER;

        Worker(Path directory, boolean fenced) {
            this.directory = directory;
            thread = new Thread(() -> run(fenced), "worker-" + directory.getFileName());
            thread.setDaemon(true);
        }

        private void run(boolean fenced) {
            Path data = directory.getParent().getParent();
            WorkerFile self = new WorkerFile(
                    directory.getFileName().toString(), pid(), ProcessId.self().startTicks(), Protocol.VERSION);
            try {
                List<MachineMarkers.Held> lost = List.of();
                try (DiskOpener disks = new DiskOpener(DataLayout.segments(data), DataLayout.sharedMemory(data));
                        WorkerServer server = new WorkerServer(
                                directory,
                                self,
                                (spec, listener, events) -> create(spec, disks, listener, events),
                                ops(),
                                fenced ? this::fence : null)) {
                    try {
                        self.write(directory);
                        server.serve();
                    } catch (InterruptedException killed) {
                        lost = MachineMarkers.left(directory);
                    }
                }
                // A killed process leaves its markers, from which the node learns which VMs it has lost.
                for (MachineMarkers.Held held : lost) {
                    Files.write(
                            directory.resolve(MachineMarkers.DIRECTORY).resolve(held.vm() + "@" + held.epoch()),
                            new byte[0]);
                }
            } catch (IOException e) {
                LOG.error("the worker in {} failed", directory, e);
            } finally {
                exited.complete(null);
            }
        }

        private void fence(long atNs) {
            deadlineNs = atNs;
            if (atNs != DeadManTimer.NEVER) {
                Background.shared()
                        .after(
                                "fake-fence",
                                Math.max(0, TimeUnit.NANOSECONDS.toMillis(atNs - DeadManTimer.nowNs())) + 1,
                                () -> {
                                    if (deadlineNs == atNs) {
                                        kill();
                                    }
                                });
            }
        }

        @Override
        public long pid() {
            return ProcessHandle.current().pid();
        }

        @Override
        public boolean isAlive() {
            return !exited.isDone();
        }

        @Override
        public void kill() {
            thread.interrupt();
        }

        @Override
        public String end() {
            return "";
        }
    }
}
