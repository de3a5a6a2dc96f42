package dev.stardust.chaos.jvm;

import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chaos.Operator;
import dev.stardust.chaos.s3.S3Server;
import dev.stardust.ops.cli.demo.GuestLog;
import dev.stardust.ops.cli.demo.GuestLog.Heartbeat;
import dev.stardust.ops.cli.demo.LocalCluster;
import dev.stardust.ops.cli.demo.LocalCluster.Member;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.MessageDigest;
import java.util.HexFormat;
import java.util.List;
import java.util.function.UnaryOperator;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.CleanupMode;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;
import org.junit.jupiter.params.provider.ValueSource;

/** Opens the files that each release wrote, and compares their content. */
@Timeout(300)
class ReleasedDataTest {
    private static final int DISK_BYTES = 256 << 10;

    @TempDir(cleanup = CleanupMode.ON_SUCCESS)
    private Path directory;

    private JvmCluster cluster;
    private Member node;
    private Operator user;

    static List<ReleaseSample> all() {
        return ReleaseSample.allSince("0.1a");
    }

    static List<ReleaseSample> since01b() {
        return ReleaseSample.allSince("0.1b");
    }

    static List<ReleaseSample> since02() {
        return ReleaseSample.allSince("0.2");
    }

    @BeforeEach
    void addNode() throws IOException {
        cluster = new JvmCluster(directory, List.of("--memory-mib", "1024", "--hypervisor", "qemu", "--accel", "tcg"));
        node = cluster.add("sample", "127.0.0.1", LocalCluster.freePortBase(1), UnaryOperator.identity());
        user = new Operator(cluster, node);
    }

    @AfterEach
    void stopNode() {
        cluster.close();
    }

    @ParameterizedTest
    @MethodSource("all")
    void aLocalStoreKeepsItsImageAndVolume(ReleaseSample sample) throws Exception {
        sample.extract(directory);
        String store = "--store " + directory.resolve("store");
        ByteBuffer expected = ByteBuffer.allocate(DISK_BYTES).put(lines(IntStream.rangeClosed(1, 2000)));
        assertArrayEquals(expected.array(), exported("image export " + store + " numbers"));

        expected.put(128 << 10, lines(IntStream.rangeClosed(2001, 3000)));
        assertArrayEquals(expected.array(), exported("volume export " + store + " edited"));
    }

    @ParameterizedTest
    @MethodSource("all")
    void aDataDirectoryKeepsItsClusterStateAndDisks(ReleaseSample sample) throws Exception {
        extractAsDataDirectory(sample);
        rejoin();
        assertClusterState(sample);
        user.out("prune");

        assertBootsWithDisk("start writer", "writer", sample.sha256("writer"));
        if (sample.isSince("0.1b")) {
            assertEquals(List.of("replicated"), rows("/volumes", "durability"));
            mountLedger();
            assertLedger(sample);
            assertBootsWithDisk("run -d --name copy --from written", "copy", sample.sha256("writer"));
        }
    }

    /** Without its local files, the volume can only be rebuilt from its base and the write batches after that. */
    @ParameterizedTest
    @ValueSource(strings = {"0.1b", "0.2", "0.3"})
    void aReplicatedVolumeIsRebuiltFromItsWriteBatches(ReleaseSample sample) throws Exception {
        extractAsDataDirectory(sample);
        LocalCluster.deleteTree(node.data().resolve("volumes/ledger"));
        rejoin();
        user.out("prune");
        mountLedger();
        assertLedger(sample);
    }

    @ParameterizedTest
    @MethodSource("since01b")
    void aBackupReplacesALostClusterState(ReleaseSample sample) throws Exception {
        extractAsDataDirectory(sample);
        LocalCluster.deleteTree(node.data().resolve("raft"));
        user.out("cluster restore --yes --data " + node.data() + " " + directory.resolve("state.backup"));
        rejoin();
        assertClusterState(sample);
    }

    @ParameterizedTest
    @MethodSource("since02")
    void aSleepingVmWakesAndContinues(ReleaseSample sample) throws Exception {
        extractAsDataDirectory(sample);
        Heartbeat last = log("sleeper").last().orElseThrow();
        cluster.withRealGuests();
        rejoin();
        user.await("/vms/sleeper", "state", "sleeping");

        user.out("wake sleeper");
        assertVerifiesItself("sleeper", last);
        assertEquals(1, log("sleeper").diskSha256OfEachBoot().size(), "the guest has booted only once");
    }

    @ParameterizedTest
    @MethodSource("since01b")
    void aBundleResumesInANewCluster(ReleaseSample sample) throws Exception {
        sample.extract(directory);
        cluster.withRealGuests().form(Operator.LIMIT_MS);
        Files.copy(directory.resolve("signer.pub"), node.data().resolve("trusted-signers"));

        user.out("run -d --name unpacked --trusted-only " + directory.resolve("sleeper.smolmachine"));
        eventually("the guest runs", () -> log("unpacked").last().isPresent());
        assertEquals(List.of(), log("unpacked").diskSha256OfEachBoot(), "the guest has not booted");
        assertVerifiesItself("unpacked", log("unpacked").heartbeats().get(0));
    }

