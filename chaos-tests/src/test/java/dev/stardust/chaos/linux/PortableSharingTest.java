package dev.stardust.chaos.linux;

import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertDoesNotThrow;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chaos.Cli;
import dev.stardust.chaos.HostDevices;
import dev.stardust.chaos.Operator;
import dev.stardust.chunk.chunk.Blake3;
import dev.stardust.ops.cli.demo.GuestLog;
import dev.stardust.ops.cli.demo.LocalCluster;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Base64;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.api.io.TempDir;

/** Tests the disk sharing requests through real nodes: from the test guest's driver, and from the guest command. */
@Tag("linux-portable")
@Timeout(400)
@ExtendWith(PortableNodes.Pair.class)
class PortableSharingTest {
    private static final String IMAGE = "sharing-data";
    private static final int MAPPINGS = 64;

    @TempDir
    static Path directory;

    private static PortableNodes pair;
    private static Operator operator;

    private final List<String> vms = new ArrayList<>();

    @BeforeAll
    static void nodes(PortableNodes given) throws Exception {
        pair = given;
        operator = new Operator(pair.nodes(), pair.first());
        importRandom(IMAGE, 8);
    }

    private static void importRandom(String name, int mib) throws Exception {
        byte[] bytes = new byte[mib << 20];
        new Random(name.hashCode()).nextBytes(bytes);
        operator.out("image import " + Files.write(directory.resolve(name + ".raw"), bytes) + " --name " + name);
    }

    @AfterEach
    void removeVms() throws Exception {
        for (String vm : vms) {
            operator.type("rm --force " + vm);
        }
    }

    @AfterAll
    static void removeImages() throws Exception {
        for (String image : pair.images()) {
            if (image.startsWith("sharing-")) {
                operator.out("image rm " + image);
            }
        }
    }

    private Cli.Answer runTestGuest(String vm, String hypervisor) throws Exception {
        vms.add(vm);
        return Cli.of(operator.nodes(), operator.at())
                .run(
                        "run",
                        "--name",
                        vm,
                        "--hypervisor",
                        hypervisor,
                        "--host",
                        "node-1",
                        "--memory",
                        "32MiB",
                        "--disk",
                        IMAGE,
                        "--args",
                        "disk_read=0 disk_kibs=200 disk_ws_mib=1 hb_ms=100 disk_map=" + MAPPINGS);
    }

    private static String logText(String vm) {
        return assertDoesNotThrow(() -> operator.out("logs " + vm));
    }

    private static GuestLog log(String vm) {
        return GuestLog.parse(logText(vm));
    }

    /** Before each heartbeat, the guest writes to its mappings and then verifies them. */
    private static void awaitVerified(String vm) {
        int before = log(vm).heartbeats().size();
        eventually(vm + " sends heartbeats", () -> {
            GuestLog now = log(vm);
            assertEquals(List.of(), now.complaints());
            return now.heartbeats().size() > before + 1;
        });
    }

    /** Asserts that the VMs' workers map each chunk file read-only and shared, once for each VM. */
    private static void assertShared(String... names) throws IOException {
        Map<String, Integer> byInode = new HashMap<>();
        for (String worker : Stream.of(names)
                .map(vm -> operator.of(vm, "workerPid"))
                .distinct()
                .toList()) {
            for (String line : Files.readAllLines(Path.of("/proc", worker, "maps"))) {
                if (line.contains("/mapped/")) {
                    assertEquals("r--s", line.split(" ")[1]);
                    byInode.merge(line.split(" ")[4], 1, Integer::sum);
                }
            }
        }
        assertEquals(Collections.nCopies(MAPPINGS, names.length), List.copyOf(byInode.values()));
    }

    private void startMapper() throws Exception {
        runTestGuest("mapper", "kvm").ok();
        awaitVerified("mapper");
        assertTrue(logText("mapper").contains("disk mapped=" + MAPPINGS + " "));
    }

    @Test
    void driverSeesAPlainDiskOnQemu() throws Exception {
        runTestGuest("plain", "qemu").ok();
        eventually("the guest finds no extension", () -> logText("plain").contains("sharing extension is needed"));
    }

    @Test
    void driverMapsSharedPagesOnOurVmm() throws Exception {
        HostDevices.assumeKvm();
        startMapper();
        operator.out("snapshot create mapper --name mapped");
        vms.add("mapper-2");
        operator.out("run --from mapped --name mapper-2 --host node-1");
        awaitVerified("mapper-2");
        assertShared("mapper", "mapper-2");

        for (String vm : vms) {
            operator.out("migrate " + vm + " --to node-2");
            awaitVerified(vm);
        }
        assertShared("mapper", "mapper-2");
        removeVms();
        operator.out("snapshot rm mapped");
    }

