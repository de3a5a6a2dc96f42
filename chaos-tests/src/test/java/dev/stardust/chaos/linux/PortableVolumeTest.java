package dev.stardust.chaos.linux;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chaos.Cli;
import dev.stardust.chaos.External;
import dev.stardust.chunk.store.file.Tool;
import dev.stardust.ops.cli.demo.LocalCluster;
import dev.stardust.ops.cli.demo.LocalCluster.Member;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.api.io.TempDir;

/** Tests named volumes: data persists from one VM to the next, and only one VM writes at a time. */
@Tag("linux-portable")
@Timeout(300)
@ExtendWith(PortableNodes.Pair.class)
class PortableVolumeTest {
    private static PortableNodes pair;

    @BeforeAll
    static void nodes(PortableNodes given) {
        pair = given;
    }

    private static Cli.Answer once(String volume, String script) throws Exception {
        return pair.run("--rm", "--memory", "128MiB", "-v", volume, "busybox", "sh", "-c", script);
    }

    private static void hold(String vm, String volume, Member host) throws Exception {
        pair.run(
                        "-d",
                        "--name",
                        vm,
                        "--host",
                        host.name(),
                        "--memory",
                        "128MiB",
                        "-v",
                        volume,
                        "busybox",
                        "sleep",
                        "100000")
                .ok();
        pair.awaitReady(vm);
    }

    @Test
    @Tag("soak")
    void dataPersistsBetweenVmsAndReadOnlyMountsRejectWrites() throws Exception {
        Cli.Answer first = once("kept:/srv/kept:size=64MiB", "ls -a /srv/kept | wc -l; echo text >/srv/kept/file");
        assertEquals("2\n", first.ok().out(), "a new volume is empty");
        Cli.Answer second = once(
                "kept:/data:ro",
                "cat /data/file; touch /data/other 2>/dev/null || echo refused; blockdev --getro"
                        + " $(awk '$2 == \"/data\" { print $1 }' /proc/mounts)");
        assertEquals("text\nrefused\n1\n", second.ok().out());
        String listed = pair.cli().run("volume", "ls").ok().out();
        assertTrue(listed.lines().anyMatch(line -> line.contains("kept") && line.contains("64")), listed);
        once("kept:/data:size=1GiB", "true").refused(125, "volume kept", "has 64");
        once("kept:/etc/passwd", "true").refused(125, "volume kept", "/etc/passwd");
        pair.cli().run("volume", "rm", "kept").ok();
        pair.cli().run("volume", "rm", "kept").refused(3, "kept");
    }

    @Test
    @Tag("soak")
    void volumeHasOneWriterAndStaysOnItsHost() throws Exception {
        pair.cli()
                .run(
                        "volume",
                        "create",
                        "one",
                        "--size",
                        "64MiB",
                        "--host",
                        pair.second().name())
                .ok();
        hold("holder", "one:/data", pair.second());
        once("one:/data", "true").refused(125, "volume one is in use", "holder");
        once("one:/data:ro", "true").refused(125, "volume one is in use", "holder");
        pair.cli().run("volume", "rm", "one").refused(4, "holder");
        pair.run("--rm", "--host", pair.first().name(), "-v", "one:/data", "busybox", "true")
                .refused(125, "which is on " + pair.second().name());
        LocalCluster.killNode(pair.second());
        pair.nodes().start(pair.second());
        pair.nodes().awaitState(pair.second(), "member", PortableNodes.LIMIT_MS);
        pair.awaitState("holder", "running");
        once("one:/data", "true").refused(125, "volume one is in use", "holder");
        pair.shell("holder", "echo kept >/data/file");
        pair.cli().run("stop", "holder").ok();
        hold("reader", "one:/data:ro", pair.second());
        once("one:/data:ro", "ls /data").ok();
        pair.cli().run("start", "holder").refused(4, "volume one is in use", "reader");
        String boot = pair.shell("reader", "cat /proc/sys/kernel/random/boot_id");
        String moved = pair.cli().runLong("migrate", "reader").ok().out();
        assertTrue(moved.contains("reader runs on " + pair.first().name() + ", together with holder: "), moved);
        assertEquals(
                boot + "kept\n",
                pair.shell(
                        "reader", "echo 3 >/proc/sys/vm/drop_caches; cat /proc/sys/kernel/random/boot_id /data/file"));
        pair.cli().runLong("migrate", "reader", "--restart").ok();
        assertEquals("stopped", pair.vm("holder").path("state").asText());
        pair.remove("reader");
        pair.remove("holder");
        pair.cli().run("volume", "rm", "one").ok();
    }