    @ParameterizedTest
    @MethodSource("since02")
    void aBackupInABucketIsRestoredToANewCluster(ReleaseSample sample) throws Exception {
        sample.extract(directory);
        String prefix = "release-" + sample.release();
        Files.move(
                directory.resolve("bucket/stardust/sample"),
                S3Server.shared().objects().resolve(prefix));
        S3Server.authorize(node.data());
        cluster.form(Operator.LIMIT_MS);

        user.out("cluster restore --yes --from " + S3Server.shared().url(prefix));
        assertSnapshotAndVolume();
        assertLedger(sample);
        assertBootsWithDisk("run -d --name copy --from writer-backup", "copy", sample.sha256("writer"));
    }

    private void extractAsDataDirectory(ReleaseSample sample) throws IOException {
        sample.extract(directory);
        Files.move(directory.resolve("data"), node.data());
    }

    /** The node has another port than during the recording. As the only host, it needs no confirmation for that. */
    private void rejoin() throws IOException {
        cluster.start(node);
        cluster.awaitState(node, "member", Operator.LIMIT_MS);
        user.await("/nodes", "", "alive");
    }

    private void assertClusterState(ReleaseSample sample) {
        String sleeper = sample.isSince("0.2") ? "sleeping" : "stopped";
        eventually(() -> assertEquals(
                List.of("sleeper|" + sleeper + "|sample|16|", "writer|ended|sample|16|shop"),
                rows("/vms", "name", "state", "host", "memoryMib", "deployment")));
        assertEquals(List.of("numbers|" + DISK_BYTES), rows("/images", "name", "sizeBytes"));
        assertEquals(List.of("shop|1|16"), rows("/deployments", "name", "vms", "memoryMib"));
        if (sample.isSince("0.1b")) {
            assertEquals("db", user.get("/vms/writer").at("/labels/tier").asText());
            assertSnapshotAndVolume();
        } else {
            assertEquals(List.of("warm|16"), rows("/bases", "name", "memoryMib"));
        }
    }

    private void assertSnapshotAndVolume() {
        List<String> snapshots = rows("/snapshots", "name", "vm", "message");
        assertTrue(snapshots.contains("written|writer|after the writes"), snapshots::toString);
        assertEquals(List.of("ledger|sample|16777216"), rows("/volumes", "name", "host", "sizeBytes"));
    }

    /** The start of a VM converts a replica of 0.1b to 0.3 to a mirror. The fake guest writes nothing to the volume. */
    private void mountLedger() throws Exception {
        cluster.importLinux();
        user.out(OnThreeHosts.RUN + "reader -v ledger:/ledger:replicated " + JvmCluster.LINUX);
        user.await("/vms/reader", "ready", "true");
        user.out("stop reader");
    }

    private void assertLedger(ReleaseSample sample) throws Exception {
        byte[] digest = MessageDigest.getInstance("SHA-256").digest(exported("volume export ledger"));
        assertEquals(sample.sha256("ledger"), HexFormat.of().formatHex(digest));
    }

    /** The guest prints the SHA-256 of its disk before it writes. */
    private void assertBootsWithDisk(String command, String vm, String sha256) throws Exception {
        int boots = log(vm).diskSha256OfEachBoot().size();
        user.out(command);
        eventually(
                vm + " has read its disk", () -> log(vm).diskSha256OfEachBoot().size() > boots);
        assertEquals(sha256, log(vm).diskSha256OfEachBoot().get(boots), vm);
    }

    /** Waits until the guest has verified all its memory, and blocks of its disk, without an error. */
    private void assertVerifiesItself(String vm, Heartbeat from) {
        eventually(vm + " has run for two seconds", () -> log(vm).last()
                .filter(beat -> beat.n() >= from.n() + 4 && beat.diskChecked() >= from.diskChecked() + 8)
                .isPresent());
        assertEquals(List.of(), log(vm).complaints());
    }

    private GuestLog log(String vm) {
        return GuestLog.read(node.serialLog(vm));
    }

    /** Returns these fields of each element of a list in the API, separated by bars. */
    private List<String> rows(String path, String... fields) {
        return user.get(path)
                .valueStream()
                .map(row ->
                        Stream.of(fields).map(field -> row.path(field).asText()).collect(Collectors.joining("|")))
                .sorted()
                .toList();
    }

    private byte[] exported(String exportCommand) throws Exception {
        Path file = Files.createTempDirectory(directory, "export-").resolve("disk.raw");
        user.out(exportCommand + " " + file);
        return Files.readAllBytes(file);
    }

    private static byte[] lines(IntStream numbers) {
        return numbers.mapToObj(n -> n + "\n").collect(Collectors.joining()).getBytes(StandardCharsets.US_ASCII);
    }
}
