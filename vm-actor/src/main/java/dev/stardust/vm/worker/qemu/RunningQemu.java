package dev.stardust.vm.worker.qemu;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.JsonNodeFactory;
import dev.stardust.hypervisor.console.ConsoleBackend;
import dev.stardust.hypervisor.libc.HostSystem;
import dev.stardust.hypervisor.machine.MachineException;
import dev.stardust.hypervisor.machine.MachineSpec;
import dev.stardust.hypervisor.machine.Resources;
import dev.stardust.hypervisor.platform.OutputDecoder;
import dev.stardust.vm.platform.Programs;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.function.BiConsumer;
import java.util.function.Consumer;

/**
 * A QEMU process together with its monitor, serial and migration connections. Use the accessors only after the start
 * has completed.
 */
final class RunningQemu {
    private static final long CONNECT_MS = 30_000;
    private static final long COMMAND_MS = 10_000;
    private static final long QUIT_MS = 2_000;
    private static final long OUTPUT_WAIT_MS = 1_000;

    /** RAM is passed as standard input, because QEMU may not open the worker's file descriptors. */
    private static final String INPUT = "/proc/self/fd/0";

    private static final String NOTHING = ProcessBuilder.Redirect.DISCARD.file().getPath();

    private final QemuSpec spec;
    private final QemuHost host;
    private final ConsoleBackend console;
    private final OutputDecoder output;
    private final RetryingDisks retryingDisks;
    private final Consumer<JsonNode> events;
    private final BiConsumer<Integer, String> ended;

    private WriteWatch watch;
    private QemuProcess process;
    private SerialLine serial;
    private Monitor monitor;
    private volatile StateStream state;
    private PortForwards forwards;
    private CpuFeatures features;
    private RegionAccess regions;
    private volatile boolean hasOutputPort = true;

    /** @param ended receives the exit status and the last output of the process */
    RunningQemu(
            QemuSpec spec,
            QemuHost host,
            ConsoleBackend console,
            OutputDecoder output,
            RetryingDisks patience,
            Consumer<JsonNode> events,
            BiConsumer<Integer, String> ended) {
        this.spec = spec;
        this.host = host;
        this.console = console;
        this.output = output;
        this.retryingDisks = patience;
        this.events = events;
        this.ended = ended;
    }

    /**
     * Starts QEMU. Call it only once.
     *
     * @param shared whether RAM is a memory file of this process rather than a base
     * @param resources receives the cleanup actions, even if the start fails
     */
    void start(String memoryPath, boolean shared, Map<String, String> environment, Resources resources)
            throws IOException {
        MachineSpec machine = spec.machine();
        List<String> words = new ArrayList<>();
        if (HostSystem.IS_LINUX) {
            words.add(Programs.require(Programs.SETPRIV, "util-linux").toString());
            words.addAll(List.of("--pdeathsig", "KILL"));
        }
        words.add(Programs.require(Programs.QEMU, "qemu-system-x86").toString());
        String memoryName = shared ? INPUT : memoryPath;
        words.addAll(QemuCommand.of(spec, host.accelerator(), MachineTypes.here(), memoryName, machine.boot() == null));
        if (HostSystem.IS_LINUX) {
            watch = resources.add(new WriteWatch(spec.directory()));
        }
        // A new virtio-mem device discards its region, which may already hold the memory of the guest to restore.
        Path keepRegions = spec.directory().resolve(Preload.KEEP_REGIONS);
        if (spec.memoryNodes().findAny().isPresent()) {
            Files.deleteIfExists(keepRegions);
            Files.createFile(keepRegions);
            resources.add(() -> Files.deleteIfExists(keepRegions));
        }
        retryingDisks.setStarting(true);
        try (Listener forSerial = new Listener(spec.socket(QemuCommand.SERIAL_SOCKET));
                Listener forOutput = new Listener(spec.socket(QemuCommand.OUTPUT_SOCKET));
                Listener forMonitor = new Listener(spec.socket(QemuCommand.MONITOR_SOCKET))) {
            QemuProcess begun = QemuProcess.start(
                    machine.name(),
                    words,
                    Path.of(shared ? memoryPath : NOTHING),
                    spec.persistent() == null ? null : Path.of(spec.persistent().path()),
                    spec.directory(),
                    environment,
                    host.files());
            process = begun;
            resources.add(this::stop);
            // If QEMU exits early, stop waiting for its connections.
            begun.onExit(status -> {
                forSerial.abort();
                forOutput.abort();
                forMonitor.abort();
            });
            connect(forSerial, forOutput, forMonitor);
            retryingDisks.setStarting(false);
            begun.onExit(status -> {
                if (status == 0) {
                    monitor.awaitEnd(QUIT_MS); // The exit reason is in QEMU's last event, which another thread reads.
                }
                ended.accept(status, begun.outputTail());
            });
        }
        state = resources.add(new StateStream(monitor, spec.directory()));
        state.prepare(HostSystem.IS_LINUX);
        features = CpuFeatures.of(monitor);
        Files.deleteIfExists(keepRegions);
        regions = new RegionAccess(monitor);
        if (machine.boot() != null && spec.hasOnlyUnusedRegions()) {
            regions.close();
        }
        if (HostSystem.IS_LINUX) {
            watch.take();
        }
        forwards = new PortForwards(spec, monitor);
        host.afterStart().accept(process.pid());
    }