    @Test
    @Tag("soak")
    void syncedDataSurvivesAKilledVm() throws Exception {
        hold("victim", "deep:/data:size=64MiB", pair.first());
        pair.shell("victim", "echo synced >/data/file; sync /data/file");
        pair.guestProcess("victim").destroyForcibly();
        pair.awaitState("victim", "failed");
        once("deep:/data:ro", "true").refused(125, "not cleanly unmounted");
        String writes = "cat /data/file; dd if=/dev/zero of=/data/unwritten bs=1M count=40 2>/dev/null";
        assertEquals("synced\n", once("deep:/data", writes).ok().out());
        assertEquals("synced\n", once("deep:/data:ro", "cat /data/file").ok().out());
        pair.remove("victim");
        pair.cli().run("volume", "rm", "deep").ok();
    }

    @Test
    void volumeIsImportedSnapshottedClonedResizedAndRestored(@TempDir Path directory) throws Exception {
        Cli cli = pair.cli();
        Path tree = Files.createDirectory(directory.resolve("tree"));
        Files.writeString(tree.resolve("fact"), "imported\n");
        cli.run("volume", "import", "books", tree.toString(), "--size", "256M").ok();
        hold("writer", "books:/data", pair.first());
        assertEquals("imported\n", pair.shell("writer", "cat /data/fact; echo not synced >/data/fact"));
        assertEquals("books@1\n", cli.run("volume", "snapshot", "books").ok().out());
        pair.shell("writer", "echo last >/data/fact");
        cli.run("volume", "reset", "books").refused(4, "in use by VM writer");
        cli.run("stop", "--time", "1", "writer").ok();

        cli.run("volume", "resize", "books", "128MiB").refused(6, "can only grow");
        cli.run("volume", "resize", "books", "1GiB").ok();
        assertEquals(
                "books was reset to 1; its previous contents are saved as books@2\n",
                cli.run("volume", "reset", "books", "--to", "1").ok().out());
        hold("reader", "books:/data:ro", pair.first());
        String moved = cli.runLong("migrate", "reader").ok().out();
        assertTrue(moved.matches("(?s).*reader runs on node-2, together with writer: .*, paused for .*"), moved);
        assertEquals("not synced\n", pair.shell("reader", "cat /data/fact"));
        pair.remove("reader");
        cli.run("start", "writer").ok();
        assertEquals(
                "not synced\n1\n",
                pair.shell("writer", "cat /data/fact; df -m /data | awk 'NR == 2 { print ($2 > 900) }'"));
        pair.remove("writer");

        cli.run("volume", "clone", "books@2", "far", "--host", pair.first().name())
                .ok();
        cli.run("volume", "reset", "--forget", "books").ok();
        cli.run("volume", "rm", "books@1", "books@2").ok();
        assertEquals("last\n", exportedFact("far", directory));
        assertEquals("imported\n", exportedFact("books", directory));
        Path cut = directory.resolve("books");
        External.run(60, List.of("truncate", "-s", "3M", cut.toString()));
        cli.fed(cut, "volume", "import", "cut", "-")
                .refused(6, "is truncated (cut short)", "ends before its file system does");
        cli.run("volume", "snapshot", "far").ok();
        assertFalse(cli.run("volume", "ls", "--snapshots").ok().out().contains("earlier"));
        cli.run("volume", "rm", "books", "far").ok();

        cli.run("volume", "create", "far").ok();
        assertTrue(cli.run("volume", "ls", "--snapshots").ok().out().contains("earlier volume"));
        String said = cli.run("volume", "reset", "--forget", "far", "1").ok().out();
        assertTrue(said.contains("belongs to an earlier volume"), said);
        cli.run("volume", "rm", "far", "far@1").ok();
    }

    private static String exportedFact(String volume, Path directory) throws Exception {
        String file = directory.resolve(volume).toString();
        pair.cli().run("volume", "export", volume, file).ok();
        External.run(60, List.of(Tool.ofSystem("e2fsck"), "-fn", file));
        return External.run(60, List.of(Tool.ofSystem("debugfs"), "-R", "cat /fact", file))
                .replaceFirst("debugfs .*\n", "");
    }
}
