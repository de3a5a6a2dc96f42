package dev.stardust.chaos.linux;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chaos.Cli;
import dev.stardust.chaos.Markers;
import dev.stardust.chaos.Teardown;
import dev.stardust.chunk.manifest.Sha256;
import dev.stardust.ops.cli.demo.LocalCluster;
import dev.stardust.ops.cli.demo.LocalCluster.Member;
import dev.stardust.ops.setup.local.LocalNode;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.UUID;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.MethodOrderer;
import org.junit.jupiter.api.Order;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInstance;
import org.junit.jupiter.api.TestMethodOrder;
import org.junit.jupiter.api.Timeout;

/** Encrypts a cluster with data and running Linux guests. Each test continues on the cluster of the previous one. */
@Tag("linux-portable")
@Timeout(400)
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
@TestMethodOrder(MethodOrderer.OrderAnnotation.class)
class EncryptedClusterTest {
    private static final int LIMIT_MS = PortableNodes.LIMIT_MS;

    private final int ports = LocalCluster.freePortBase(2);
    private final Teardown teardown = new Teardown();
    private Path directory;
    private Markers markers;
    private LocalCluster nodes;
    private Member first;
    private Member second;
    private boolean populated;

    @BeforeAll
    void start() throws Exception {
        directory = Files.createTempDirectory("stardust-crypt-");
        markers = new Markers(directory);
        Files.writeString(
                directory.resolve("master"),
                markers.text("master key", UUID.randomUUID().toString()));
        nodes = new LocalCluster(
                directory,
                List.of(
                        "--master-key-file",
                        directory + "/master",
                        "--downtime-limit-ms",
                        "8000",
                        "--lazy-from-mib",
                        "1"));
        teardown.add(() -> LocalCluster.deleteTree(directory));
        teardown.add(nodes);
        first = nodes.add("node-1", "127.0.0.1", ports, PortableNodes::emulating);
        nodes.form(LIMIT_MS);
        SmallKernel.buildBusybox(Cli.of(nodes, first));
    }

    @AfterAll
    void stop() {
        teardown.close();
    }

    private Cli.Answer cli(String line) throws Exception {
        return Cli.of(nodes, first).run(line.split(" ", -1));
    }

    private void run(String vm, String options) throws Exception {
        cli("run -d --hypervisor " + PortableNodes.HYPERVISOR + " --name " + vm + " " + options + " busybox sleep 9999")
                .ok();
    }

    private void plant(String vm, String... paths) throws Exception {
        for (String path : paths) {
            cli("cp " + markers.file(Path.of(path).getFileName().toString()) + " " + vm + ":" + path)
                    .ok();
        }
        cli("exec " + vm + " sync").ok();
    }

    private void assertReads(String vm, String... paths) throws Exception {
        cli("exec " + vm + " sysctl -w vm.drop_caches=3").ok();
        for (String path : paths) {
            assertEquals(
                    Sha256.of(directory.resolve(Path.of(path).getFileName())) + "  " + path,
                    cli("exec " + vm + " sha256sum " + path).ok().out().strip());
        }
    }

    private void assertNoMarkers() throws IOException {
        for (Member member : nodes.members()) {
            assertEquals("", markers.findIn(member.data()));
        }
    }

