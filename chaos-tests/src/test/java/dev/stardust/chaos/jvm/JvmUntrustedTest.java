package dev.stardust.chaos.jvm;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import dev.stardust.chaos.ForgedBundle;
import dev.stardust.chaos.Operator;
import dev.stardust.hypervisor.sandbox.Landlock;
import dev.stardust.ops.cli.demo.LocalCluster;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.function.UnaryOperator;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInstance;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** Uses published images and bundles with and without a trusted signer. Only the host "safe" confines its workers. */
@Timeout(300)
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
class JvmUntrustedTest {
    private static final String REASON = "bundle without a trusted signer";

    private JvmCluster cluster;
    private Operator user;
    private Path files;
    private Path served;
    private String server;
    private String sign;

    @BeforeAll
    void start(@TempDir Path directory) throws Exception {
        files = directory;
        served = Files.createDirectory(directory.resolve("served"));
        int ports = LocalCluster.freePortBase(3);
        server = "127.0.0.1:" + (ports + 20);
        cluster = new JvmCluster(Files.createDirectory(directory.resolve("cluster")));
        cluster.add(
                "safe",
                "127.0.0.1",
                ports,
                with("STARDUST_SERVE_IMAGES=" + served, "STARDUST_SERVE_IMAGES_ADDRESS=" + server));
        cluster.add("open", "127.0.0.1", ports + 10, with("STARDUST_CONFINE=off"));
        cluster.form(Operator.LIMIT_MS);
        cluster.importLinux();
        user = cluster.operator();
        user.out("cluster set rebalance off");
        user.out("bundle keygen " + files.resolve("alice"));
        Files.copy(files.resolve("alice.pub"), user.at().data().resolve("trusted-signers"));
        sign = " --sign " + files.resolve("alice");
    }

    private static UnaryOperator<List<String>> with(String... variables) {
        return command -> Stream.of(List.of("env"), List.of(variables), command)
                .flatMap(List::stream)
                .toList();
    }

    @AfterAll
    void stop() {
        if (cluster != null) {
            cluster.close();
        }
    }

    /** Returns the packs of a published image: the metadata first, then the kernel, and the disk last. */
    private List<Path> packs(Path repository, String name) throws Exception {
        ObjectMapper json = new ObjectMapper();
        String hash = json.readTree(
                        repository.resolve("names/" + name + ".json").toFile())
                .path("manifest")
                .asText();
        JsonNode manifest =
                json.readTree(repository.resolve("manifests/" + hash + ".json").toFile());
        return manifest.path("packs")
                .valueStream()
                .map(pack -> repository.resolve("blobs/" + pack.path("hash").asText()))
                .toList();
    }

    @Test
    void anUnsignedImageGetsOnlyChunksThatItsRepositoryHasSupplied() throws Exception {
        String kernel = user.get("/kernels").path(0).path("name").asText();
        Path disk = cluster.directory().resolve("app.ext4");
        user.out("image import --boot --init agent --kernel " + kernel + " --name private " + disk);
        user.out("image push --name plain private " + served);
        user.out("image push --name signed" + sign + " private " + served);
        List<Path> packs = packs(served, "plain");
        String url = "http://" + server;

        for (Path pack : List.of(packs.get(1), packs.get(packs.size() - 1))) {
            Path aside = Files.move(pack, files.resolve("aside"));
            // The other address is another repository, for which the node remembers no progress.
            String other = pack.equals(packs.get(1)) ? url : "http://" + server.replace("127.0.0.1", "localhost");
            user.type("image pull " + other + "/plain").refused(6, pack.getFileName() + " is missing");
            user.out("image pull --name vouched " + served + "/signed");
            user.out("image rm vouched");
            Files.move(aside, pack);
        }
        user.out("image pull " + url + "/plain");

        for (Path pack : packs.subList(1, packs.size())) {
            Files.delete(pack);
        }
        user.out("image pull --name again " + url + "/plain");
        user.type("image pull --name elsewhere " + served + "/plain").refused(6, "is missing");
    }

    /** Returns whether a new VM has resumed the memory of the packed one, which has not flushed its file. */
    private boolean resumes(String name, String host, String source) throws Exception {
        user.out("run -d --name " + name + " --host " + host + " " + source);
        user.await("/vms/" + name, "ready", "true");
        boolean resumed = user.type("exec " + name + " cat /cached").code() == 0;
        assertEquals(!resumed, user.of(name, "reason").contains(REASON), user.of(name, "reason"));
        assertEquals("flushed\n", user.shell(name, "cat /flushed"));
        return resumed;
    }

    @Test
    void theStateOfAnUnsignedBundleReachesOnlyAConfinedWorker() throws Exception {
        assumeTrue(Landlock.abi() > 0, "not run here: no host can confine its workers");
        user.out(OnThreeHosts.RUN + "packed " + JvmCluster.LINUX);
        user.await("/vms/packed", "ready", "true");
        user.shell("packed", "echo flushed >/flushed; sync; echo cached >/cached");
        Path plain = files.resolve("plain.smolmachine");
        Path signed = files.resolve("signed.smolmachine");
        user.out("pack packed -o " + plain);
        user.out("rm --force packed");

        assertFalse(resumes("booted", "open", plain.toString()));
        assertTrue(resumes("confined", "safe", plain.toString()));
        assertRefused(withoutLastChunk(plain));
        assertRefusedOnceDamaged(plain);
        user.type("migrate confined --to open").refused(6, REASON, "--confine off");
        assertEquals("cached\n", user.shell("confined", "cat /cached"));
        user.out("snapshot create confined --name derived");
        user.out("rm --force booted confined");
        assertFalse(resumes("copy", "open", "--from derived"));
        user.out("rm --force copy");

        user.out("snapshot import --name imported " + plain);
        assertFalse(resumes("later", "open", "--from imported"));
        user.out("rm --force later");

        user.out("pack imported -o " + signed + sign);
        assertTrue(resumes("vouched", "open", signed.toString()));
        assertRefused(withoutLastChunk(signed).signedWith(files.resolve("alice")));
        assertRefusedOnceDamaged(signed);
    }

    private static ForgedBundle withoutLastChunk(Path bundle) throws Exception {
        return new ForgedBundle(Files.readAllBytes(bundle), Integer.MAX_VALUE);
    }

    private void assertRefused(ForgedBundle forged) throws Exception {
        Path file = Files.write(files.resolve("forged.smolmachine"), forged.bytes());
        user.type("run -d --name forged " + file).refused(6, "chunk ", "is damaged");
        user.type("snapshot import --name forged " + file).refused(6, "chunk ", "is damaged");
    }

    /** The cluster has all chunks of the bundle, which has just run. */
    private void assertRefusedOnceDamaged(Path bundle) throws Exception {
        byte[] good = Files.readAllBytes(bundle);
        byte[] damaged = good.clone();
        damaged[200] ^= 1; // In the first chunk.
        for (Path file : List.of(files.resolve("copy.smolmachine"), bundle)) {
            user.type("run -d --name damaged " + Files.write(file, damaged)).refused(6, "is damaged");
        }
        Files.write(bundle, good);
    }
}
