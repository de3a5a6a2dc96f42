package dev.stardust.chaos.linux;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chaos.Cli;
import dev.stardust.chaos.Operator;
import dev.stardust.ops.cli.demo.LocalCluster;
import dev.stardust.ops.cli.demo.LocalCluster.Member;
import java.nio.file.Path;
import java.util.Comparator;
import java.util.List;
import java.util.Random;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.CleanupMode;
import org.junit.jupiter.api.io.TempDir;

/** Persistent memory on three hosts whose processes are killed. */
@Tag("soak")
@Tag("linux-portable")
@Timeout(1200)
class MemoryFaultTest {
    /** Writes each number to nine files in order. At any point in time, they descend by at most 1 in all. */
    private static final String WRITER =
            "n=$(cat f9); while :; do n=$((n+1)); for f in 1 2 3 4 5 6 7 8 9; do echo $n 1<>f$f; done; done";

    @TempDir(cleanup = CleanupMode.ON_SUCCESS)
    static Path directory;

    private static LocalCluster nodes;
    private static Operator operator;

    @BeforeAll
    static void start() throws Exception {
        nodes = new LocalCluster(directory);
        int ports = LocalCluster.freePortBase(3);
        for (int n = 0; n < 3; n++) {
            nodes.add(n + 1, ports);
        }
        nodes.form(Operator.LIMIT_MS);
        operator = new Operator(nodes, nodes.member("node-1"));
        Cli.of(nodes, operator.at()).runLong("image", "build", "busybox").ok();
    }

    @AfterAll
    static void stop() {
        if (nodes != null) {
            nodes.close();
        }
    }

    private static void revive(Member... members) throws Exception {
        for (Member member : members) {
            nodes.start(member);
        }
        for (Member member : members) {
            nodes.awaitState(member, "member", Operator.LIMIT_MS);
        }
    }

    @Test
    void aKillAtAnyMomentLeavesOnePointInTime() throws Exception {
        MemoryVm vm = MemoryVm.run(operator, "killed", "--host node-2 --persistent-memory 32MiB,saveEvery=1s");
        vm.shell("for f in 1 2 3 4 5 6 7 8 9; do echo 1000000 >f$f; done");
        Member host = vm.host();
        Random random = new Random(1);
        for (int round = 0; round < 4; round++) {
            for (String loop :
                    List.of(WRITER, "while :; do head -c 2000000 /dev/urandom 1<>noise; stardust-memory save; done")) {
                Cli.of(nodes, operator.at())
                        .run("exec", "-d", "killed", "sh", "-c", "cd /run/persistent; " + loop)
                        .ok();
            }
            long saved = Long.parseLong(vm.shell("cat f9"));
            vm.cli("memory save");
            ProcessHandle worker = vm.worker();
            Thread.sleep(random.nextInt(3000));
            switch (round) {
                case 0 -> worker.destroyForcibly();
                case 1 -> worker.children().findAny().orElse(worker).destroyForcibly();
                case 2 -> {
                    LocalCluster.killHost(host);
                    revive(host);
                }
                default -> {
                    LocalCluster.killNode(host);
                    revive(host);
                    vm.awaitState("running");
                    saved = Long.parseLong(vm.shell("cat f9"));
                    vm.cli("memory save");
                    worker.destroyForcibly();
                }
            }
            vm.awaitState("failed");
            vm.cli("start");
            assertEquals("unclean", vm.state());
            List<Long> numbers = vm.shell("cat f?").lines().map(Long::valueOf).toList();
            assertEquals(numbers.stream().sorted(Comparator.reverseOrder()).toList(), numbers);
            assertTrue(numbers.get(0) - numbers.get(8) <= 1 && numbers.get(8) >= saved, numbers + " after " + saved);
        }
        vm.cli("rm --force");
    }

    @Test
    void onlyReplicatedRegionsSurviveAFailover() throws Exception {
        operator.out("node label node-3 doomed=yes");
        String common =
                "- {image: busybox, memory: 128MiB, restart: always, command: [sleep, '100000'], placement: {prefer: {doomed: 'yes'}}, ";
        operator.with(
                        "deploy",
                        "name: pair\nvms:\n" + common
                                + "name: safe, persistentMemory: '8MiB,durability=replicated,saveEvery=1h'}\n" + common
                                + "name: local, restartFrom: image, persistentMemory: 8MiB}")
                .ok();
        MemoryVm safe = new MemoryVm(operator, "safe");
        MemoryVm local = new MemoryVm(operator, "local");
        for (MemoryVm vm : List.of(local, safe)) {
            operator.awaitFailoverReady(vm.name());
            vm.shell("yes | head -c 999999 >big; stardust-memory save");
            operator.out("prune");
            vm.shell("echo saved >file; stardust-memory save");
        }
        safe.shell("echo later >file");
        LocalCluster.killHost(nodes.member("node-3"));
        for (String vm : List.of("safe", "local")) {
            operator.await("/vms/" + vm, "epoch", "2");
            operator.await("/vms/" + vm, "ready", "true");
        }
        assertEquals("unclean saved", safe.state() + " " + safe.shell("cat file"));
        assertEquals("lost ", local.state() + " " + local.sums());

        revive(nodes.member("node-3"));
        operator.await("/snapshots", "", "local-1");
        operator.out("snapshot restore local local-1");
        assertEquals("saved", local.shell("cat file"));
        operator.out("rm --force safe local");
    }

    @Test
    void aRebootWaitsForTheMajority() throws Exception {
        MemoryVm vm = MemoryVm.run(operator, "patient", "--host node-1 --persistent-memory 8MiB");
        vm.shell("echo kept >file");
        Member[] others = {nodes.member("node-2"), nodes.member("node-3")};
        Stream.of(others).forEach(LocalCluster::killNode);
        vm.trigger("reboot");
        operator.await("/vms/patient", "reason", "waiting for a majority");
        revive(others);
        operator.await("/vms/patient", "ready", "true");
        assertEquals("clean kept", vm.state() + " " + vm.shell("cat file"));
        vm.cli("rm --force");
    }
}
