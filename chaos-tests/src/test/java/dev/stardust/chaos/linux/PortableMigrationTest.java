package dev.stardust.chaos.linux;

import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import dev.stardust.chaos.Cli;
import dev.stardust.ops.cli.demo.LocalCluster.Member;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.MessageDigest;
import java.util.HexFormat;
import java.util.List;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.api.io.TempDir;

/** Migrates a busy, self-checking Linux guest back and forth between two nodes, with open sessions. */
@Tag("linux-portable")
@Timeout(300)
@ExtendWith(PortableNodes.Pair.class)
class PortableMigrationTest {
    /**
     * Each line's checksum covers its number and the previous checksum, and is read back from the disk, not from the
     * guest's cache. The file is renamed into place, so that a concurrent reader finds it complete.
     */
    private static final String CHAIN =
            """
            mkdir /www
            echo at work >/www/index.html
            httpd -p 80 -h /www
            n=0
            sum=begin
            while :; do
              n=$((n + 1))
              sum=$(echo "$n $sum" | md5sum)
              sum=${sum%% *}
              echo "$n $sum" >/root/next
              mv /root/next /root/state
              sync
              echo 1 >/proc/sys/vm/drop_caches
              read disk </root/state
              [ "$disk" = "$n $sum" ] || echo "BROKEN: $disk"
              echo "chain $n $sum"
            done
            """;

    private static final Pattern LINE = Pattern.compile("chain ([0-9]+) ([0-9a-f]{32})");

    private static PortableNodes pair;

    @BeforeAll
    static void nodes(PortableNodes given) {
        pair = given;
    }

    @Test
    void busyGuestMigratesBackAndForthWithoutDataLoss() throws Exception {
        migrate();
    }

    @Test
    @Tag("soak")
    void aFloodOfOutputSurvivesMigrationSnapshotCloneAndSleep(@TempDir Path directory) throws Exception {
        String file = "name: flood\nvms: [{name: flood, image: busybox, memory: 128MiB, log: {size: 256MiB},"
                + " command: [sh, -c, 'trap exit TERM; seq 999999999 >&2 & seq 999999999 & wait']}]";
        pair.cli()
                .run(
                        "deploy",
                        Files.writeString(directory.resolve("flood.yaml"), file).toString())
                .ok();
        try {
            pair.cli().run("migrate", "flood").ok();
            pair.cli().run("snapshot", "create", "flood").ok();
            pair.cli().run("sleep", "flood").ok();
            long asleep = assertCountsUp("flood", true);
            pair.cli().run("wake", "flood").ok();
            eventually(() -> assertTrue(assertCountsUp("flood", true) > asleep + 100_000));
            pair.cli().run("pause", "flood").ok();

            pair.cli()
                    .run("run", "-d", "--name", "flood-copy", "--from", "flood-1")
                    .ok();
            eventually(() -> assertTrue(assertCountsUp("flood-copy", false) > 100_000));
        } finally {
            pair.cli().run("rm", "--force", "flood-copy");
            pair.cli().run("deployment", "rm", "flood");
            pair.cli().run("snapshot", "rm", "flood-1");
        }
    }

    /** Checks that neither stream has lost or repeated a number, and returns the count of lines. */
    private static long assertCountsUp(String vm, boolean fromOne) throws Exception {
        Cli.Answer log = pair.cli().run("logs", vm).ok();
        long count = 0;
        for (String stream : List.of(log.out(), log.err())) {
            long[] numbers = stream.lines().mapToLong(Long::parseLong).toArray();
            for (int i = 0; i < numbers.length; i++) {
                long expected = (fromOne ? 1 : numbers[0]) + i;
                if (numbers[i] != expected) {
                    throw new IllegalStateException(vm + " printed " + numbers[i] + " in place of " + expected);
                }
            }
            assertTrue(numbers.length > 0);
            count += numbers.length;
        }
        return count;
    }

