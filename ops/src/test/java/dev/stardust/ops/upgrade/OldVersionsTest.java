package dev.stardust.ops.upgrade;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chunk.store.file.SealedJson;
import dev.stardust.cluster.kv.KvState;
import dev.stardust.cluster.kv.Op;
import dev.stardust.cluster.kv.Txn;
import dev.stardust.cluster.membership.HostAddress;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.vm.platform.DataLayout;
import dev.stardust.vm.spec.Boot;
import dev.stardust.vm.spec.Cpus;
import dev.stardust.vm.spec.VolumeMount;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.HostEntry;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.ReplicaEntry;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.VmEntry;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.function.Executable;
import org.junit.jupiter.api.io.TempDir;

/** {@code soak upgrade} tests the same refusals with a real 0.3. */
class OldVersionsTest {
    private static final int LEVEL_OF_03 = 17;

    @TempDir
    Path data;

    private final List<Process> workers = new ArrayList<>();

    @AfterEach
    void killWorkers() throws InterruptedException {
        for (Process worker : workers) {
            worker.destroyForcibly().waitFor();
        }
    }

    @Test
    void onlyTheRunningVmsOfAnOldWorkerStopTheUpgrade() throws Exception {
        startWorker("0.4.0", "new");
        startWorker("0.3.0");
        OldWorkers.requireNone(data);

        startWorker("0.3.0", "web");
        startWorker("0.1.0-SNAPSHOT", "db");
        assertRefused("run 'stardust stop db web'", () -> OldWorkers.requireNone(data));

        killWorkers();
        OldWorkers.requireNone(data);
    }

    @Test
    void anOutboxIsDeletedOnceItsVmHasStopped() throws Exception {
        ResolvedSpec vm = ResolvedSpec.builder()
                .name("db")
                .memoryMib(32)
                .cpus(Cpus.ONE)
                .boot(Boot.TEST_GUEST)
                .build()
                .withVolumes(List.of(new VolumeMount("data", "/data", false, 16)));
        ClusterState state = stateWith(
                Kind.VMS.put(
                        "db", VmEntry.builder().spec(vm).deployment("").host("").build()),
                Kind.REPLICAS.put("data", ReplicaEntry.of("a", "00")));
        Path volume = Files.createDirectories(DataLayout.volumes(data).resolve("data"));
        Path outbox = Files.createFile(volume.resolve("outbox.new"));
        Path delta = Files.createFile(volume.resolve("delta"));
        startWorker("0.4.0", "db");

        assertRefused("run 'stardust stop db'", () -> OldWorkers.retireOutboxes(data, state));
        assertTrue(Files.exists(outbox));

        killWorkers();
        OldWorkers.retireOutboxes(data, state);
        assertFalse(Files.exists(outbox));
        assertTrue(Files.exists(delta));
    }

    @Test
    void aNodeStartsUnlessAnOldOneResponds() {
        ClusterState state = stateWith(
                host("a", 7700, LEVEL_OF_03), host("b", 7710, LEVEL_OF_03), host("c", 7720, HostEntry.OLDEST_LEVEL));
        OldNodes.requireNoneRuns(state, "a", address -> false);
        assertRefused(
                "runs on b. Stop the VMs and the node there",
                () -> OldNodes.requireNoneRuns(state, "a", address -> true));
    }

    @Test
    void anOldNodeThatReturnsBlocksChangesAndGetsNoVm() {
        Op old = host("b", 7710, LEVEL_OF_03);
        OldNodes.requireNoneAlive(stateWith(old, host("c", 7720, HostEntry.OLDEST_LEVEL), Kind.ALIVE.put("c", "boot")));

        ClusterState returned = stateWith(old, Kind.ALIVE.put("b", "boot"));
        assertRefused("runs on b.", () -> OldNodes.requireNoneAlive(returned));
        ResolvedSpec vm = ResolvedSpec.builder()
                .name("web")
                .memoryMib(32)
                .cpus(Cpus.ONE)
                .boot(Boot.TEST_GUEST)
                .build();
        assertEquals(
                "runs Stardust 0.3 or older",
                returned.hosts().get("b").unfitFor(vm).orElseThrow());
    }

    /** Starts a process with a worker's command line, and writes the files of its directory. */
    private void startWorker(String version, String... vms) throws IOException {
        Path directory = DataLayout.workers(data).resolve("w-" + workers.size());
        Files.createDirectories(directory.resolve("vms"));
        for (String vm : vms) {
            Files.createFile(directory.resolve("vms/" + vm + "@1"));
        }
        Process worker = new ProcessBuilder(
                        "sh", "-c", "read line", "/lib/vm-actor-" + version + ".jar", directory.toString())
                .start();
        workers.add(worker);
        SealedJson.write(
                directory.resolve("worker.json"),
                "worker",
                1,
                Map.of("id", "w", "pid", worker.pid(), "startTicks", 0, "protocol", 3));
    }

    private static Op host(String name, int portBase, int level) {
        return Kind.HOSTS.put(
                name, new HostEntry(name, HostAddress.ofPortBase("127.0.0.1", portBase), 1024, 2, null, false, level));
    }

    private static ClusterState stateWith(Op... entries) {
        return ClusterState.of(KvState.EMPTY
                .apply(1, 1, new Txn("test", List.of(), List.of(entries)))
                .state());
    }

    private static void assertRefused(String reason, Executable check) {
        String message = assertThrows(ClusterException.class, check).getMessage();
        assertTrue(message.contains(reason), message);
    }
}
