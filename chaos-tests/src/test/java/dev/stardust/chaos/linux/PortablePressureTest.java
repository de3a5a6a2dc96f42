package dev.stardust.chaos.linux;

import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chaos.Cli;
import dev.stardust.chaos.Operator;
import dev.stardust.ops.cli.demo.GuestLog;
import dev.stardust.ops.cli.demo.LocalCluster;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.function.UnaryOperator;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.CleanupMode;
import org.junit.jupiter.api.io.TempDir;

/** The remedies for memory pressure that need a Linux guest, a second host or a limit that the kernel enforces. */
@Tag("soak")
@Tag("linux-portable")
@Timeout(600)
class PortablePressureTest {
    private static final int NODE_MIB = 1_024;
    private static final int REFUSED = 6;

    @TempDir(cleanup = CleanupMode.ON_SUCCESS)
    Path directory;

    private LocalCluster nodes;
    private Operator operator;

    private void start(int count, int memoryMib, UnaryOperator<List<String>> wrap) throws Exception {
        nodes = new LocalCluster(directory, List.of("--memory-mib", Integer.toString(memoryMib)));
        int ports = LocalCluster.freePortBase(count);
        for (int i = 0; i < count; i++) {
            nodes.add("node-" + (i + 1), "127.0.0.1", ports + 10 * i, wrap);
        }
        nodes.form(Operator.LIMIT_MS);
        operator = new Operator(nodes, nodes.member("node-1"));
    }

    @AfterEach
    void stop() {
        if (nodes != null) {
            nodes.close();
        }
    }

    private Cli.Answer deploy(String name, String fields) throws Exception {
        return operator.with("deploy", "name: " + name + "\nvms: [{name: " + name + ", " + fields + "}]\n");
    }

    private void awaitEvent(String text) {
        eventually("the event '" + text + "'", () -> operator.out("events").contains(text));
    }

    private long number(String file, String field) throws Exception {
        return Long.parseLong(
                operator.shell("web", "grep '^" + field + "' " + file).replaceAll("\\D", ""));
    }

    @Test
    void aLinuxGuestGivesUpMemoryAndThenMovesAway() throws Exception {
        start(2, NODE_MIB, PortableNodes::emulating);
        Cli.of(nodes, operator.at()).runLong("image", "build", "busybox").ok();
        operator.out("cluster set overcommit on");
        operator.out("node drain node-2");
        operator.out("run -d --name web --memory 256MiB --tmpfs /m --hypervisor " + PortableNodes.HYPERVISOR
                + " busybox sleep 1000");
        String sum = operator.shell("web", "head -c 4194304 /dev/urandom > /m/a; md5sum /m/a");
        String features = operator.shell(
                "web", "until cat /sys/bus/virtio/drivers/virtio_balloon/virtio*/features; do sleep 1; done");
        assertTrue(features.matches("(?s)..1..1.*"), "deflate on OOM and free page reporting: " + features);

        // This guest keeps rewriting its memory, so the shortage lasts. It may not move.
        deploy("hog", "memory: 900MiB, rebalance: false, cmdline: 'ws_mib=800 rate_mibs=100 random_pct=1'")
                .ok();
        awaitEvent("dropped its page cache");
        awaitEvent("inflated its balloon");
        eventually(
                "a new VM is refused",
                () -> operator.with("plan", "name: late\nvms: [{name: late, memory: 32MiB}]\n")
                                .refused(REFUSED, "node-1 is short of memory")
                        != null);
        eventually(() -> assertTrue(number("/proc/vmstat", "balloon_inflate") > 0));

        operator.out("node ready node-2");
        eventually(() -> {
            assertEquals(sum, operator.shell("web", "md5sum /m/a"), "the VM stays busy");
            assertEquals("node-2", operator.of("web", "host"));
        });
        awaitEvent("memory pressure: migrating it to node-2");
        eventually(() ->
                assertEquals(number("/proc/vmstat", "balloon_inflate"), number("/proc/vmstat", "balloon_deflate")));
        assertEquals(sum, operator.shell("web", "md5sum /m/a"));
    }

    @Test
    void noProcessIsKilledAtTheLimitOfTheNodesCgroup() throws Exception {
        Optional<Path> own = Files.readAllLines(Path.of("/proc/self/cgroup")).stream()
                .filter(line -> line.contains(":memory:"))
                .map(line -> Path.of("/sys/fs/cgroup/memory", line.split(":", 3)[2]))
                .filter(Files::isWritable)
                .findFirst();
        assertTrue(own.isPresent(), "this test needs a writable memory cgroup of version 1");
        Path cgroup = Files.createDirectory(
                own.get().resolve("stardust-test-" + ProcessHandle.current().pid()));
        try {
            Files.writeString(cgroup.resolve("memory.limit_in_bytes"), "1280M");
            // The node believes that it has enough, so only the cgroup's limit applies.
            start(1, 8 * NODE_MIB, command -> Stream.concat(
                            Stream.of("sh", "-c", "echo $$ > \"$0\" && exec \"$@\"", cgroup + "/cgroup.procs"),
                            command.stream())
                    .toList());
            deploy("fill", "count: 8, memory: 256MiB, cmdline: 'fill_mib=200 random_pct=1 check_s=60'")
                    .ok();
            awaitEvent("memory pressure: the cgroup stardust-test-");
            for (String vm : operator.get("/vms").findValuesAsText("name")) {
                eventually(
                        vm + " is filled and no longer waits",
                        () -> GuestLog.read(operator.at().serialLog(vm)).ready()
                                && (operator.of(vm, "state").equals("running")
                                        || operator.of(vm, "reason").startsWith("idle")));
                assertEquals(
                        List.of(), GuestLog.read(operator.at().serialLog(vm)).complaints());
            }
            assertTrue(Files.readAllLines(cgroup.resolve("memory.oom_control")).contains("oom_kill 0"));
        } finally {
            stop();
            nodes = null;
            eventually("the cgroup is empty", () -> cgroup.toFile().delete());
        }
    }
}
