package dev.stardust.vm.qemu;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.JsonNodeFactory;
import dev.stardust.hypervisor.console.ConsoleBackend;
import dev.stardust.hypervisor.console.ConsoleServer;
import dev.stardust.hypervisor.console.ThreadedConsole;
import dev.stardust.hypervisor.libc.HostSystem;
import dev.stardust.hypervisor.machine.ConsoleThread;
import dev.stardust.hypervisor.machine.MachineException;
import dev.stardust.hypervisor.machine.MachineSpec;
import dev.stardust.hypervisor.machine.Resources;
import dev.stardust.hypervisor.memory.ForeignWrites;
import dev.stardust.hypervisor.memory.GuestMemory;
import dev.stardust.hypervisor.memory.MemoryLayout;
import dev.stardust.hypervisor.nbd.NbdExport;
import dev.stardust.hypervisor.nbd.NbdServer;
import dev.stardust.hypervisor.platform.SerialLog;
import dev.stardust.hypervisor.virtio.blk.BlockBackend;
import dev.stardust.hypervisor.virtio.blk.SpaceWatch;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.function.BiConsumer;
import java.util.function.Consumer;

/** The parts of one machine: memory, disk server, console, and the process of QEMU with its monitor. */
final class QemuParts {
    private static final long CONNECT_MS = 30_000;
    private static final long COMMAND_MS = 10_000;
    private static final long QUIT_MS = 2_000;
    private static final long LAST_WORDS_MS = 1_000;
    /** Has the kernel end QEMU with the thread that started it. */
    static final String KILLER = "setpriv";

    /** RAM is handed over as an open file: QEMU may not look into the process that made it. */
    private static final String INPUT = "/proc/self/fd/0";

    private static final String NOTHING = ProcessBuilder.Redirect.DISCARD.file().getPath();

    private final QemuSpec spec;
    private final QemuHost host;
    private final Consumer<JsonNode> events;
    private final BiConsumer<Integer, String> ended;
    private final List<BlockBackend> backends;
    private final PatientDisks patience;

    /** All but the disks themselves, which stay the caller's until the machine is built. */
    private final Resources resources;

    private final ConsoleBackend console;

    /** Null while it is open whether a clone's RAM is its base's or a copy of it. */
    private GuestMemory memory;

    /** The start of its process, null until that has begun; what follows is set when it is over. */
    private volatile CompletableFuture<Void> started;

    private BasePages basePages;
    private WriteWatch watch;
    private QemuProcess process;
    private SerialLine serial;
    private Monitor monitor;
    private volatile StateStream state;
    private PortForwards forwards;

    private QemuParts(
            QemuSpec spec,
            List<BlockBackend> disks,
            QemuHost host,
            SpaceWatch space,
            Consumer<JsonNode> events,
            BiConsumer<Integer, String> ended,
            Resources resources)
            throws IOException {
        this.spec = spec;
        this.host = host;
        this.events = events;
        this.ended = ended;
        this.resources = resources;
        backends = new ArrayList<>(disks);
        patience = new PatientDisks(space);
        List<NbdExport> exports = new ArrayList<>();
        for (int i = 0; i < disks.size(); i++) {
            boolean readOnly = spec.machine().disks().get(i).readOnly();
            exports.add(new NbdExport(QemuCommand.diskExport(i), patience.of(disks.get(i)), readOnly));
        }
        for (QemuPart drive : spec.drives()) {
            exports.add(new NbdExport(drive.name(), drive.drive(), true));
            backends.add(drive.drive());
        }
        SerialLog log = resources.add(new SerialLog(spec.machine().serialLog()));
        console = resources.add(
                HostSystem.IS_LINUX
                        ? new ConsoleServer(spec.machine().console(), log, ConsoleThread.get())
                        : new ThreadedConsole(spec.machine().console(), log));
        resources.add(() -> Files.deleteIfExists(socket(QemuCommand.AGENT_SOCKET)));
        for (QemuPart part : spec.parts()) {
            if (part.socket() != null) {
                resources.add(() -> Files.deleteIfExists(socket(part.socket())));
            }
        }
        resources.add(new NbdServer(socket(QemuCommand.DISK_SOCKET), exports));
        if (!HostSystem.IS_LINUX) {
            begin(false, () -> start(null, false, Map.of()));
        } else if (spec.machine().base() == null) {
            memory = resources.add(GuestMemory.create(memoryLayout()));
            begin(spec.machine().boot() == null, this::startShared);
        }
    }

