package dev.stardust.chaos.linux;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import dev.stardust.chaos.HostDevices;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.ExtendWith;

/** Checks what the move of a Linux guest sends, and that the guest finds its data unchanged afterwards. */
@Tag("linux-portable")
@Timeout(600)
@ExtendWith(PortableNodes.Pair.class)
class PortableTransferTest {
    private static final long MIB = 1 << 20;
    private static final int BLOCKS_PER_MIB = 256;

    private static PortableNodes pair;

    @BeforeAll
    static void nodes(PortableNodes given) {
        pair = given;
    }

    @AfterEach
    void removeVms() throws Exception {
        pair.cli().run("rm", "--force", "disks", "busy").ok();
    }

    private static String random(String file, int mib) {
        return "dd if=/dev/urandom of=" + file + " bs=1M count=" + mib + " conv=notrunc,fsync 2>/dev/null; ";
    }

    private static void run(String vm, String... options) throws Exception {
        pair.run(Stream.of(
                                List.of(
                                        "-d",
                                        "--name",
                                        vm,
                                        "--host",
                                        pair.first().name()),
                                List.of(options),
                                List.of("busybox", "sleep", "9999"))
                        .flatMap(List::stream)
                        .toArray(String[]::new))
                .ok();
    }

    private static JsonNode migrate(String vm, String... options) throws Exception {
        String[] command = Stream.concat(Stream.of("migrate", vm, "-q", "-o", "json"), Stream.of(options))
                .toArray(String[]::new);
        JsonNode result =
                new ObjectMapper().readTree(pair.cli().runLong(command).ok().out());
        System.out.println("PortableTransferTest: " + result);
        return result;
    }

    private static long sum(JsonNode move, String field) {
        return move.path("rounds").findValues(field).stream()
                .mapToLong(JsonNode::asLong)
                .sum();
    }

    private static String diskSums() throws Exception {
        return pair.shell("disks", "sync; echo 3 >/proc/sys/vm/drop_caches; md5sum /own* /private/* /copied/*");
    }

    @Test
    @Tag("soak")
    void aMoveSendsOnlyTheBlocksThatTheTargetLacks() throws Exception {
        run("disks", "--memory", "128MiB", "-v", "private:/private", "-v", "copied:/copied:replicated");
        pair.shell("disks", random("/own", 6));
        pair.cli().run("snapshot", "create", "disks").ok();
        pair.shell("disks", random("/private/a", 8) + random("/copied/a", 6));
        String sums = diskSums();

        JsonNode first = migrate("disks");
        long blocks = sum(first, "diskBlocks");
        assertTrue(blocks >= 8 * BLOCKS_PER_MIB && blocks < 11 * BLOCKS_PER_MIB, "only the private volume: " + first);
        assertEquals(sums, diskSums());

        pair.shell("disks", random("/private/a", 1) + random("/own-2", 2));
        sums = diskSums();
        JsonNode back = migrate("disks");
        blocks = sum(back, "diskBlocks");
        assertTrue(blocks >= 3 * BLOCKS_PER_MIB && blocks < 5 * BLOCKS_PER_MIB, "only the new writes: " + back);
        assertEquals(sums, diskSums());

        // The snapshot turns blocks into chunks that the other host's kept copy has with an older content.
        pair.shell("disks", random("/private/a", 2) + random("/own-2", 1));
        pair.cli().run("snapshot", "create", "disks").ok();
        sums = diskSums();
        pair.cli().run("stop", "-t", "0", "disks").ok();
        JsonNode stopped = migrate("disks");
        assertTrue(stopped.path("bytes").asLong() < 2 * MIB, stopped::toString);
        pair.cli().run("start", "disks").ok();
        assertEquals(sums, diskSums());
        pair.remove("disks");
        for (JsonNode snapshot : new ObjectMapper()
                .readTree(pair.cli().run("snapshot", "ls", "-o", "json").ok().out())) {
            if (snapshot.path("name").asText().startsWith("disks")) {
                pair.cli().run("snapshot", "rm", snapshot.path("name").asText()).ok();
            }
        }
        pair.cli().run("volume", "rm", "private", "copied").ok();
    }

    @Test
    void freePagesAndCachedBlocksStayBehindAndPostCopyMovesAGuestThatOutrunsTheLink() throws Exception {
        HostDevices.assumeUserfaultfd();
        run("busy", "--memory", "256MiB", "--tmpfs", "/m");
        pair.shell("busy", random("/m/kept", 4) + random("/cached", 24) + random("/m/freed", 48) + "rm /m/freed");
        // Holes must not count as data, or the disk would be sent before the memory.
        pair.shell("busy", "fstrim /");
        String kept = pair.shell("busy", "md5sum /m/kept");
        String cached = pair.shell("busy", "md5sum </cached");
        // The guest lists its free pages while the copy runs. On a busy host, a faster link overtakes that list.
        JsonNode plain = migrate("busy", "--bandwidth", "4MiB/s");
        // Skipping free pages needs the write tracking of Linux 6.7.
        long freedMib =
                Runtime.Version.parse(System.getProperty("os.version").replaceFirst("^(\\d+(\\.[1-9]\\d*)?).*", "$1"))
                                        .compareTo(Runtime.Version.parse("6.7"))
                                >= 0
                        ? 0
                        : 48;
        assertTrue(
                plain.path("bytes").asLong() < (4 + 2 * 24 + freedMib) * MIB,
                "the cached file was sent once, and the freed one not at all: " + plain);
        assertEquals(kept, pair.shell("busy", "md5sum /m/kept"));
        assertEquals(cached, pair.shell("busy", "echo 1 >/proc/sys/vm/drop_caches; md5sum </cached"));

        // Rotating the file by one byte rewrites all its pages, with a result that can be checked.
        pair.shell("busy", random("/m/a", 8) + "cp /m/a /m/first");
        String writer = "n=0; while [ ! -e /m/stop ]; do (tail -c +2 /m/a; head -c 1 /m/a) >/m/b; mv /m/b /m/a;"
                + " n=$((n + 1)); done; echo $n >/m/count";
        pair.cli().run("exec", "-d", "busy", "sh", "-c", writer).ok();
        JsonNode moved = migrate("busy", "--post-copy", "--bandwidth", "8MiB/s");
        JsonNode last = moved.path("rounds").get(moved.path("rounds").size() - 1);
        assertTrue(!last.path("final").asBoolean() && last.path("sent").asLong() > 256, moved::toString);
        assertEquals(0, moved.path("slowedPercent").asInt());
        assertEquals(pair.first().name(), pair.vm("busy").path("host").asText());
        String check = "touch /m/stop; until [ -s /m/count ]; do sleep 0.1; done; n=$(cat /m/count);"
                + " (tail -c +$((n + 1)) /m/first; head -c $n /m/first) | cmp - /m/a && md5sum /m/kept";
        assertEquals(kept, pair.shell("busy", check));

        migrate("busy");
        assertEquals(kept, pair.shell("busy", check));
    }
}
