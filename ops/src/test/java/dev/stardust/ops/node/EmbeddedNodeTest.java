package dev.stardust.ops.node;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.fasterxml.jackson.databind.node.JsonNodeFactory;
import com.fasterxml.jackson.databind.node.ObjectNode;
import dev.stardust.cluster.registry.Change;
import dev.stardust.cluster.registry.Op;
import dev.stardust.ops.demo.GuestLog;
import dev.stardust.ops.demo.GuestLog.Heartbeat;
import dev.stardust.ops.demo.LocalCluster;
import dev.stardust.ops.resource.Clusters;
import dev.stardust.ops.resource.Images;
import dev.stardust.ops.resource.Nodes;
import dev.stardust.ops.resource.Vms;
import dev.stardust.vm.catalog.Kind;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.Random;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.MethodOrderer;
import org.junit.jupiter.api.Order;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestMethodOrder;
import org.junit.jupiter.api.io.TempDir;

/** Two whole nodes in one JVM, workers and all. */
@TestMethodOrder(MethodOrderer.OrderAnnotation.class)
class EmbeddedNodeTest {
    private static final int LIMIT_S = 240;

    @TempDir
    static Path folder;

    private static EmbeddedNode one;
    private static EmbeddedNode two;

    @BeforeAll
    static void startNodes() throws Exception {
        one = start("one");
        two = start("two");
        await(one.ask(Nodes.INIT, null));
        await(two.join(one));
    }

    @AfterAll
    static void endNodes() throws IOException {
        if (two != null) {
            two.close();
        }
        one.close();
    }

    @Test
    @Order(1)
    void aBusyGuestMovesFromOneToTheOther() throws Exception {
        Path image = folder.resolve("disk.raw");
        byte[] content = new byte[2 << 20];
        new Random(5).nextBytes(content);
        Files.write(image, content);
        await(one.ask(Images.IMPORT, new Images.Import("disk", image.toString(), null)));
        ObjectNode vm = vm("busy", "ws_mib=4 rate_mibs=8 hb_ms=100 disk_kibs=256 disk_ws_mib=1");
        vm.putArray("disks").addObject().put("image", "disk");
        await(one.ask(Vms.RUN, vm));
        beatsAfter("one", 3);
        Vms.Migration moved = await(one.ask(Vms.MIGRATE, new Vms.Migrate("two"), "vm", "busy"));
        assertTrue(moved.rounds().size() >= 2, moved::toString);
        List<Heartbeat> beats = beatsAfter("two", beats("two").size() + 4);
        for (int i = 0; i < beats.size(); i++) {
            assertEquals(i + 1, beats.get(i).n());
            assertEquals(0, beats.get(i).errors(), beats::toString);
        }
        assertTrue(beats.get(beats.size() - 1).diskChecked() > 0, beats::toString);
        Vms.Vm now = await(two.ask(Vms.GET, null, "vm", "busy")).vm();
        assertEquals("two", now.host(), now::toString);
        assertEquals(2, now.epoch(), now::toString);
        assertEquals(ProcessHandle.current().pid(), now.workerPid(), now::toString);
    }

    @Test
    @Order(2)
    void noHostMakesAnAuthorityOnceAnotherHasBegunTo() throws Exception {
        write(Kind.SETTINGS.put("secured-by", idOf(one)));

        String why = assertThrows(ExecutionException.class, () -> await(two.ask(Clusters.SECURE, null)))
                .getCause()
                .getMessage();
        assertTrue(why.contains("host one has begun that"), why);
        assertEquals(Optional.empty(), two.service().door().tls());
    }

    /** Else its VMs would be started elsewhere before any timer had ended them. These workers have no fence that would clear itself. */
    @Test
    @Order(3)
    void aNodeThatStopsClearsItsFenceWithItsLease() throws Exception {
        String host = idOf(two);
        write(Kind.FENCED.put(host, true));

        EmbeddedNode stopping = two;
        two = null;
        stopping.close();
        LocalCluster.await(
                "its lease has ended",
                1_000 * LIMIT_S,
                () -> !one.catalog().now().living().contains(host));
        assertEquals(Optional.of(false), one.catalog().now().find(Kind.FENCED, host));
    }

    private static String idOf(EmbeddedNode node) {
        return node.service().member().identity().hostId();
    }

    private static void write(Op op) throws Exception {
        await(one.catalog().change("preparing", picture -> new Change<>(List.of(), List.of(op), null)));
    }

    private static EmbeddedNode start(String name) throws IOException {
        return EmbeddedNode.start(
                "--data",
                folder.resolve(name).toString(),
                "--name",
                name,
                "--port-base",
                Integer.toString(LocalCluster.freePortBase(1)));
    }

    private static ObjectNode vm(String name, String args) {
        return JsonNodeFactory.instance
                .objectNode()
                .put("name", name)
                .put("memory", "32MiB")
                .put("host", "one")
                .put("args", args);
    }

    private static List<Heartbeat> beats(String node) {
        return GuestLog.read(folder.resolve(node).resolve("vms/busy/serial.log"))
                .heartbeats();
    }

    private static List<Heartbeat> beatsAfter(String node, int atLeast) throws InterruptedException {
        long end = System.nanoTime() + TimeUnit.SECONDS.toNanos(LIMIT_S);
        while (beats(node).size() < atLeast) {
            assertTrue(System.nanoTime() < end, "heartbeat " + atLeast + " on node " + node);
            Thread.sleep(20);
        }
        return beats(node);
    }

    private static <T> T await(CompletionStage<T> stage) throws Exception {
        return stage.toCompletableFuture().get(LIMIT_S, TimeUnit.SECONDS);
    }
}