    /**
     * Makes them. The process of a machine with a kernel is there at once; that of another starts while its RAM is filled. With a base,
     * what becomes of its RAM is seen when a state is restored or its memory is asked for.
     *
     * @param space is told of requests that wait for space
     * @param ended hears the exit status and last words of the process
     */
    static QemuParts build(
            QemuSpec spec,
            List<BlockBackend> disks,
            QemuHost host,
            SpaceWatch space,
            Consumer<JsonNode> events,
            BiConsumer<Integer, String> ended)
            throws IOException {
        Resources resources = new Resources();
        try {
            return new QemuParts(spec, disks, host, space, events, ended, resources);
        } catch (IOException | RuntimeException | Error e) {
            resources.closeAfter(e);
            throw e;
        }
    }

    private MemoryLayout memoryLayout() {
        return QemuCommand.memoryLayout(spec.machine());
    }

    private Path socket(String name) {
        return spec.folder().resolve(name);
    }

    private interface Start {
        void run() throws IOException;
    }

    private void begin(boolean meanwhile, Start start) throws IOException {
        if (!meanwhile) {
            start.run();
            started = CompletableFuture.completedFuture(null);
            return;
        }
        started = CompletableFuture.runAsync(
                () -> {
                    try {
                        start.run();
                    } catch (IOException e) {
                        throw new UncheckedIOException(e.getMessage(), e);
                    }
                },
                work -> new Thread(work, "start-" + spec.machine().name()).start());
    }

    private void awaitStart() {
        if (started == null) {
            throw new MachineException("it has no kernel, and no state was restored");
        }
        try {
            started.join();
        } catch (CompletionException e) {
            throw new MachineException(e.getCause().getMessage(), e.getCause());
        }
    }

    private void startShared() throws IOException {
        start(memory.path(), true, Preload.environment(spec.folder(), null));
    }

    private void start(String memoryPath, boolean shared, Map<String, String> environment) throws IOException {
        MachineSpec machine = spec.machine();
        List<String> words = new ArrayList<>();
        if (HostSystem.IS_LINUX) {
            words.add(Programs.require(KILLER, "util-linux").toString());
            words.addAll(List.of("--pdeathsig", "KILL"));
        }
        words.add(Programs.require(QemuCommand.PROGRAM, "qemu-system-x86").toString());
        String memoryName = shared ? INPUT : memoryPath;
        words.addAll(QemuCommand.of(spec, host.accelerator(), MachineTypes.here(), memoryName, machine.boot() == null));
        if (HostSystem.IS_LINUX) {
            watch = resources.add(new WriteWatch(spec.folder()));
        }
        try (Listener forSerial = new Listener(socket(QemuCommand.SERIAL_SOCKET));
                Listener forMonitor = new Listener(socket(QemuCommand.MONITOR_SOCKET))) {
            QemuProcess begun = QemuProcess.start(
                    machine.name(),
                    words,
                    Path.of(shared ? memoryPath : NOTHING),
                    spec.folder(),
                    environment,
                    host.files());
            process = begun;
            resources.add(this::end);
            // Also ends the wait for a connection that will not come.
            begun.onExit(status -> {
                forSerial.giveUp();
                forMonitor.giveUp();
            });
            connect(forSerial, forMonitor);
            begun.onExit(status -> {
                if (status == 0) {
                    monitor.awaitEnd(QUIT_MS); // Why it ended is its last event, which another thread reads.
                }
                ended.accept(status, begun.lastWords());
            });
        }
        state = resources.add(new StateStream(monitor, spec.folder()));
        state.prepare(HostSystem.IS_LINUX);
        if (HostSystem.IS_LINUX) {
            watch.take();
        }
        forwards = new PortForwards(spec, monitor);
        host.afterStart().accept(process.pid());
    }

    private void connect(Listener forSerial, Listener forMonitor) throws IOException {
        String name = spec.machine().name();
        try {
            serial = new SerialLine(forSerial.accept(CONNECT_MS), console, name);
            monitor = new Monitor(forMonitor.accept(CONNECT_MS), name, this::heard);
            monitor.negotiate(CONNECT_MS);
        } catch (IOException | MachineException e) {
            process.awaitExit(LAST_WORDS_MS);
            String words = process.lastWords();
            throw new IOException("QEMU did not start: " + (words.isEmpty() ? e.getMessage() : words), e);
        }
    }

    private void heard(JsonNode event) {
        if (event.path("event").asText().equals("SHUTDOWN")) {
            patience.answerAtOnce(); // QEMU ends when none of its requests is under way.
        }
        if (event.path("event").asText().equals("MIGRATION") && state != null) {
            state.heard(event.path("data").path("status").asText());
        }
        events.accept(event);
    }

    /** What a state of it fits. */
    QemuState kind() {
        return new QemuState(spec.machine().memoryMib(), spec.machine().vcpus(), host.accelerator());
    }

    QemuHost host() {
        return host;
    }

