package dev.stardust.chaos;

import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.chaos.Cli.Answer;
import dev.stardust.chaos.net.Network;
import dev.stardust.ops.cli.demo.LocalCluster;
import dev.stardust.ops.cli.demo.LocalCluster.Member;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.MethodOrderer;
import org.junit.jupiter.api.Order;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestMethodOrder;
import org.junit.jupiter.api.io.CleanupMode;
import org.junit.jupiter.api.io.TempDir;

/** Runs operator commands, in order, on a cluster of five hosts in separate network namespaces. */
@TestMethodOrder(MethodOrderer.OrderAnnotation.class)
@Tag("alone")
@Tag("soak")
class FiveHostsTest {
    private static final int TIMEOUT_MS = 120_000;
    private static final int CONFLICT = 4;
    private static final int REFUSED = 6;
    private static final int PORT_BASE = 7700;

    @TempDir(cleanup = CleanupMode.ON_SUCCESS)
    static Path directory;

    private static Network network;
    private static LocalCluster nodes;

    @BeforeAll
    static void startNodes() throws IOException {
        network = Network.create("sdfive", "10.213.5.");
        nodes = new LocalCluster(directory);
        // The last two nodes have the same name.
        for (String name : List.of("h1", "h2", "h3", "h4", "h5", "h5")) {
            Network.Namespace place = network.add("n" + (nodes.members().size() + 1));
            Member member = nodes.add(name, place.address(), PORT_BASE, place::wrap);
            nodes.start(member);
        }
        nodes.members().forEach(member -> nodes.awaitState(member, "standby", TIMEOUT_MS));
    }

    @AfterAll
    static void end() {
        if (nodes != null) {
            nodes.close();
        }
        if (network != null) {
            network.close();
        }
    }

    private static Cli at(int host) {
        return Cli.of(nodes, nodes.members().get(host - 1));
    }

    @Test
    @Order(1)
    void fiveHostsJoinConcurrentlyAndADuplicateNameIsRefused() throws Exception {
        at(1).run("cluster", "init").ok();
        List<CompletableFuture<Answer>> joining = new ArrayList<>();
        for (int host = 2; host <= 6; host++) {
            Cli cli = at(host);
            joining.add(CompletableFuture.supplyAsync(() -> join(cli)));
        }
        for (int host = 2; host <= 4; host++) {
            joining.get(host - 2).get().ok();
        }
        List<Answer> twins = List.of(joining.get(3).get(), joining.get(4).get());
        assertEquals(
                List.of(0, CONFLICT), twins.stream().map(Answer::code).sorted().toList(), twins::toString);
        int loser = twins.get(0).code() == 0 ? 6 : 5;
        // The winner may have joined by then, or may still be joining.
        String why = twins.get(loser - 5).refused(CONFLICT, "--name").err();
        assertTrue(why.contains("host named h5") || why.contains("the name h5 is reserved"), why);
        Map<String, String> states = new TreeMap<>();
        for (JsonNode host : at(1).run("node", "ls", "-o", "json").json()) {
            states.put(host.path("name").asText(), host.path("state").asText());
        }
        assertEquals(Map.of("h1", "alive", "h2", "alive", "h3", "alive", "h4", "alive", "h5", "alive"), states);
        joinUnderAnotherName(nodes.members().get(loser - 1));
    }

    private static void joinUnderAnotherName(Member refused) throws IOException {
        LocalCluster.killNode(refused);
        Member renamed = new Member("h6", refused.address(), PORT_BASE, refused.data(), refused.wrap());
        nodes.start(renamed);
        nodes.awaitState(renamed, "standby", TIMEOUT_MS);
        join(Cli.of(nodes, renamed)).ok();
        assertEquals(6, nodes.client(renamed).get("/nodes").size());
    }

    private static Answer join(Cli cli) {
        return run(cli, List.of("cluster", "join", nodes.members().get(0).address() + ":" + PORT_BASE));
    }

    private static Answer run(Cli cli, List<String> words) {
        try {
            return cli.run(words.toArray(String[]::new));
        } catch (IOException e) {
            throw new java.io.UncheckedIOException(e);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new IllegalStateException(e);
        }
    }

    @Test
    @Order(2)
    void aHostIsFoundByItsNameAndByItsId() throws Exception {
        JsonNode fourth = host("h4");
        at(2).run("run", "--name", "by-name", "--memory", "32MiB", "--host", "h4")
                .ok();
        at(3).run(
                        "run",
                        "--name",
                        "by-id",
                        "--memory",
                        "32MiB",
                        "--host",
                        fourth.path("id").asText())
                .ok();
        for (JsonNode vm : at(2).run("ps", "-o", "json").json()) {
            assertEquals("h4", vm.path("host").asText(), vm::toString);
            assertEquals("running", vm.path("state").asText(), vm::toString);
        }
    }

