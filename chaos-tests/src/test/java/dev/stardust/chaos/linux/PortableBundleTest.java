package dev.stardust.chaos.linux;

import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import dev.stardust.chaos.Cli;
import dev.stardust.chunk.manifest.Progress;
import dev.stardust.hypervisor.libc.JvmOptions;
import dev.stardust.hypervisor.machine.MachineLayout;
import dev.stardust.ops.cli.demo.LocalCluster;
import dev.stardust.vm.snapshot.bundle.BundleContents;
import dev.stardust.vm.snapshot.bundle.BundleFile;
import dev.stardust.vm.snapshot.bundle.BundleWriter;
import dev.stardust.vm.snapshot.bundle.ChunkBatch;
import dev.stardust.vm.snapshot.bundle.PackedVm;
import dev.stardust.vm.state.Json;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.ExtendWith;

/** Moves Linux guests from one cluster to another in a bundle (a .smolmachine file). */
@Tag("linux-portable")
@Timeout(240)
@ExtendWith(PortableNodes.Pair.class)
class PortableBundleTest {
    private static final int REFUSED = 6;

    /** The file is never empty. */
    private static final String COUNT =
            "n=0; while :; do n=$((n + 1)); echo $n >/run/next; mv /run/next /run/count; sleep 1; done";

    private static PortableNodes pair;
    private static Path directory;
    private static LocalCluster elsewhere;
    private static LocalCluster.Member node;

    /** Starts a second cluster that has no images. */
    @BeforeAll
    static void nodes(PortableNodes given) throws Exception {
        pair = given;
        directory = Files.createTempDirectory("stardust-bundle-");
        elsewhere = new LocalCluster(directory);
        node = elsewhere.add("else", "127.0.0.1", LocalCluster.freePortBase(1), PortableNodes::emulating);
        elsewhere.form(PortableNodes.LIMIT_MS);
    }

    @AfterAll
    static void end() {
        if (elsewhere != null) {
            elsewhere.close();
            LocalCluster.deleteTree(directory);
        }
    }

    private static Cli.Answer here(String... words) throws Exception {
        return pair.cli().run(words);
    }

    private static Cli.Answer there(String... words) throws Exception {
        return Cli.of(elsewhere, node).run(words);
    }

    private static String shellThere(String vm, String script) throws Exception {
        eventually(
                vm + " is ready",
                () -> elsewhere.client(node).get("/vms/" + vm).path("ready").asBoolean());
        return there("exec", vm, "sh", "-c", script).ok().out();
    }

