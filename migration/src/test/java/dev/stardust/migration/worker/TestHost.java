package dev.stardust.migration.worker;

import static dev.stardust.testing.Eventually.await;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.chunk.manifest.ImageImporter;
import dev.stardust.chunk.manifest.ImportResult;
import dev.stardust.chunk.store.ChunkStore;
import dev.stardust.chunk.volume.ExtentMap;
import dev.stardust.cluster.stream.AeronDriver;
import dev.stardust.cluster.stream.StreamTransport;
import dev.stardust.hypervisor.libc.Sockets;
import dev.stardust.vm.spec.Boot;
import dev.stardust.vm.spec.Cpus;
import dev.stardust.vm.spec.DiskLimit;
import dev.stardust.vm.spec.driver.Accelerator;
import dev.stardust.vm.spec.network.LinkLocal;
import dev.stardust.vm.worker.client.RemoteMachine;
import dev.stardust.vm.worker.client.WorkerSettings;
import dev.stardust.vm.worker.client.Workers;
import dev.stardust.vm.worker.client.WorkersListener;
import dev.stardust.vm.worker.protocol.CreateMachine;
import dev.stardust.vm.worker.protocol.Devices;
import dev.stardust.vm.worker.protocol.DiskFiles;
import dev.stardust.vm.worker.protocol.MachineInfo;
import java.io.IOException;
import java.net.DatagramSocket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;

/** A test host with a media driver, a chunk store with one image, and worker processes. */
final class TestHost implements AutoCloseable {
    static final long LIMIT_S = 240;

    final Path data;
    final String endpoint;

    /** The accelerator for the machines of {@link #create}; null for our own VMM. */
    Accelerator accelerator;

    private final AeronDriver driver;
    private final Workers workers;
    private final Path extents;
    private int machines;
    private volatile CompletableFuture<Long> paused = new CompletableFuture<>();

    /** A machine and its serial log. */
    record Guest(TestHost host, RemoteMachine machine, Path log) {
        String text() throws IOException {
            return Files.exists(log) ? Files.readString(log) : "";
        }

        /** Returns the complete heartbeat lines. */
        List<String> beats() throws IOException {
            return text().lines()
                    .filter(line -> line.matches("hb n=.* disk_errors=\\d+"))
                    .toList();
        }

        JsonNode ask(String op, Object args) throws Exception {
            return await(request(op, args));
        }

        CompletionStage<JsonNode> request(String op, Object args) {
            return machine.request(op, args, Duration.ofSeconds(LIMIT_S));
        }

        void destroy() throws Exception {
            await(machine.destroy());
        }

        /** Returns the names of the worker's migration threads. */
        List<String> migrationThreads() throws IOException {
            try (Stream<Path> tasks = Files.list(Path.of("/proc/" + machine.workerPid() + "/task"))) {
                return tasks.map(Guest::comm)
                        .filter(name -> name.matches("(send|recv|sync|aeron)-.*"))
                        .toList();
            }
        }

        private static String comm(Path task) {
            try {
                return Files.readString(task.resolve("comm")).strip();
            } catch (IOException e) {
                return ""; // The thread ended meanwhile.
            }
        }
    }