    private void connect(Listener forSerial, Listener forOutput, Listener forMonitor) throws IOException {
        String name = spec.machine().name();
        try {
            serial = new SerialLine(
                    forSerial.accept(CONNECT_MS), console, new OutputLine(forOutput.accept(CONNECT_MS), output), name);
            monitor = new Monitor(forMonitor.accept(CONNECT_MS), name, this::onEvent);
            monitor.negotiate(CONNECT_MS);
        } catch (IOException | MachineException e) {
            process.awaitExit(OUTPUT_WAIT_MS);
            String words = process.outputTail();
            throw new IOException("QEMU did not start: " + (words.isEmpty() ? e.getMessage() : words), e);
        }
    }

    private void onEvent(JsonNode event) {
        if (event.path("event").asText().equals("SHUTDOWN")) {
            retryingDisks.disableRetries(); // QEMU cannot exit while a disk request is pending.
        }
        if (event.path("event").asText().equals("MIGRATION") && state != null) {
            state.onMigrationStatus(event.path("data").path("status").asText());
        }
        events.accept(event);
    }

    WriteWatch watch() {
        return watch;
    }

    QemuProcess process() {
        return process;
    }

    SerialLine serial() {
        return serial;
    }

    Monitor monitor() {
        return monitor;
    }

    StateStream state() {
        return state;
    }

    /** Returns a stream that QEMU has just written, with what {@link #restore} must know about the machine. */
    byte[] describe(byte[] stream) {
        return features.recordIn(regions.recordIn(hasOutputPort ? StateDescription.addOutputPort(stream) : stream));
    }

    /** Removes the port for the agent's output. Call it before the guest runs or a state is loaded. */
    void removeOutputPort() {
        var unused = monitor.execute(
                "device_del", JsonNodeFactory.instance.objectNode().put("id", QemuCommand.OUTPUT_DEVICE), COMMAND_MS);
        hasOutputPort = false;
    }

    RegionAccess regions() {
        return regions;
    }

    PortForwards forwards() {
        return forwards;
    }

    /** Loads a saved state, and resumes the guest if {@code runs} is true. */
    void restore(byte[] stream, boolean runs) {
        features.requireAllOf(stream);
        if (!StateDescription.hasOutputPort(stream)) {
            removeOutputPort(); // QEMU loads a state only into a machine with the same ports.
        }
        if (spec.hasOnlyUnusedRegions()) {
            regions.restoreFrom(stream);
        }
        try {
            if (runs) {
                state.expect();
                // Sending cont before the state makes QEMU resume the guest as soon as it is loaded.
                var unused = monitor.executeAsync("cont", JsonNodeFactory.instance.objectNode());
            }
            state.restore(stream);
        } catch (IOException | MachineException e) {
            // If QEMU cannot load a state, it prints the reason and exits.
            boolean told =
                    process.awaitExit(OUTPUT_WAIT_MS) && !process.outputTail().isEmpty();
            throw new MachineException(told ? process.outputTail() : e.getMessage(), e);
        }
    }

    private void stop() {
        retryingDisks.disableRetries();
        try {
            if (monitor != null) {
                monitor.execute("quit", JsonNodeFactory.instance.objectNode(), QUIT_MS);
            }
        } catch (MachineException e) {
            // The process is killed below.
        }
        if (!process.awaitExit(QUIT_MS)) {
            process.kill();
            process.awaitExit(COMMAND_MS);
        }
        if (monitor != null) {
            monitor.close();
        }
        if (serial != null) {
            serial.drain();
            serial.close();
        }
    }
}
