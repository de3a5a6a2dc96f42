package dev.stardust.vm.worker.protocol;

import static dev.stardust.testing.Eventually.await;
import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.JsonNodeFactory;
import com.fasterxml.jackson.databind.node.TextNode;
import dev.stardust.chunk.volume.lazy.LazyFile;
import dev.stardust.vm.spec.Cpus;
import dev.stardust.vm.spec.driver.Accelerator;
import dev.stardust.vm.spec.network.LinkLocal;
import dev.stardust.vm.worker.client.RemoteMachine;
import dev.stardust.vm.worker.client.SpareKind;
import dev.stardust.vm.worker.client.WorkerSettings;
import dev.stardust.vm.worker.client.Workers;
import dev.stardust.vm.worker.client.WorkersListener;
import dev.stardust.vm.worker.server.BreakOutWorkerMain;
import dev.stardust.vm.worker.server.WorkerRuntime;
import java.io.IOException;
import java.net.StandardProtocolFamily;
import java.net.UnixDomainSocketAddress;
import java.nio.channels.ServerSocketChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.EnumMap;
import java.util.EnumSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/**
 * Tests each sandbox restriction from inside a worker. Each attempt also runs without the sandbox, to prove that it can
 * succeed.
 */
class ConfinedWorkerTest {
    private static final long LIMIT_S = 60;
    private static final int EPERM = 1;
    private static final int ENOENT = 2;
    private static final int EBADF = 9;
    private static final int EACCES = 13;
    private static final int EFAULT = 14;
    private static final int EINVAL = 22;
    private static final int ENOTTY = 25;
    private static final int ENOSYS = 38;
    private static final int EPROTOTYPE = 91;
    private static final int EAFNOSUPPORT = 97;
    private static final int ENOKEY = 126;

    /** The attempts that Landlock blocks. seccomp blocks the rest. */
    private static final Set<BreakOut> FILES = EnumSet.of(
            BreakOut.READ_THE_NODES_TOKEN,
            BreakOut.LIST_THE_DATA_DIRECTORY,
            BreakOut.WRITE_A_RECORD_OF_THE_NODE,
            BreakOut.READ_THE_DIRECTORY_OF_ANOTHER_VM,
            BreakOut.READ_THE_DIRECTORY_OF_ANOTHER_WORKER,
            BreakOut.READ_A_SYSTEM_FILE,
            BreakOut.MAKE_A_FILE_ELSEWHERE,
            BreakOut.WRITE_A_SEGMENT,
            BreakOut.REMOVE_A_SEGMENT,
            BreakOut.WRITE_A_SHARED_DISK,
            BreakOut.WRITE_A_BASE,
            BreakOut.OPEN_MEMORY,
            BreakOut.READ_AN_ENVIRONMENT);

    /** Attempts that fail even without the sandbox, because their arguments are deliberately invalid. */
    private static final Map<BreakOut, Set<Integer>> NONSENSE = Map.ofEntries(
            Map.entry(BreakOut.EXECUTE, Set.of(ENOENT)),
            Map.entry(BreakOut.NEW_PROCESS, Set.of(EINVAL)),
            Map.entry(BreakOut.NEW_PROCESS_BY_CLONE3, Set.of(EINVAL)),
            Map.entry(BreakOut.IPV6_SOCKET, Set.of(0, EAFNOSUPPORT)),
            Map.entry(BreakOut.SEND_TO_A_UNIX_SOCKET, Set.of(EPROTOTYPE)),
            Map.entry(BreakOut.RECEIVE_A_DESCRIPTOR, Set.of(EBADF)),
            Map.entry(BreakOut.READ_MEMORY, Set.of(EFAULT)),
            Map.entry(BreakOut.THREAD_IN_A_NAMESPACE, Set.of(EINVAL)),
            Map.entry(BreakOut.ENTER_A_NAMESPACE, Set.of(EBADF)),
            Map.entry(BreakOut.LOAD_A_MODULE, Set.of(EBADF, ENOSYS)),
            Map.entry(BreakOut.LOAD_BPF, Set.of(EFAULT, EINVAL, ENOSYS)),
            Map.entry(BreakOut.IO_URING, Set.of(EFAULT, EINVAL, ENOSYS)),
            Map.entry(BreakOut.PERFORMANCE_EVENTS, Set.of(EFAULT, ENOSYS)),
            Map.entry(BreakOut.KEYS, Set.of(0, ENOKEY, ENOSYS)),
            Map.entry(BreakOut.TYPE_INTO_A_TERMINAL, Set.of(ENOTTY)),
            Map.entry(BreakOut.ANOTHER_FILTER, Set.of(EFAULT)));