    TestHost(Path data, byte[] image) throws Exception {
        this.data = Files.createDirectories(data);
        Files.createDirectories(data.resolve("bases"));
        extents = Files.createDirectories(data.resolve("vms")).resolve("disk.extents");
        Path raw = Files.write(data.resolve("disk.raw"), image);
        try (ChunkStore store = ChunkStore.open(data.resolve("segments"))) {
            ImportResult imported = new ImageImporter(store).importImage(raw, (done, total) -> {});
            ExtentMap.write(extents, imported.manifest(), imported.root(), store);
        }
        try (DatagramSocket free = new DatagramSocket(0)) {
            endpoint = "127.0.0.1:" + free.getLocalPort();
        }
        driver = AeronDriver.start(
                data.resolve("run").resolve("aeron"), StreamTransport.DEFAULT_MTU_BYTES, Sockets::setOption);
        WorkerSettings settings = new WorkerSettings(
                data.resolve("workers"),
                "node-1",
                "cluster-1",
                System.getProperty("java.class.path"),
                TestWorkerMain.class.getName(),
                List.of(),
                WorkerSettings.DEFAULT_MAX_MACHINES,
                Duration.ofSeconds(LIMIT_S),
                Duration.ofSeconds(LIMIT_S),
                true,
                LinkLocal.BLOCKED);
        workers = await(Workers.open(settings, new WorkersListener() {
            @Override
            public void machineChanged(MachineInfo machine) {}

            @Override
            public void machineLost(MachineInfo machine) {}

            @Override
            public void workerEvent(String workerId, String name, JsonNode body) {
                if (name.equals(MigrationOps.PAUSED_EVENT)
                        && body.path("vm").asText().equals("a")) {
                    paused.complete(System.nanoTime());
                }
            }
        }));
    }

    /** Creates a machine "a" with its own copies of all files. Without a kernel, it waits for an incoming migration. */
    Guest create(Path kernel, int memoryMib, String commandLine, Path base) throws Exception {
        int number = machines++;
        Path vms = Files.createDirectories(data.resolve("vms").resolve("a"));
        Path log = vms.resolve("serial-" + number + ".log");
        DiskFiles disk = new DiskFiles(
                copied(extents, vms),
                vms.resolve("disk-" + number + ".delta").toString(),
                "disk0",
                false,
                DiskLimit.NONE);
        CreateMachine spec = CreateMachine.builder()
                .vm("a")
                .epoch(1)
                .memoryMib(memoryMib)
                .cpus(Cpus.ONE)
                .boot(kernel == null ? null : Boot.of(copied(kernel, vms), commandLine))
                .base(copied(base, data.resolve("bases")))
                .serialLog(log.toString())
                .disks(List.of(disk))
                .devices(Devices.NONE)
                .qemu(accelerator)
                .tag("")
                .build();
        return new Guest(this, await(workers.create(spec, false)), log);
    }

    /** Like {@link #create}, for a diskless QEMU machine in its own worker. Only one may exist at a time. */
    Guest createQemu(Path kernel, int memoryMib, Path base) throws Exception {
        // A separate directory, because QEMU's sockets have fixed names.
        Path vm = Files.createDirectories(data.resolve("vms").resolve("a"));
        Path log = vm.resolve("serial.log");
        Files.deleteIfExists(log);
        CreateMachine spec = CreateMachine.builder()
                .vm("a")
                .epoch(1)
                .memoryMib(memoryMib)
                .cpus(Cpus.ONE)
                .boot(kernel == null ? null : Boot.of(copied(kernel, vm), ""))
                .base(copied(base, data.resolve("bases")))
                .serialLog(log.toString())
                .disks(List.of())
                .devices(Devices.NONE)
                .qemu(Accelerator.TCG)
                .tag("")
                .build();
        return new Guest(this, await(workers.create(spec, true)), log);
    }

    /** Workers can read only files in their own host's directory. */
    private static String copied(Path file, Path directory) throws IOException {
        return file == null
                ? null
                : Files.copy(file, directory.resolve(file.getFileName()), StandardCopyOption.REPLACE_EXISTING)
                        .toString();
    }

    /** Returns when the guest was last reported paused. Waits for the event, because responses may overtake it. */
    long pausedNs() throws Exception {
        return await(paused);
    }

    /** Makes {@link #pausedNs} wait for the next pause. */
    void expectPause() {
        paused = new CompletableFuture<>();
    }

    String aeronFolder() {
        return driver.directory().toString();
    }

    /** Destroys the machines that a test left running. */
    void destroyAll() throws Exception {
        for (RemoteMachine machine : workers.machines()) {
            await(machine.destroy());
        }
    }

    @Override
    public void close() {
        workers.shutdown(true)
                .toCompletableFuture()
                .orTimeout(LIMIT_S, TimeUnit.SECONDS)
                .join();
        workers.close();
        driver.close();
    }
}