    @Test
    @Order(1)
    void existingAndNewDataIsEncryptedWhileVmsRun() throws Exception {
        populated = true;
        cli("cluster set dedup off").ok(); // Keeps the markers in the writable layers.

        run("a", "-e SECRET=" + markers.text("variable", UUID.randomUUID().toString()));
        plant("a", "/sealed", "/dev/shm/memory");
        cli("snapshot create a").ok();
        cli("clone a-1 --name b").ok();
        plant("a", "/stopped");
        cli("stop a --timeout 0").ok();
        plant("b", "/running");
        run("dozing", "--memory 128MiB");
        plant("dozing", "/dev/shm/asleep");
        cli("sleep dozing").ok();
        String control = markers.findIn(first.data());
        for (String expected : List.of(
                "sealed in segments/",
                "memory in bases/",
                "stopped in vms/a/",
                "running in vms/b/",
                "asleep in records/dozing/",
                "variable in raft/",
                "variable in records/")) {
            assertTrue(control.contains(expected), expected + " is missing from:\n" + control);
        }

        cli("cluster set dedup on").ok();
        cli("cluster encrypt").refused(6, "export-key");
        cli("cluster export-key " + directory + "/recovery").ok();
        markers.text(
                "cluster key",
                Files.readString(directory.resolve("recovery")).strip().split(" ", -1)[2]);
        assertEquals(
                "encrypted", cli("cluster encrypt -o json").json().path("state").asText());
        assertNoMarkers();
        assertReads("b", "/sealed", "/running", "/dev/shm/memory");
        cli("cluster reset-key --yes").refused(4, "encrypted");

        cli("wake dozing").ok();
        cli("sleep dozing").ok();
        plant("b", "/later");
        cli("snapshot create b").ok();
        cli("clone b-1 --name c").ok();
        assertReads("c", "/sealed", "/running", "/later", "/dev/shm/memory");
        assertNoMarkers();
        assertReads("dozing", "/dev/shm/asleep");
        cli("rm --force dozing").ok();
    }

    @Test
    @Order(2)
    @Tag("soak")
    void hostJoinsAndReceivesMigrations() throws Exception {
        if (!populated) {
            existingAndNewDataIsEncryptedWhileVmsRun(); // The soak runs only the tagged tests.
        }
        second = nodes.add("node-2", "127.0.0.1", ports + 10, PortableNodes::emulating);
        nodes.start(second);
        nodes.awaitState(second, "standby", LIMIT_MS);
        Cli.of(nodes, second).run("cluster", "join", "127.0.0.1:" + ports).ok();
        cli("migrate b --to node-2").ok();
        assertReads("b", "/sealed", "/running", "/dev/shm/memory");
        assertEquals(
                "encrypted",
                cli("cluster encrypt --status -o json").json().path("state").asText());
        assertNoMarkers();
    }

    @Test
    @Order(3)
    @Tag("soak")
    void restoreBundlesHotplugAndPersistentMemoryWork() throws Exception {
        cli("exec b rm /later").ok();
        cli("snapshot restore b b-1").ok();
        assertReads("b", "/later");
        cli("pack b -o " + directory + "/b.smolmachine").ok();
        cli("rm -f b").ok();
        cli("run -d --name packed " + directory + "/b.smolmachine").ok();
        assertReads("packed", "/later", "/dev/shm/memory");
        cli("rm -f packed").ok();

        cli("device add c --volume data:/data").ok(); // Moves the VM to a new worker.
        cli("update c --disk-size 20GiB").ok();
        plant("c", "/data/volume");
        assertReads("c", "/data/volume", "/later", "/dev/shm/memory");

        run("d", "--persistent-memory 16MiB -v copied:/data:replicated");
        plant("d", "/data/replicated");
        cli("snapshot create d").ok();
        assertNoMarkers();
        cli("rm -f d").ok();
    }

    @Test
    @Order(4)
    @Tag("soak")
    void dataSurvivesTheDeathOfTheNodeAndOfTheHost() throws Exception {
        LocalCluster.killNode(first);
        nodes.start(first);
        nodes.awaitState(first, "member", LIMIT_MS);
        assertReads("c", "/data/volume", "/dev/shm/memory");
        cli("snapshot create c").ok();

        LocalCluster.killHost(first);
        LocalNode.removeSharedMemory(first.data());
        nodes.start(first);
        nodes.awaitState(first, "member", LIMIT_MS);
        cli("start a").ok();
        assertReads("a", "/sealed", "/stopped");
        assertNoMarkers();
    }
}