    @TempDir
    Path dir;

    private final BlockingQueue<MachineInfo> lost = new LinkedBlockingQueue<>();
    private Path data;
    private Process other;
    private ServerSocketChannel listener;
    private Workers workers;

    @BeforeEach
    void fillTheDataDirectory() throws Exception {
        data = dir.resolve("data");
        write("../outside");
        for (String file : List.of("token", "records/a/vm.json", "vms/other/serial.log")) {
            write(file);
        }
        for (String file : List.of("segments/1", "bases/1", "vms/a/mine")) {
            write(file);
        }
        write("../memory/1");
        Files.createSymbolicLink(data.resolve(WorkerRuntime.SHARED), dir.resolve("memory"));
        listener = ServerSocketChannel.open(StandardProtocolFamily.UNIX);
        listener.bind(UnixDomainSocketAddress.of(data.resolve("other.sock")));
        other = new ProcessBuilder("sleep", "300").start();
    }

    private void write(String file) throws IOException {
        Path path = data.resolve(file).normalize();
        Files.createDirectories(path.getParent());
        Files.writeString(path, "text");
    }

    @AfterEach
    void endAll() throws Exception {
        if (workers != null) {
            await(workers.shutdown(true));
            workers.close();
        }
        listener.close();
        other.destroyForcibly().waitFor();
    }

    @Test
    void confinedWorkerCannotEscape() throws Exception {
        HostKernel.assumeLandlock();
        RemoteMachine machine = machine(true, true);
        assertEquals(escapeErrors(), attemptAll(machine));
        assertTrue(other.isAlive());
        assertEquals("text", Files.readString(data.resolve("segments/1")));
        assertTrue(ask(machine, "loadCiphers", Map.of()).asBoolean(), "libgcrypt must work inside the sandbox");
    }

    private static Map<BreakOut, Integer> escapeErrors() {
        Map<BreakOut, Integer> expected = new EnumMap<>(BreakOut.class);
        for (BreakOut attempt : BreakOut.values()) {
            expected.put(attempt, FILES.contains(attempt) ? EACCES : EPERM);
        }
        expected.put(BreakOut.NEW_PROCESS_BY_CLONE3, ENOSYS);
        return expected;
    }

    @Test
    void withoutConfinementTheSameAttemptsWork() throws Exception {
        assumeTrue(
                "root".equals(System.getProperty("user.name")),
                "not run here: only root may perform all of these operations");
        Map<BreakOut, Integer> results = attemptAll(machine(false, true));
        results.forEach((attempt, error) ->
                assertTrue(NONSENSE.getOrDefault(attempt, Set.of(0)).contains(error), attempt + " gave " + error));
    }

    @Test
    void sharedWorkerOpensOnlyTheDirectoriesOfItsPresentVms() throws Exception {
        HostKernel.assumeLandlock();
        RemoteMachine machine = machine(true, false);
        attemptAll(machine).forEach((attempt, error) -> assertNotEquals(0, error, attempt::name));
        assertEquals(0, open(machine, "vms/a/mine"));

        write("vms/other/disk-0.delta");
        write("vms/other/window/wanted");
        // More starts than the worker has placeholders.
        for (int start = 0; start < 70; start++) {
            assertEquals(EACCES, open(machine, "vms/other/disk-0.delta"));
            RemoteMachine second = await(workers.create(spec("other").build(), false));
            assertEquals(machine.workerId(), second.workerId());
            assertEquals(0, open(machine, "vms/other/disk-0.delta"));
            assertEquals(0, open(machine, "vms/other/window/wanted"));
            await(second.destroy());
        }
        assertEquals("text", Files.readString(data.resolve("vms/other/disk-0.delta")));
        assertEquals(1, Files.getAttribute(data.resolve("vms/other/disk-0.delta"), "unix:nlink"));
    }