    @Test
    void runningVmResumesInAnotherClusterWithANewIdentity() throws Exception {
        String file = directory.resolve("shop.smolmachine").toString();
        String key = directory.resolve("alice").toString();
        int hostPort = PortableNodes.freePort();
        String port = hostPort + ":80";
        pair.run("-d", "--memory", "128MiB", "-p", port, "--name", "shop", "busybox", "sh", "-c", COUNT)
                .ok();
        pair.awaitReady("shop");
        pair.shell("shop", "echo goods | tee /root/state >/var/www/index.html; httpd -h /var/www");
        int counted = Integer.parseInt(pair.shell("shop", "until [ -e /run/count ]; do sleep 0.1; done; cat /run/count")
                .strip());
        here("bundle", "keygen", key).ok();

        here("pack", "shop", "-o", file, "--with-state", "--sign", key).ok();

        assertTrue(here("snapshot", "ls", "-q").ok().out().isEmpty(), "pack must leave no snapshot behind");
        String shown = here("bundle", "inspect", file).ok().out();
        assertTrue(shown.contains("memory and disks") && shown.contains("ran with    -p " + port), shown);
        assertTrue(here("bundle", "verify", file, "--signers", key + ".pub")
                .ok()
                .out()
                .contains("intact, signed by alice"));
        there(
                        "run",
                        Files.createLink(directory.resolve("shop.bin"), Path.of(file))
                                .toString())
                .refused(2, "recognizes bundles by the suffix .smolmachine");
        there("run", file, "-v", directory + ":/data").refused(2, "only if it was packed with --disk-only");
        there("run", file, "--trusted-only").refused(REFUSED, "does not trust", "trusted-signers");
        Files.copy(Path.of(key + ".pub"), node.data().resolve("trusted-signers"), StandardCopyOption.REPLACE_EXISTING);
        Cli.Answer run =
                there("run", file, "--trusted-only", "--name", "branch").ok();
        assertTrue(run.err().contains("signed by alice"), run.toString());
        assertEquals("", there("port", "branch").ok().out(), "a bundle must not publish host ports");
        int on = Integer.parseInt(shellThere("branch", "cat /run/count").strip());
        assertTrue(on >= counted, "the counter fell from " + counted + " to " + on);
        assertEquals("goods\nbranch\n", shellThere("branch", "cat /root/state; hostname"));
        String id = "cat /etc/machine-id";
        String once = shellThere("branch", id);
        assertNotEquals(pair.shell("shop", id), once);

        // The original VM belongs to another cluster, so its port is like that of any program on the host.
        Cli.Answer busy = there("run", "--apply-declared", file, "--name", "rival");
        assertTrue(busy.code() != 0 && busy.err().contains("port " + hostPort), busy::toString);
        there("rm", "--force", "rival").ok();
        pair.remove("shop");

        byte[] bytes = Files.readAllBytes(Path.of(file));
        bytes[bytes.length / 10] ^= 1;
        Files.write(Path.of(file), bytes);
        there("run", file, "--name", "damaged").refused(6, "is damaged");
        bytes[bytes.length / 10] ^= 1;
        Files.write(Path.of(file), bytes);
        List<String> suggested =
                run.err().lines().filter(line -> line.startsWith("  stardust ")).toList();
        assertEquals(2, suggested.size(), run::toString);
        for (String command : suggested) {
            there(command.substring("  stardust ".length()).split(" ")).ok();
        }
        assertNotEquals(once, shellThere("branch", id), "a new VM with the same name must get a new machine id");
        assertEquals("goods\n", Page.get(hostPort));
        there("rm", "--force", "branch").ok();
    }

    @Test
    @Tag("soak")
    @Timeout(600)
    void incompatibleMemoryFallsBackToABootWithANotice() throws Exception {
        Path file = directory.resolve("unfit.smolmachine");
        Path password = Files.writeString(directory.resolve("password"), "open sesame\n");
        pair.run("-d", "--memory", "128MiB", "--name", "unfit", "busybox", "sleep", "1000")
                .ok();
        pair.shell("unfit", "echo goods >/root/state; sync; echo lost >/run/memory");
        here(
                        "pack",
                        "unfit",
                        "-o",
                        file.toString(),
                        "--encrypt",
                        "--password-file",
                        password.toString(),
                        "--level",
                        "1")
                .ok();
        pair.remove("unfit");

        // A machine with two CPUs and its disk in another slot cannot restore the saved state.
        Path other = directory.resolve("other.smolmachine");
        char[] word = "open sesame".toCharArray();
        try (BundleFile bundle = BundleFile.open(file)) {
            BundleContents contents = bundle.contents(bundle.key(word));
            JsonNode packed = Json.read(contents.vm().json().replace("\"count\":1", "\"count\":2"), JsonNode.class);
            ((ObjectNode) packed.findValue("slots")).put("disk-0", MachineLayout.SLOTS - 1);
            PackedVm vm = PackedVm.ofJson(packed.toString(), file);
            BundleWriter.write(
                    other,
                    vm,
                    ids -> ChunkBatch.answer(ChunkBatch.asked(ids), contents),
                    new BundleWriter.Options(1, word, null),
                    Progress.NONE);
        }
        there("run", other.toString(), "--password-file", password.toString()).ok();
        assertEquals("goods\n2\n", shellThere("unfit", "cat /root/state; nproc; [ ! -e /run/memory ]"));
        String told = there("ps").ok().out();
        assertTrue(told.contains("booted from its disks, because the saved memory cannot be restored"), told);
        there("rm", "--force", "unfit").ok();
    }

