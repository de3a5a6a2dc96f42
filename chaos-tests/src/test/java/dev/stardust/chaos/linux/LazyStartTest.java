package dev.stardust.chaos.linux;

import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chaos.Cli;
import dev.stardust.chaos.ForgedBundle;
import dev.stardust.chaos.HostDevices;
import dev.stardust.chaos.soak.DensityWalk;
import dev.stardust.ops.cli.demo.GuestLog;
import dev.stardust.ops.cli.demo.LocalCluster;
import dev.stardust.vm.platform.DataLayout;
import dev.stardust.vm.worker.client.LiveWorker;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.MessageDigest;
import java.util.HexFormat;
import java.util.List;
import java.util.Random;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Tests lazy loading: VMs run before their bundle has been read and before their memory is on their host. */
@Tag("linux-portable")
@Timeout(300)
@ExtendWith(PortableNodes.Pair.class)
class LazyStartTest {
    private static final String WAITING = "waiting for memory pages";
    private static final int LIMIT_MS = PortableNodes.LIMIT_MS;

    private final ExecutorService beside = Executors.newCachedThreadPool();
    private PortableNodes pair;
    private Path directory;
    private LocalCluster nodes;
    private LocalCluster.Member node;

    @BeforeEach
    void prepare(PortableNodes given) throws IOException {
        pair = given;
        directory = Files.createTempDirectory("stardust-lazy-");
        nodes = new LocalCluster(directory);
    }

    @AfterEach
    void end() {
        beside.shutdownNow();
        nodes.close();
        LocalCluster.deleteTree(directory);
    }

    private void form(int hosts) throws IOException {
        int ports = LocalCluster.freePortBase(hosts);
        for (int i = 0; i < hosts; i++) {
            nodes.add("else-" + i, "127.0.0.1", ports + 10 * i, PortableNodes::emulating);
        }
        node = nodes.members().get(0);
        nodes.form(LIMIT_MS);
    }

    private Cli.Answer there(String... words) throws Exception {
        return Cli.of(nodes, node).run(words);
    }

    private byte[] packed(String vm) throws Exception {
        String key = directory.resolve("alice").toString();
        there("bundle", "keygen", key).ok();
        pair.cli().run("pack", vm, "-o", file().toString(), "--sign", key).ok();
        pair.remove(vm);
        Files.copy(Path.of(key + ".pub"), node.data().resolve("trusted-signers"));
        return Files.readAllBytes(file());
    }

    private Path file() {
        return directory.resolve("vm.smolmachine");
    }

    private void await(String field, String text) {
        eventually(
                "the VM's field " + field + " starts with '" + text + "'",
                () -> nodes.client(node).get("/vms/lazy").path(field).asText().startsWith(text));
    }

    @Test
    void linuxRespondsBeforeItsBundleIsRead() throws Exception {
        startLazily(false);
    }

    @Test
    @Tag("soak")
    void linuxRespondsBeforeItsBundleIsReadAndKeepsAllItsMemory() throws Exception {
        startLazily(true);
    }

    private void startLazily(boolean moves) throws Exception {
        byte[] goods = new byte[24 << 20];
        new Random(18).nextBytes(goods);
        String sum = HexFormat.of().formatHex(MessageDigest.getInstance("MD5").digest(goods)) + "  -\n";
        pair.run("-d", "--memory", "160MiB", "--name", "lazy", "busybox", "sleep", "1000")
                .ok();
        pair.cli()
                .fed(
                        Files.write(directory.resolve("goods"), goods),
                        "exec",
                        "-i",
                        "lazy",
                        "sh",
                        "-c",
                        "cat >/run/goods")
                .ok();
        form(moves ? 2 : 1);
        byte[] bundle = packed("lazy");

        int heldAt = new String(bundle, StandardCharsets.ISO_8859_1)
                .indexOf(new String(goods, 20 << 20, 32, StandardCharsets.ISO_8859_1));
        assertTrue(heldAt > 0);
        try (ThrottlingServer server = new ThrottlingServer(bundle, heldAt)) {
            Future<Cli.Answer> run =
                    beside.submit(() -> there("run", server.address(), "--host", moves ? "else-1" : "else-0"));
            if (HostDevices.hasUserfaultfd()) {
                await("ready", "true");
                assertEquals(
                        "early\n", there("exec", "lazy", "echo", "early").ok().out());
                Future<Cli.Answer> reading =
                        beside.submit(() -> there("exec", "lazy", "sh", "-c", "md5sum </run/goods"));
                await("reason", WAITING);
                assertFalse(run.isDone() || reading.isDone());
                server.letGo();
                assertEquals(sum, reading.get().ok().out());
                assertTrue(run.get().err().contains("is still loading"), run.get()::toString);
            } else {
                // All memory is loaded before the start.
                await("state", "starting");
                server.letGo();
            }
            run.get().ok();
        }
        if (moves) {
            there("clone", "lazy", "--name", "copy").ok();
            there("migrate", "lazy", "--to", "else-0").ok();
        }
        for (String vm : moves ? List.of("lazy", "copy") : List.of("lazy")) {
            assertEquals(
                    sum,
                    there("exec", vm, "sh", "-c", "md5sum </run/goods").ok().out(),
                    vm);
        }
        assertOnlyATrustedVmStartsBeforeTheDamageIsFound(bundle, heldAt);
        HostDevices.assumeUserfaultfd(); // Without it, only the fallback was tested.
    }