    @Test
    void noOtherWorkerOpensAVmsPersistentMemory() throws Exception {
        HostKernel.assumeLandlock();
        RemoteMachine shared = machine(true, false);
        RemoteMachine dedicated = await(workers.create(spec("other").build(), true));
        write("memories/db/save");
        PersistentBlock block = new PersistentBlock(
                1L << 32, 2 << 20, data.resolve("memories/db").toString());
        RemoteMachine owner = await(workers.create(spec("db").persistent(block).build(), true));
        String process = "/proc/" + owner.workerPid();
        String memory = process + "/fd/"
                + ask(owner, "createPersistentMemory", Map.of()).asInt();

        for (String path : List.of("memories/db/save", memory)) {
            assertEquals(0, open(owner, path), path);
            assertEquals(EACCES, open(shared, path), path);
            assertEquals(EACCES, open(dedicated, path), path);
        }
        assertEquals(EACCES, open(shared, process + "/mem"));
        assertEquals(EACCES, open(dedicated, process + "/mem"));
    }

    private int open(RemoteMachine machine, String path) throws Exception {
        return ask(machine, "open", Map.of("path", data.resolve(path).toString()))
                .asInt();
    }

    private CreateMachine.Builder spec(String vm) {
        return CreateMachine.builder()
                .vm(vm)
                .epoch(1)
                .memoryMib(8)
                .cpus(Cpus.ONE)
                .serialLog(data.resolve("vms").resolve(vm).resolve("serial.log").toString());
    }

    @Test
    void onlyTheWorkerOfAVmWithVsockConnectsToHostPrograms() throws Exception {
        RemoteMachine machine = machine(true, true, new Devices(List.of(), Map.of("vsock", TextNode.valueOf("/v"))));
        assertEquals(0, attempt(machine, BreakOut.CONNECT_TO_A_UNIX_SOCKET));
        assertEquals(EPERM, attempt(machine, BreakOut.SEND_TO_A_UNIX_SOCKET));
        assertEquals(EPERM, attempt(machine, BreakOut.RECEIVE_A_DESCRIPTOR));
        assertEquals(EPERM, attempt(machine, BreakOut.TCP_SOCKET));
    }

    @Test
    void agentOnlyVsockDoesNotAllowHostConnections() throws Exception {
        Devices devices = new Devices(
                List.of(), Map.of("vsock", JsonNodeFactory.instance.objectNode().put("agent", "/v")));
        assertEquals(EPERM, attempt(machine(true, true, devices), BreakOut.CONNECT_TO_A_UNIX_SOCKET));
    }

    @Test
    void spareWorkerOpensOnlyTheFilesOfItsOneVm() throws Exception {
        HostKernel.assumeLandlock();
        for (String volume : List.of("own", "shared", "foreign")) {
            write("volumes/" + volume + "/delta");
        }
        await(machine(true, true).destroy());

        RemoteMachine first = inSpare(spec("a").disks(List.of(volume("own", false), volume("shared", true))));
        assertEquals(0, open(first, "vms/a/mine"));
        assertEquals(0, open(first, "volumes/own/delta"));
        assertEquals(0, read(first, "volumes/shared/delta"));
        assertEquals(EACCES, open(first, "volumes/shared/delta"));
        assertEquals(EACCES, read(first, "volumes/foreign/delta"));
        assertEquals(escapeErrors(), attemptAll(first));
        assertEquals("text", Files.readString(data.resolve("volumes/own/delta")));
        assertEquals(1, Files.getAttribute(data.resolve("volumes/own/delta"), "unix:nlink"));
        await(first.resume());

        // A swap would take the volume from its first reader.
        String spare = awaitSpare();
        RemoteMachine reader = await(workers.create(
                spec("reader").disks(List.of(volume("shared", true))).build(), true));
        assertNotEquals(spare, reader.workerId());
        assertEquals(0, read(reader, "volumes/shared/delta"));
        assertEquals(0, read(first, "volumes/shared/delta"));
        await(reader.destroy());

        RemoteMachine second = inSpare(spec("other").disks(List.of(volume("foreign", false))));
        assertEquals(0, open(second, "volumes/foreign/delta"));
        for (String path : List.of("vms/a/mine", "volumes/own/delta", "volumes/shared/delta")) {
            assertEquals(EACCES, read(second, path), path);
        }
        for (String path : List.of("vms/other/serial.log", "volumes/foreign/delta")) {
            assertEquals(EACCES, read(first, path), path);
        }

        await(first.destroy());
        eventually(() -> assertFalse(Files.exists(data.resolve("workers").resolve(first.workerId()))));
    }

