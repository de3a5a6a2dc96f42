package dev.stardust.chaos.linux;

import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import dev.stardust.chaos.Cli;
import dev.stardust.ops.cli.demo.LocalCluster;
import dev.stardust.ops.cli.demo.LocalCluster.Member;
import java.io.InputStream;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.concurrent.FutureTask;
import java.util.function.BooleanSupplier;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;

/** Moves Linux guests between workers and hosts, in combination with changes of their hardware. */
@Tag("soak")
@ExtendWith(PortableNodes.Pair.class)
class PortableMoveTest {
    private static final String VM = "moved";
    private static final long PAGES_PER_MIB = 256;

    private final PortableNodes pair;

    PortableMoveTest(PortableNodes pair) {
        this.pair = pair;
    }

    @AfterEach
    void remove() throws Exception {
        pair.cli().run("rm", "--force", VM);
        pair.cli().run("volume", "rm", VM);
    }

    @Test
    void persistentMemoryAndPortsSurviveANodeThatIsKilledDuringAMove() throws Exception {
        int port = PortableNodes.freePort();
        start("--persistent-memory", "16MiB", "-p", "127.0.0.1:" + port + ":80");
        fill("/ram/a", 5);
        fill("/run/persistent/a", 1);
        change("device", "add", VM, "--volume", VM + ":/data:replicated");

        Path state = pair.first().data().resolve("records/" + VM + "/move/saved/state");
        killNodeDuring(() -> Files.exists(state), "device", "rm", VM, "/data");
        try (InputStream page = URI.create("http://127.0.0.1:" + port + "/ram/sums")
                .toURL()
                .openConnection(java.net.Proxy.NO_PROXY)
                .getInputStream()) {
            assertEquals(pair.shell(VM, "cat /ram/sums"), new String(page.readAllBytes(), StandardCharsets.UTF_8));
        }

        String sum = pair.shell(VM, "echo more >> /run/persistent/a; md5sum /run/persistent/a");
        pair.cli().runLong("restart", VM).ok();
        pair.awaitReady(VM);
        assertEquals(sum, pair.shell(VM, "md5sum /run/persistent/a"));
    }

    @Test
    void aDiskGrowsAlthoughTheNodeIsKilledBeforeItRecordsThat() throws Exception {
        start();
        fill("/a", 2);
        change("snapshot", "create", VM, "--type", "disk");
        Path delta = pair.first().vmDirectory(VM).resolve("disk-0.delta");
        killNodeDuring(() -> delta.toFile().length() > 11L << 30, "update", VM, "--disk-size", "11GiB");
        pair.shell(VM, "for i in $(seq 60); do grep -q 23068672 /sys/block/vda/size && exit; sleep 1; done; false");
        // The VM is busy until the leader has recorded the end of the interrupted change.
        eventually(() -> assertTrue(
                pair.cli().runLong("update", VM, "--disk-size", "11GiB").code() != 4));
        change("update", VM, "--disk-size", "11GiB");
        migrate(pair.second());
        String sum = pair.shell(VM, "md5sum /a");
        pair.cli().runLong("restart", VM).ok();
        pair.awaitReady(VM);
        assertEquals(sum, pair.shell(VM, "md5sum /a"));
    }

    private void killNodeDuring(BooleanSupplier point, String... command) throws Exception {
        FutureTask<Cli.Answer> running = new FutureTask<>(() -> pair.cli().runLong(command));
        new Thread(running).start();
        while (!point.getAsBoolean()) {
            if (running.isDone()) {
                throw new AssertionError("finished too early: " + running.get());
            }
            Thread.sleep(2);
        }
        LocalCluster.killNode(pair.first());
        pair.nodes().start(pair.first());
        pair.nodes().awaitState(pair.first(), "member", PortableNodes.LIMIT_MS);
        running.get();
        check();
    }

    private void start(String... options) throws Exception {
        List<String> arguments = new ArrayList<>(List.of(
                "-d", "--name", VM, "--memory", "256MiB", "--host", pair.first().name()));
        Collections.addAll(arguments, options);
        Collections.addAll(arguments, "busybox", "httpd", "-f", "-h", "/");
        pair.run(arguments.toArray(String[]::new)).ok();
        pair.awaitReady(VM);
        pair.shell(VM, "mkdir /ram && mount -t tmpfs tmpfs /ram");
    }

    private void fill(String file, int mib) throws Exception {
        pair.shell(
                VM, "dd if=/dev/urandom of=" + file + " bs=1M count=" + mib + " && md5sum " + file + " >> /ram/sums");
    }

    private void migrate(Member target) throws Exception {
        JsonNode result = new ObjectMapper().readTree(change("migrate", VM, "--to", target.name(), "-o", "json"));
        long skipped =
                result.findValue("zero").asLong() + result.findValue("base").asLong();
        assertTrue(skipped <= 512 * PAGES_PER_MIB, "the headroom is not counted: " + result);
    }

    private String change(String... arguments) throws Exception {
        String output = pair.cli().runLong(arguments).ok().out();
        check();
        return output;
    }

    private void check() throws Exception {
        pair.awaitReady(VM);
        pair.shell(VM, "sync; echo 3 > /proc/sys/vm/drop_caches; md5sum -c /ram/sums");
    }
}