    @Test
    @Tag("soak")
    void programFilesInMemoryAreCompressedOnASlowLink(@TempDir Path directory) throws Exception {
        int bytes = 32 << 20;
        Path file = directory.resolve("classes");
        try (InputStream classes = Files.newInputStream(Path.of(System.getProperty("java.home"), "lib", "modules"))) {
            Files.write(file, classes.readNBytes(bytes));
        }
        pair.run("-d", "--name", "packed", "--host", pair.first().name(), "--tmpfs", "/m", "busybox", "sleep", "999")
                .ok();
        pair.cli().run("cp", file.toString(), "packed:/m/").ok();
        String sum = pair.shell("packed", "md5sum /m/classes");
        String result = pair.cli()
                .run("migrate", "packed", "--bandwidth", "8MiB/s", "-q", "-o", "json")
                .ok()
                .out();
        JsonNode first = new ObjectMapper().readTree(result).at("/rounds/0");
        System.out.println("PortableMigrationTest: first round " + first);
        long pageBytes = first.path("sent").asLong() * 4096;
        assertTrue(pageBytes > bytes / 2 && first.path("bytes").asLong() < pageBytes * 3 / 5, result);
        assertEquals(pair.second().name(), pair.vm("packed").path("host").asText());
        assertEquals(sum, pair.shell("packed", "md5sum /m/classes"));
        pair.remove("packed");
    }

    private void migrate() throws Exception {
        int port = PortableNodes.freePort();
        pair.run(
                        "-d",
                        "--name",
                        "mover",
                        "--host",
                        pair.first().name(),
                        "--memory",
                        "128MiB",
                        "-p",
                        port + ":80",
                        "busybox",
                        "sh",
                        "-c",
                        CHAIN)
                .ok();
        awaitPage(port);
        try (OpenSessions sessions = new OpenSessions(pair, "mover")) {
            int links = moveBackAndForth(2, port);
            sessions.finish();
            String attached = sessions.killMainCommand();
            Matcher first = LINE.matcher(attached);
            assertTrue(first.find(), attached);
            int last = check(attached.substring(first.end()), Integer.parseInt(first.group(1)), first.group(2));
            assertTrue(last >= links, "the attached client missed the end of the chain: " + attached);
        }
        pair.remove("mover");
    }

    /** Returns the number of links that the guest has printed. */
    private static int moveBackAndForth(int moves, int port) throws Exception {
        int seen = 0;
        for (int move = 1; move <= moves; move++) {
            eventually("the guest has printed a checksum", () -> check(pair.log("mover")) > 0);
            Member to = move % 2 == 0 ? pair.first() : pair.second();
            pair.cli().run("migrate", "mover", "--to", to.name()).ok();
            assertEquals(to.name(), pair.vm("mover").path("host").asText());
            assertEquals("moved " + move + "\n", pair.shell("mover", "echo moved " + move));
            awaitPage(port);
            int moved = check(pair.log("mover"));
            assertTrue(moved > seen, "the chain did not grow: it had " + seen + " links and now has " + moved);
            eventually("the guest has printed a new checksum", () -> check(pair.log("mover")) > moved);
            seen = moved;
        }
        String[] state = pair.shell("mover", "cat /root/state").strip().split(" ");
        assertTrue(
                Integer.parseInt(state[0]) >= seen,
                "the disk has link " + state[0] + ", but the guest printed link " + seen);
        int links = check(pair.log("mover"));
        System.out.println("PortableMigrationTest: " + links + " links of the chain over " + moves + " moves");
        return links;
    }

    private static void awaitPage(int port) {
        eventually("the guest serves its page", () -> Page.get(port).equals("at work\n"));
    }

    /** Checks every link of the checksum chain, and returns the number of the last. */
    private static int check(String log) {
        return check(log, 0, "begin");
    }

    /** Checks the links that follow the given one. */
    private static int check(String log, int start, String startSum) {
        assertFalse(log.contains("BROKEN"), log);
        int n = start;
        String sum = startSum;
        List<String> lines = log.lines().toList();
        for (String line : lines) {
            Matcher matcher = LINE.matcher(line.strip());
            if (matcher.matches()) {
                n++;
                sum = md5((n + " " + sum + "\n").getBytes(StandardCharsets.US_ASCII));
                assertEquals("chain " + n + " " + sum, line.strip());
            }
        }
        return n;
    }

    static String md5(byte[] bytes) {
        try {
            return HexFormat.of().formatHex(MessageDigest.getInstance("MD5").digest(bytes));
        } catch (java.security.NoSuchAlgorithmException e) {
            throw new IllegalStateException(e);
        }
    }
}