    @Test
    void spareWorkerKeepsOnlyTheSystemCallsOfItsVm() throws Exception {
        assumeTrue(LazyRam.isPossible(), "not run here: cannot open " + LazyRam.DEVICE);
        await(machine(true, true).destroy());
        RemoteMachine vsock =
                inSpare(spec("a").devices(new Devices(List.of(), Map.of("vsock", TextNode.valueOf("/v")))));
        assertEquals(0, attempt(vsock, BreakOut.CONNECT_TO_A_UNIX_SOCKET));
        assertEquals(EPERM, attempt(vsock, BreakOut.RECEIVE_A_DESCRIPTOR));
        assertEquals(EPERM, ask(vsock, "createUserfaultfd", Map.of()).asInt());
        await(vsock.destroy());

        RemoteMachine lazy = inSpare(spec("a").base("/base" + LazyFile.END));
        assertEquals(0, ask(lazy, "createUserfaultfd", Map.of()).asInt());
        assertEquals(EPERM, attempt(lazy, BreakOut.CONNECT_TO_A_UNIX_SOCKET));
        await(lazy.destroy());

        workers.dropSpares();
        eventually(() -> assertEquals(List.of(), spares()));
    }

    @Test
    void spareQemuWorkerLoadsLazilyOnlyIfItsVmDoes() throws Exception {
        assumeTrue(LazyRam.isPossible(), "not run here: cannot open " + LazyRam.DEVICE);
        openWorkers(true);
        workers.expectDedicated(new SpareKind(Accelerator.TCG, false, Set.of(), false));

        RemoteMachine plain = inSpare(spec("a").qemu(Accelerator.TCG));
        assertEquals(EPERM, ask(plain, "createUserfaultfd", Map.of()).asInt());
        await(plain.destroy());

        RemoteMachine lazy = inSpare(spec("a").qemu(Accelerator.TCG).base("/base" + LazyFile.END));
        assertEquals(0, ask(lazy, "createUserfaultfd", Map.of()).asInt());
    }

    private RemoteMachine inSpare(CreateMachine.Builder spec) throws Exception {
        String spare = awaitSpare();
        RemoteMachine machine = await(workers.create(spec.build(), true));
        assertEquals(spare, machine.workerId());
        return machine;
    }

    private String awaitSpare() {
        eventually(() -> assertEquals(1, spares().size()));
        return spares().get(0);
    }

    private DiskFiles volume(String name, boolean readOnly) {
        Path files = data.resolve("volumes").resolve(name);
        return new DiskFiles(
                files.resolve("extents").toString(), files.resolve("delta").toString(), name, readOnly, null);
    }

    private int read(RemoteMachine machine, String path) throws Exception {
        return ask(machine, "read", Map.of("path", data.resolve(path).toString()))
                .asInt();
    }

    @Test
    void everyThreadOfAWorkerIsFilteredAndNoneHasACapability() throws Exception {
        long pid = machine(true, false).workerPid();
        int threads = 0;
        try (Stream<Path> tasks = Files.list(Path.of("/proc/" + pid + "/task"))) {
            for (Path task : tasks.toList()) {
                Map<String, String> status = status(task);
                if (status.isEmpty()) {
                    continue;
                }
                assertEquals("2", status.get("Seccomp"), task::toString);
                assertEquals("1", status.get("NoNewPrivs"), task::toString);
                for (String set : List.of("CapInh", "CapPrm", "CapEff", "CapBnd", "CapAmb")) {
                    assertEquals("0000000000000000", status.get(set), () -> set + " of " + task);
                }
                threads++;
            }
        }
        assertTrue(threads > 10, threads + " threads");
    }

    @Test
    void nodeItselfIsNotRestricted() throws Exception {
        await(machine(true, true).destroy());
        Set<String> restricted = new TreeSet<>();
        try (Stream<Path> tasks = Files.list(Path.of("/proc/self/task"))) {
            for (Path task : tasks.toList()) {
                Map<String, String> status = status(task);
                if ("1".equals(status.get("NoNewPrivs"))) {
                    restricted.add(status.get("Name"));
                }
            }
        }
        // That thread only waits for the worker. The JDK may append the worker's pid to its name.
        restricted.removeIf(name -> name.startsWith("process reaper"));
        assertEquals(Set.of(), restricted);
        assertEquals("text", Files.readString(data.resolve("token")));
    }

    @Test
    void workerInheritsOnlyRequiredEnvironmentVariables() throws Exception {
        long pid = machine(true, false).workerPid();
        Set<String> names = Files.readString(Path.of("/proc/" + pid + "/environ"))
                .lines()
                .flatMap(all -> Stream.of(all.split("\0")))
                .map(entry -> entry.substring(0, entry.indexOf('=')))
                .collect(Collectors.toSet());
        names.removeAll(Set.of("PATH", "LANG", "LC_ALL", "LC_CTYPE", "TZ", "LD_LIBRARY_PATH", "JAVA_TOOL_OPTIONS"));
        assertEquals(Set.of("MALLOC_ARENA_MAX", "STARDUST_CONNTRACK_MAX", "STARDUST_LINK_LOCAL_EXCEPTIONS"), names);
    }