    /** Every host has 4,096 MiB. */
    @Test
    @Order(3)
    void concurrentRequestsDoNotOvercommitAHost() throws Exception {
        List<Answer> runs = atOnce(
                List.of("run", "--name", "big-1", "--memory", "2100MiB", "--host", "h1"),
                List.of("run", "--name", "big-2", "--memory", "2100MiB", "--host", "h1"));
        assertEquals(List.of(0, REFUSED), codes(runs), runs::toString);
        String there = runs.get(0).code() == 0 ? "big-1" : "big-2";
        at(1).run("run", "--name", "big-3", "--memory", "2100MiB", "--host", "h2")
                .ok();
        at(1).run("migrate", there, "--to", "h2").refused(REFUSED, "h2", "MiB of memory free", there);

        List<Answer> moves = atOnce(List.of("migrate", there, "--to", "h3"), List.of("migrate", "big-3", "--to", "h3"));
        assertEquals(List.of(0, REFUSED), codes(moves), moves::toString);
        for (JsonNode host : at(1).run("node", "ls", "-o", "json").json()) {
            assertTrue(host.path("freeMib").asInt() >= 0, host::toString);
        }
        at(1).run("rm", "--force", there, "big-3").ok();
    }

    private static List<Integer> codes(List<Answer> answers) {
        return answers.stream().map(Answer::code).sorted().toList();
    }

    private static List<Answer> atOnce(List<String> one, List<String> other) throws Exception {
        CompletableFuture<Answer> first = CompletableFuture.supplyAsync(() -> run(at(1), one));
        CompletableFuture<Answer> second = CompletableFuture.supplyAsync(() -> run(at(2), other));
        return List.of(first.get(), second.get());
    }

    @Test
    @Order(4)
    void aDeploymentIsAcceptedAtOnceAndItsVmsStartOnAllHosts() throws Exception {
        Path file = Files.writeString(
                directory.resolve("many.yaml"), "name: many\nvms: [{name: m, count: 3, memory: 32MiB}]\n");
        Answer planned = at(2).run("deploy", "--dry-run", file.toString()).ok();
        assertEquals(
                3, planned.out().lines().filter(line -> line.contains(" new ")).count(), planned::toString);
        assertEquals("by-id\nby-name\n", at(2).run("ps", "-q").ok().out());
        at(2).run("deploy", "--detach", file.toString()).ok();
        eventually(() -> assertEquals(
                5,
                nodes.client(nodes.member("h1"))
                        .get("/vms")
                        .valueStream()
                        .filter(vm -> vm.path("state").asText().equals("running"))
                        .count()));
        at(3).run("rm", "--force", "m-1", "m-2", "m-3").ok();

        // Deploy the same file again, then one with fewer VMs, each through a different host.
        at(4).run("deploy", file.toString()).ok();
        Files.writeString(file, "name: many\nvms: [{name: m, count: 2, memory: 32MiB}]\n");
        Answer kept = at(1).run("deploy", file.toString()).ok();
        assertTrue(kept.err().contains("m-3 is no longer in the file and is left unchanged"), kept::toString);
        assertEquals(
                "running",
                nodes.client(nodes.member("h1")).get("/vms/m-3").path("state").asText());
        at(1).run("deploy", "--prune", file.toString()).ok();
        Answer stopped = at(2).run("ps", "-q", "--filter", "state=stopped").ok();
        assertEquals("m-3\n", stopped.out());
        at(3).run("rm", "--force", "m-1", "m-2", "m-3").ok();
    }

    private static JsonNode host(String name) throws IOException, InterruptedException {
        for (JsonNode host : at(1).run("node", "ls", "-o", "json").json()) {
            if (host.path("name").asText().equals(name)) {
                return host;
            }
        }
        throw new AssertionError("no host " + name);
    }

    @Test
    @Order(9)
    void aNodeThatIsStoppedShowsAsStoppedAndOneThatDiesAsDead() throws Exception {
        Member fourth = nodes.member("h4");
        LocalCluster.nodeProcesses(fourth)
                .forEach(p -> ProcessHandle.of(p.pid()).ifPresent(ProcessHandle::destroy));
        eventually("the node process of h4 has exited", () -> LocalCluster.nodeProcesses(fourth)
                .isEmpty());
        assertEquals("stopped", host("h4").path("state").asText());
        String ps = at(1).run("ps").ok().out();
        assertTrue(
                ps.matches("(?s).*by-id +unknown +h4 .*the node on host h4 was stopped; its VMs keep running.*"), ps);
        at(1).run("stop", "by-id").refused(REFUSED, "h4", "was stopped", "Start that node again");

        nodes.start(fourth);
        nodes.awaitState(fourth, "member", TIMEOUT_MS);
        assertEquals("alive", host("h4").path("state").asText());
        eventually(() -> assertEquals(
                "running", nodes.client(fourth).get("/vms/by-id").path("state").asText()));
        LocalCluster.killNode(fourth);
        eventually(() -> assertEquals("dead", host("h4").path("state").asText()));
    }
}
