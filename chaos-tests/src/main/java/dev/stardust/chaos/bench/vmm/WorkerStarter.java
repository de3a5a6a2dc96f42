package dev.stardust.chaos.bench.vmm;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.chaos.External;
import dev.stardust.cluster.background.Background;
import dev.stardust.ops.setup.launch.Installation;
import dev.stardust.vm.spec.Boot;
import dev.stardust.vm.spec.Cpus;
import dev.stardust.vm.worker.client.RemoteMachine;
import dev.stardust.vm.worker.client.WorkerSettings;
import dev.stardust.vm.worker.client.Workers;
import dev.stardust.vm.worker.client.WorkersListener;
import dev.stardust.vm.worker.protocol.CreateMachine;
import dev.stardust.vm.worker.protocol.MachineInfo;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Starts guests in a confined worker process that is already running, as a node does. This JVM plays the role of the
 * node. The serial log is a FIFO, so the first line is seen without polling.
 */
final class WorkerStarter implements Starter, AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(WorkerStarter.class);
    private static final String WORKER_MAIN = "dev.stardust.ops.node.WorkerMain";
    private static final int STEP_TIMEOUT_S = 60;
    private static final int TOOL_TIMEOUT_S = 10;

    private final Path vms;
    private final Workers workers;
    private int starts;

    /**
     * Opens a worker pool without starting a worker.
     *
     * @param data an empty directory
     */
    WorkerStarter(Path data) throws IOException {
        vms = Files.createDirectories(data.resolve("vms"));
        workers = get(Workers.open(
                WorkerSettings.of(
                        data.resolve("workers"),
                        "bench",
                        "bench",
                        Installation.classPath(),
                        WORKER_MAIN,
                        Installation.archiveOptions(Installation.Jvm.WORKER)),
                new Log()));
    }

    /** Logs worker events. The benchmark does not react to them. */
    private static final class Log implements WorkersListener {
        @Override
        public void machineChanged(MachineInfo machine) {
            LOG.debug("{}", machine);
        }

        @Override
        public void machineLost(MachineInfo machine) {
            LOG.warn("{}", machine);
        }

        @Override
        public void workerEvent(String workerId, String name, JsonNode body) {
            LOG.debug("{} {} {}", workerId, name, body);
        }
    }

    @Override
    public String name() {
        return "Stardust, worker";
    }

    @Override
    public double firstLineUs(Guest guest) throws IOException {
        String name = "bench-" + ++starts;
        Path directory = Files.createDirectory(vms.resolve(name));
        Path kernel = directory.resolve("kernel");
        Files.copy(guest.kernel(), kernel, StandardCopyOption.REPLACE_EXISTING);
        Path serial = directory.resolve("serial.log");
        External.run(TOOL_TIMEOUT_S, List.of("mkfifo", serial.toString()));
        CreateMachine create = CreateMachine.builder()
                .vm(name)
                .epoch(1)
                .memoryMib(Guest.MEMORY_MIB)
                .cpus(Cpus.ONE)
                .boot(Boot.of(kernel.toString(), guest.args()))
                .serialLog(serial.toString())
                .build();
        // A FIFO opened for reading and writing neither blocks until a writer appears nor sees EOF when the writer
        // closes.
        try (RandomAccessFile fifo = new RandomAccessFile(serial.toFile(), "rw")) {
            CompletableFuture<Long> lineNs = firstLine(fifo);
            long startNs = System.nanoTime();
            RemoteMachine machine = get(workers.start(create, false));
            double us = (get(lineNs) - startNs) / 1e3;
            get(machine.destroy());
            return us;
        }
    }

    /** Completes with the time at which the first newline arrives. */
    private static CompletableFuture<Long> firstLine(RandomAccessFile fifo) {
        CompletableFuture<Long> at = new CompletableFuture<>();
        Background.shared().run("first-line", () -> {
            byte[] part = new byte[256];
            try {
                while (true) {
                    int n = fifo.read(part);
                    long now = System.nanoTime();
                    for (int i = 0; i < n; i++) {
                        if (part[i] == '\n') {
                            at.complete(now);
                            return;
                        }
                    }
                }
            } catch (IOException e) {
                at.completeExceptionally(new UncheckedIOException(e));
            }
        });
        return at;
    }

    private static <T> T get(CompletionStage<T> stage) {
        try {
            return stage.toCompletableFuture().get(STEP_TIMEOUT_S, TimeUnit.SECONDS);
        } catch (ExecutionException e) {
            throw new IllegalStateException(e.getCause().getMessage(), e.getCause());
        } catch (TimeoutException e) {
            throw new IllegalStateException("a worker did not respond within " + STEP_TIMEOUT_S + " s", e);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new IllegalStateException("interrupted", e);
        }
    }

    @Override
    public void close() {
        get(workers.shutdown(true));
        workers.close();
    }
}