    @Test
    @Tag("soak")
    void diskOnlyBundleBootsAndContainsNoSecrets() throws Exception {
        String file = directory.resolve("safe.smolmachine").toString();
        Path secret = Files.writeString(directory.resolve("secret"), "told to nobody\n");
        pair.run(
                        "-d",
                        "--memory",
                        "128MiB",
                        "--name",
                        "safe",
                        "--secret",
                        "token=" + secret,
                        "busybox",
                        "sh",
                        "-c",
                        COUNT)
                .ok();
        pair.awaitReady("safe");
        pair.shell("safe", "echo goods >/root/state; echo lost >/run/memory");
        here("pack", "safe", "-o", file).refused(REFUSED, "token", "--encrypt", "--disk-only");
        assertTrue(Files.notExists(Path.of(file)));

        here("pack", "safe", "-o", file, "--disk-only").ok();

        there("run", file).refused(2, "takes the secrets token", "--secret");
        Path other = Files.writeString(directory.resolve("other"), "of this place\n");
        Cli.Answer run = there("run", file, "--secret", "token=" + other).ok();
        assertTrue(run.err().contains("not signed, so anyone"), run.toString());
        assertEquals(
                "goods\nof this place\n",
                shellThere("safe", "cat /root/state /run/secrets/token; [ ! -e /run/memory ]"));
        there("rm", "--force", "safe").ok();
        pair.remove("safe");
    }

    @Test
    @Tag("soak")
    void vmWithAVolumeResumesFromAUrlWithoutACluster() throws Exception {
        pair.run("-d", "--memory", "128MiB", "--name", "far", "-v", "load:/data:size=64M", "busybox", "sh", "-c", COUNT)
                .ok();
        pair.shell("far", "echo goods >/data/state; sync; echo mind >/run/memory");
        here("pack", "far", "-o", directory.resolve("far.smolmachine").toString())
                .ok();
        pair.remove("far");
        here("volume", "rm", "load").ok();
        String address = "127.0.0.1:" + PortableNodes.freePort();
        Process web = new ProcessBuilder("busybox", "httpd", "-f", "-p", address, "-h", directory.toString()).start();
        Process run = new ProcessBuilder(PortableNodes.emulating(
                        Cli.command(JvmOptions.ofNative(), "run", "--alone", "http://" + address + "/far.smolmachine")))
                .redirectErrorStream(true)
                .start();
        Path token;
        try {
            List<String> said = new ArrayList<>();
            String[] way = run.inputReader()
                    .lines()
                    .peek(said::add)
                    .filter(line -> line.contains("export "))
                    .findFirst()
                    .orElseThrow(() -> new AssertionError(said))
                    .strip()
                    .split("[ =]");
            token = Path.of(way[4]);
            String read = "echo 3 >/proc/sys/vm/drop_caches; cat /data/state /run/memory";
            assertEquals(
                    "goods\nmind\n",
                    here("exec", "--node", way[2], "--token-file", way[4], "far", "sh", "-c", read)
                            .ok()
                            .out());
        } finally {
            web.destroy();
            run.destroy();
            run.waitFor();
        }
        assertTrue(Files.notExists(token.getParent()), "the ephemeral node's directory must be deleted");
    }

    @Test
    @Tag("soak")
    void aSnapshotIsExportedAndImported() throws Exception {
        Path file = directory.resolve("kept.smolmachine");
        pair.run("-d", "--net", "none", "--memory", "128MiB", "--name", "kept", "busybox", "sh", "-c", COUNT)
                .ok();
        pair.awaitReady("kept");
        here("snapshot", "create", "kept").ok();
        pair.remove("kept");
        here("snapshot", "export", "kept-1", file.toString()).ok();
        here("snapshot", "rm", "kept-1").ok();
        byte[] whole = Files.readAllBytes(file);
        byte[] damaged = whole.clone();
        damaged[whole.length / 2] ^= 1;
        Files.write(file, damaged);
        there("snapshot", "import", file.toString()).refused(REFUSED, "is damaged", "copy the file again");
        assertEquals("", there("snapshot", "ls", "-q").ok().out());
        Files.write(file, whole);

        assertEquals(
                "old\n",
                there("snapshot", "import", file.toString(), "--name", "old")
                        .ok()
                        .out());

        there("run", "--name", "again", "--from", "old").ok();
        assertTrue(Integer.parseInt(shellThere("again", "cat /run/count").strip()) > 0);
        assertArrayEquals(whole, Files.readAllBytes(file));
        there("rm", "--force", "again").ok();
        there("snapshot", "rm", "old").ok();
    }
}