    /** The cluster has all chunks of the bundle, so nothing but the check keeps its VM from running. */
    private void assertOnlyATrustedVmStartsBeforeTheDamageIsFound(byte[] bundle, int damagedAt) throws Exception {
        ForgedBundle forged = new ForgedBundle(bundle, damagedAt).signedWith(directory.resolve("alice"));
        try (ThrottlingServer server = new ThrottlingServer(forged.bytes(), damagedAt)) {
            server.letGo();
            there("run", "--name", "trusted", server.address()).refused(6, "is damaged", "was removed");
        }
        byte[] damaged = bundle.clone();
        damaged[damagedAt] ^= 1;
        try (ThrottlingServer server = new ThrottlingServer(damaged, damagedAt)) {
            server.letGo();
            there("run", "--name", "trusted", server.address()).refused(6, "is damaged", "was removed");
            Files.delete(node.data().resolve("trusted-signers"));
            Cli.Answer untrusted = there("run", "--name", "untrusted", server.address());
            untrusted.refused(6, "is damaged");
            assertFalse(untrusted.err().contains("was removed"), untrusted::toString);
        }
        assertFalse(there("ps", "-aq").ok().out().contains("trusted"));
    }

    @Test
    @Tag("soak")
    void linuxRespondsBeforeItsMappedLayersAreRead() throws Exception {
        pair.cli()
                .run(
                        "image",
                        "import",
                        "--name",
                        "mapped",
                        DaxImage.write(directory, 64).toString())
                .ok();
        pair.run("-d", "--name", "lazy", "mapped").ok();
        pair.shell("lazy", "cat /srv/data >/dev/null");
        form(1);
        byte[] bundle = packed("lazy");
        pair.cli().run("image", "rm", "mapped").ok();
        String text = new String(bundle, StandardCharsets.ISO_8859_1);
        String marker = new String(DaxImage.data(64), 40 << 20, 32, StandardCharsets.ISO_8859_1);
        assertTrue(text.contains(marker));
        assertEquals(text.indexOf(marker), text.lastIndexOf(marker), "the saved memory has no copy of the layer");
        try (ThrottlingServer server = new ThrottlingServer(bundle, text.indexOf(marker))) {
            Future<Cli.Answer> run = beside.submit(() -> there("run", server.address()));
            if (HostDevices.hasUserfaultfd()) {
                await("ready", "true");
                Future<Cli.Answer> reading =
                        beside.submit(() -> there("exec", "lazy", "sh", "-c", "sha256sum -c /srv/sum"));
                await("reason", "waiting for image layers");
                server.letGo();
                reading.get().ok();
            } else {
                // All layers are loaded before the start.
                server.letGo();
            }
            run.get().ok();
        }
        there("device", "add", "lazy", "--volume", "moved:/data:size=32MiB").ok();
        there("exec", "lazy", "sh", "-c", DensityWalk.VERIFY_LAYERS).ok();
        HostDevices.assumeUserfaultfd(); // Without it, only the fallback was tested.
    }

    /** The test guest checks each page before it writes it again. */
    @ParameterizedTest
    @ValueSource(strings = {"kvm", "qemu"})
    @Tag("soak")
    void waitingGuestIsRemovedIfItsBundleIsBadAndSurvivesItsNode(String hypervisor) throws Exception {
        HostDevices.assumeUserfaultfd();
        if (hypervisor.equals("kvm")) {
            HostDevices.assumeKvm();
        }
        pair.cli()
                .run(
                        "run",
                        "--name",
                        "lazy",
                        "--host",
                        "node-1",
                        "--hypervisor",
                        hypervisor,
                        "--args",
                        "fill_mib=48 ws_mib=48 rate_mibs=50 hb_ms=100")
                .ok();
        eventually(
                "the guest has printed a heartbeat",
                () -> GuestLog.read(pair.first().serialLog("lazy")).last().isPresent());
        form(1);
        byte[] bundle = packed("lazy");
        byte[] bad = bundle.clone();
        bad[bad.length / 3] ^= 1;
        try (ThrottlingServer server = new ThrottlingServer(bad, bad.length / 3)) {
            Future<Cli.Answer> run = beside.submit(() -> there("run", server.address()));
            await("reason", WAITING);
            server.letGo();
            run.get().refused(6, "damaged", "was removed");
            assertEquals("", there("ps", "-q").ok().out());
            eventually(() -> assertEquals(List.of(), LiveWorker.in(DataLayout.workers(node.data()))));
            assertEquals(
                    List.of(), List.of(node.data().resolve("bases").toFile().list()));
        }
        try (ThrottlingServer server = new ThrottlingServer(bundle, bad.length / 3)) {
            Future<Cli.Answer> run = beside.submit(() -> there("run", server.address()));
            await("reason", WAITING);
            LocalCluster.killNode(node);
            assertNotEquals(0, run.get().code());
        }
        nodes.start(node);
        await("reason", WAITING);
        there("snapshot", "create", "lazy").refused(6, "cannot fetch part of the saved memory");
        int before = GuestLog.read(node.serialLog("lazy")).heartbeats().size();
        there("snapshot", "import", file().toString(), "--name", "rest").ok();
        eventually(
                "the guest has resumed its heartbeats",
                () -> GuestLog.read(node.serialLog("lazy")).heartbeats().size() > before + 40);
        assertEquals(
                0, GuestLog.read(node.serialLog("lazy")).last().orElseThrow().errors());
        assertEquals("", nodes.client(node).get("/vms/lazy").path("reason").asText());
    }
}
