package dev.stardust.chaos;

import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.ops.cli.demo.LocalCluster;
import dev.stardust.ops.cli.demo.LocalCluster.Member;
import dev.stardust.ops.setup.config.StoredMembership;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Random;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.CleanupMode;
import org.junit.jupiter.api.io.TempDir;

/** Changes addresses and port bases while a cluster with TLS, a running VM and a volume grows from one host to three. */
@Tag("soak")
@Timeout(1800)
class AddressChangeTest {
    private final int base = Integer.getInteger("stardust.portBase", 0) == 0
            ? LocalCluster.freePortBase(4)
            : Integer.getInteger("stardust.portBase");
    private LocalCluster nodes;

    @Test
    void hostsRejoinAtNewAddressesWithTheirData(@TempDir(cleanup = CleanupMode.ON_SUCCESS) Path directory)
            throws Exception {
        try (LocalCluster cluster = new LocalCluster(directory)) {
            nodes = cluster;
            Member first = startNew(1);
            at(first).out("cluster init --secure");
            at(first).out("cluster set lease 30");
            at(first).out("cluster set rebalance off");
            at(first).out("run --name web --memory 32MiB --args rate_mibs=0");
            byte[] content = new byte[1 << 20];
            new Random(1).nextBytes(content);
            Path files = Files.createDirectory(directory.resolve("files"));
            Files.write(files.resolve("random"), content);
            at(first).out("volume import data " + files);
            at(first).out("volume export data " + directory.resolve("in"));
            String worker = at(first).of("web", "workerPid");

            Operator.stopNode(first);
            first = restart(first, "127.0.0.11", base);
            awaitRejoined(first);
            String generation =
                    at(first).get("/cluster/standing").path("generation").asText();

            // Neither of two hosts has a majority without the other.
            Member second = join(2, first);
            LocalCluster.killNode(first);
            first = restart(first, "127.0.0.11", base + 30);
            awaitRejoined(first);
            at(second).await("/vms/web", "state", "running");
            assertEquals(worker, at(second).of("web", "workerPid"));

            // The Raft log gives the third host a former address of the first.
            Member third = join(3, second);
            LocalCluster.killNode(second);
            second = replaceWithCopy(second, third, directory.resolve("original"));
            at(third).out("migrate web --to node-2");

            List.of(first, second, third).forEach(LocalCluster::killNode);
            first = restart(first, "127.0.0.21", base);
            second = restart(second, "127.0.0.22", second.portBase());
            third = restart(third, "127.0.0.23", third.portBase());
            for (Member host : List.of(first, second, third)) {
                nodes.awaitState(host, "starting", Operator.LIMIT_MS);
            }
            assertAdvisesReconnect(first);
            at(first).type("cluster reconnect 127.0.0.12:" + second.portBase()).refused(6, "no node of this cluster");
            at(first).type("cluster reconnect " + address(first)).refused(6, "that is this host");
            at(first).out("cluster reconnect " + address(second) + " " + address(third));
            for (Member host : List.of(first, second, third)) {
                awaitRejoined(host);
            }
            at(third).await("/vms/web", "state", "running");
            at(third).out("migrate web --to node-3");
            at(third).out("volume export data " + directory.resolve("out"));
            assertEquals(-1, Files.mismatch(directory.resolve("in"), directory.resolve("out")));
            assertEquals(
                    generation,
                    at(third).get("/cluster/standing").path("generation").asText());

            // The last removal needs the vote of a host that is no longer at its joining address.
            at(third).out("volume rm data");
            at(first).out("node leave");
            at(second).out("node leave");
            at(third).out("cluster set lease 40");
        }
    }

    private Member replaceWithCopy(Member host, Member peer, Path aside) throws Exception {
        Files.move(host.data(), aside);
        assertEquals(
                0,
                new ProcessBuilder("cp", "-a", aside.toString(), host.data().toString())
                        .start()
                        .waitFor());
        Member copy = restart(host, "127.0.0.12", host.portBase());
        awaitError(copy, "may be a copy");
        at(peer).type("cluster reconnect " + address(copy)).refused(6, "may be a copy");
        at(copy).out("cluster reconnect " + address(copy));
        awaitRejoined(copy);

        Member original = new Member(host.name(), host.address(), host.portBase(), aside, host.wrap());
        try {
            nodes.start(original);
            awaitError(original, "running as the same host");
        } finally {
            LocalCluster.killNode(original);
        }
        return copy;
    }

    private String awaitError(Member host, String part) throws Exception {
        nodes.awaitState(host, "starting", Operator.LIMIT_MS);
        eventually(() -> assertFalse(at(host).type("node ls").err().contains("still rejoining")));
        String error = at(host).type("node ls").err();
        assertTrue(error.contains(part), error);
        return error;
    }

    private void assertAdvisesReconnect(Member host) throws Exception {
        String error = awaitError(host, "address has changed");
        assertTrue(error.contains("cluster reconnect"), error);
        assertFalse(error.contains("cluster recover"), error);
    }

    private Member startNew(int number) throws Exception {
        Member host = nodes.add(number, base);
        nodes.start(host);
        nodes.awaitState(host, "standby", Operator.LIMIT_MS);
        return host;
    }

    private Member join(int number, Member sponsor) throws Exception {
        Member host = startNew(number);
        at(host).out("cluster join " + address(sponsor) + " --token "
                + at(sponsor).out("cluster token").strip());
        return host;
    }

    private Member restart(Member host, String address, int portBase) throws Exception {
        Member moved = new Member(host.name(), address, portBase, host.data(), host.wrap());
        nodes.start(moved);
        return moved;
    }

    private void awaitRejoined(Member host) throws Exception {
        nodes.awaitState(host, "member", Operator.LIMIT_MS);
        at(host).await("/nodes", "", address(host));
        eventually("the new address is stored", () -> StoredMembership.read(host.data())
                .filter(stored -> stored.address().equals(address(host)))
                .isPresent());
        assertTrue(Files.readString(host.data().resolve("node.log"))
                .lines()
                .anyMatch(line -> line.contains("address has changed from") && line.endsWith(address(host))));
    }

    private Operator at(Member host) {
        return new Operator(nodes, host);
    }

    private static String address(Member host) {
        return host.address() + ":" + host.portBase();
    }
}