    Monitor monitor() {
        awaitStart();
        return monitor;
    }

    QemuProcess process() {
        awaitStart();
        return process;
    }

    SerialLine serial() {
        awaitStart();
        return serial;
    }

    StateStream state() {
        awaitStart();
        return state;
    }

    /** What the disks' requests do that find no space. */
    PatientDisks patience() {
        return patience;
    }

    PortForwards forwards() {
        awaitStart();
        return forwards;
    }

    /** RAM as this process sees it; that of a clone which has not begun becomes a copy of its base, to be written to. */
    synchronized GuestMemory memory() {
        if (!HostSystem.IS_LINUX) {
            throw new MachineException(HostSystem.needsLinux("to read a guest's memory"));
        }
        if (memory == null) {
            try {
                memory = resources.add(GuestMemory.copyOf(spec.machine().base(), memoryLayout()));
                begin(false, this::startShared);
            } catch (IOException e) {
                throw new MachineException(e.getMessage(), e);
            }
        }
        return memory;
    }

    /** As {@link #memory}, but a clone's stays its base's but for what is {@link #filled}. */
    synchronized GuestMemory memoryToFill() {
        try {
            startClone(true);
            return memory();
        } catch (IOException e) {
            throw new MachineException(e.getMessage(), e);
        }
    }

    void filled(long firstPage, long count) {
        if (memory.file() < 0) {
            awaitStart();
            basePages.give(firstPage, count);
        }
    }

    /** A clone that runs has them, and this process need not. */
    void forgetFilled() {
        if (basePages != null) {
            memory.revert();
        }
    }

    private void startClone(boolean meanwhile) throws IOException {
        if (memory == null && HostSystem.IS_LINUX) {
            Path base = spec.machine().base();
            memory = resources.add(GuestMemory.fromBase(base, memoryLayout()));
            begin(meanwhile, () -> {
                start(base.toString(), false, Preload.environment(spec.folder(), base));
                basePages = new BasePages(base, memory, process.pid());
            });
        }
    }

    /** Puts a state in. A clone whose memory nobody asked for shares the pages of its base with others. */
    synchronized void restore(byte[] stream, boolean runs) {
        try {
            MachineTypes.requireSame(stream, MachineTypes.here());
            startClone(false);
        } catch (IOException e) {
            throw new MachineException(e.getMessage(), e);
        }
        awaitStart();
        try {
            if (runs) {
                state.expect();
                // Before the state it says that the guest is to run as soon as it can.
                var unused = monitor.order("cont", JsonNodeFactory.instance.objectNode());
            }
            state.restore(stream);
        } catch (IOException | MachineException e) {
            // A QEMU that cannot take a state says why and ends.
            boolean told =
                    process.awaitExit(LAST_WORDS_MS) && !process.lastWords().isEmpty();
            throw new MachineException(told ? process.lastWords() : e.getMessage(), e);
        }
    }

    /** Begins a log of the guest's writes; from then on {@link GuestMemory#addTouched} knows of all before it. */
    WriteLog logWrites() {
        long bytes = memory().sizeBytes();
        awaitStart();
        Optional<ForeignWrites> writes = spec.parts().stream().anyMatch(QemuPart::isServedOutside)
                ? Optional.empty()
                : watch.begin(process.pid(), bytes, basePages == null);
        WriteLog log = writes.<WriteLog>map(exact -> new DirtyByKernel(exact, bytes, basePages))
                .orElseGet(() -> new DirtyByHash(memory, host.hasher(), this::refresh));
        try {
            log.refresh();
            return log;
        } catch (RuntimeException e) {
            log.close();
            throw e;
        }
    }

    /** What to do before this process looks at RAM: QEMU keeps a clone's own pages to itself. */
    void refresh() {
        if (basePages != null) {
            basePages.refresh();
        }
    }

    /** Ends QEMU, brings the disks to stable storage, frees everything. */
    void close() {
        if (started != null) {
            started.exceptionally(told -> null).join();
        }
        Resources disksToo = new Resources();
        for (BlockBackend backend : backends) {
            disksToo.add(backend);
            disksToo.add(backend::flush);
        }
        disksToo.add(resources);
        disksToo.close();
    }

    private void end() {
        patience.answerAtOnce();
        try {
            if (monitor != null) {
                monitor.execute("quit", JsonNodeFactory.instance.objectNode(), QUIT_MS);
            }
        } catch (MachineException e) {
            // It is killed then.
        }
        if (!process.awaitExit(QUIT_MS)) {
            process.kill();
            process.awaitExit(COMMAND_MS);
        }
        if (monitor != null) {
            monitor.close();
        }
        if (serial != null) {
            serial.close();
        }
    }
}