    @Test
    void garbageCollectionWorksWhileThreadsStartAndExit() throws Exception {
        assertEquals(40, ask(machine(true, false), "collectGarbage", Map.of()).asInt());
    }

    @Test
    void crashStopsTheWorkerAndWritesAReport() throws Exception {
        Path file = data.resolve("vms/a/crash.log");
        RemoteMachine machine = machine(true, false, "-XX:ErrorFile=" + file);
        var unanswered = machine.request("crash", Map.of(), Duration.ofSeconds(LIMIT_S));
        MachineInfo gone = lost.poll(LIMIT_S, TimeUnit.SECONDS);
        assertTrue(gone.reason().endsWith("died of signal 6"), gone.reason());
        String report = Files.readString(file);
        assertTrue(report.contains("SIGSEGV") && report.contains("END."), report);
        assertTrue(unanswered.toCompletableFuture().isCompletedExceptionally());
    }

    @Test
    void systemCallOfAnotherAbiKillsTheWorker() throws Exception {
        var unanswered = machine(true, false).request("otherAbi", Map.of(), Duration.ofSeconds(LIMIT_S));
        MachineInfo gone = lost.poll(LIMIT_S, TimeUnit.SECONDS);
        assertTrue(gone.reason().endsWith("died of signal 31"), gone.reason());
        assertTrue(unanswered.toCompletableFuture().isCompletedExceptionally());
    }

    private Map<BreakOut, Integer> attemptAll(RemoteMachine machine) throws Exception {
        Map<BreakOut, Integer> errors = new EnumMap<>(BreakOut.class);
        for (BreakOut attempt : BreakOut.values()) {
            errors.put(attempt, attempt(machine, attempt));
        }
        return errors;
    }

    private int attempt(RemoteMachine machine, BreakOut attempt) throws Exception {
        Map<String, Object> arguments = Map.of(
                "attempt",
                attempt.name(),
                "data",
                data.toString(),
                "folder",
                data.resolve("vms/a").toString(),
                "pid",
                other.pid());
        return ask(machine, "breakOut", arguments).asInt();
    }

    private static JsonNode ask(RemoteMachine machine, String op, Object arguments) throws Exception {
        return await(machine.request(op, arguments, Duration.ofSeconds(LIMIT_S)))
                .path("result");
    }

    private RemoteMachine machine(boolean confined, boolean strict, String... options) throws Exception {
        return machine(confined, strict, Devices.NONE, options);
    }

    private RemoteMachine machine(boolean confined, boolean strict, Devices devices, String... options)
            throws Exception {
        openWorkers(confined, options);
        return await(workers.create(spec("a").devices(devices).build(), strict));
    }

    private void openWorkers(boolean confined, String... options) throws Exception {
        WorkerSettings settings = new WorkerSettings(
                data.resolve("workers"),
                "node-1",
                "cluster-1",
                TestWorkerJvm.classPath(),
                BreakOutWorkerMain.class.getName(),
                TestWorkerJvm.options(options),
                50,
                Duration.ofSeconds(LIMIT_S),
                Duration.ofSeconds(LIMIT_S),
                confined,
                LinkLocal.BLOCKED);
        workers = await(Workers.open(settings, new WorkersListener() {
            @Override
            public void machineChanged(MachineInfo machine) {}

            @Override
            public void machineLost(MachineInfo machine) {
                lost.add(machine);
            }
        }));
        write("workers/other/log"); // Read it now, because the node removes the files of dead workers.
    }

    /** Returns an empty map if the thread has exited. */
    private static Map<String, String> status(Path task) {
        try {
            return Files.readAllLines(task.resolve("status")).stream()
                    .map(line -> line.split(":\\s*", 2))
                    .filter(field -> field.length == 2)
                    .collect(Collectors.toMap(field -> field[0], field -> field[1]));
        } catch (IOException e) {
            return Map.of();
        }
    }

    /** A dedicated worker has placeholders only until it gets its VM. */
    private List<String> spares() {
        String[] ids = data.resolve("placeholders").toFile().list();
        return ids == null ? List.of() : List.of(ids);
    }
}