    /** With three hosts and two replicas, each host must fetch some of the mapped chunks. */
    @Test
    @Tag("soak")
    void mappingsSurviveMissingChunksANodeRestartAndSleep(@TempDir Path data) throws Exception {
        HostDevices.assumeKvm();
        Operator ofPair = operator;
        try (LocalCluster nodes = new LocalCluster(data)) {
            int ports = LocalCluster.freePortBase(3);
            for (int i = 1; i <= 3; i++) {
                nodes.add(i, ports);
            }
            nodes.form(PortableNodes.LIMIT_MS);
            operator = new Operator(nodes, nodes.members().get(0));
            importRandom(IMAGE, 8);
            startMapper();
            operator.out("migrate mapper --to node-3");
            awaitVerified("mapper");
            operator.out("snapshot create mapper --name mapped");

            LocalCluster.Member third = nodes.members().get(2);
            LocalCluster.killNode(third);
            nodes.start(third);
            nodes.awaitState(third, "member", PortableNodes.LIMIT_MS);
            operator.await("/vms/mapper", "state", "running");
            operator.out("run --from mapped --name mapper-2 --host node-3");
            operator.out("sleep mapper-2");
            operator.out("wake mapper-2");
            awaitVerified("mapper-2");
            assertShared("mapper", "mapper-2");
        } finally {
            operator = ofPair;
        }
    }

    private void runLinux(String vm, String rest) throws Exception {
        vms.add(vm);
        pair.run(("-d --memory 128MiB --host node-1 --name " + vm + " " + rest + " sleep 100000").split(" "))
                .ok();
        pair.awaitReady(vm);
    }

    private static Cli.Answer command(String vm, String arguments) throws Exception {
        return operator.type("exec " + vm + " stardust-memory " + arguments);
    }

    private static void assertFails(Cli.Answer answer, int code, String cause) {
        assertTrue(answer.code() == code && answer.err().contains(cause), answer::toString);
    }

    private static List<String[]> rows(String vm, String arguments) throws Exception {
        return command(vm, arguments)
                .ok()
                .out()
                .lines()
                .skip(1)
                .map(row -> row.strip().split(" +"))
                .toList();
    }

    private static List<String> states(String vm, String range) throws Exception {
        return rows(vm, "query " + range).stream().map(row -> row[2]).distinct().toList();
    }

    /** Compares the hash of the file's second chunk, the first that is surely whole, with the file's bytes. */
    private static void assertLocated(String vm, String file) throws Exception {
        String[] chunk = rows(vm, "query " + file).get(1);
        byte[] bytes = Base64.getMimeDecoder().decode(pair.shell(vm, "head -c 131072 " + file + " | base64"));
        assertEquals(
                Blake3.hash(bytes, Integer.parseInt(chunk[0]), Integer.parseInt(chunk[1]))
                        .hex(),
                chunk[3]);
    }

    @Test
    void guestCommandQueriesFilesAndRefusesWhatIsNotShared() throws Exception {
        runLinux("asker", "busybox");
        assertLocated("asker", "/bin/busybox");
        pair.shell(
                "asker", "head -c 200000 /bin/busybox >/copy && /run/stardust/stardust-memory prefetch /bin/busybox");
        assertEquals(List.of("private"), states("asker", "/copy"));
        assertFails(command("asker", "map /copy"), 1, "has written to it");
        assertFails(command("asker", "query /none"), 3, "No such file");
        assertFails(command("asker", "query /proc/version"), 1, "not stored");
        assertFails(command("asker", "query /copy 1G"), 1, "beyond its end");
        assertFails(command("asker", "query /copy far"), 2, "invalid offset");
        assertFails(command("--user 1000 asker", "query /copy"), 1, "only root");
    }

    @Test
    @Tag("soak")
    void filesThatStartAlikeAreFoundInTheirOwnLayers() throws Exception {
        String image = "busybox";
        for (String file : List.of("a", "b")) {
            runLinux("layer-" + file, image);
            pair.shell("layer-" + file, "{ head -c 8192 /bin/busybox; head -c 200000 /dev/urandom; } >/" + file);
            image = "sharing-" + file;
            operator.out("commit layer-" + file + " " + image);
        }
        runLinux("layered", image);
        assertLocated("layered", "/a");
        assertLocated("layered", "/b");
        assertEquals(
                List.of("0", "208192", "/dev/pmem0"),
                List.of(rows("layered", "map /a").get(0)).subList(0, 3));
        pair.shell("layered", "echo >>/a");
        assertEquals(List.of("private"), states("layered", "/a"));
    }

    @Test
    @Tag("soak")
    void prefetchLoadsChunksAndAnswersIgnoreOtherVms() throws Exception {
        importRandom("sharing-cold", 16);
        runLinux("first", "--disk sharing-cold busybox");
        long cached = operator.get("/vms/first/storage").path("l1Bytes").asLong();
        command("first", "prefetch /dev/vdb").ok();
        eventually(
                "the disk is in memory",
                () -> operator.get("/vms/first/storage").path("l1Bytes").asLong() >= cached + (15 << 20));
        assertFails(command("first", "map /dev/vdb"), 1, "only the layers");

        String write = "seq 100000 | dd of=/dev/vdb bs=1M conv=fsync seek=";
        pair.shell("first", write + 1);
        String before = command("first", "query /dev/vdb").ok().out();
        assertEquals(List.of("shared", "private"), states("first", "/dev/vdb"));
        runLinux("second", "--disk sharing-cold busybox");
        pair.shell("second", write + "1 && " + write + 5);
        operator.out("snapshot create second --name stored");
        assertEquals(before, command("first", "query /dev/vdb").ok().out());

        operator.out("migrate first --to node-2");
        assertEquals(before, command("first", "query /dev/vdb").ok().out());
        operator.out("snapshot rm stored");
    }
}
