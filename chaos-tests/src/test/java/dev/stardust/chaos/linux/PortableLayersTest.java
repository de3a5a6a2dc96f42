package dev.stardust.chaos.linux;

import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.fasterxml.jackson.databind.ObjectMapper;
import dev.stardust.chaos.Operator;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;
import org.apache.commons.compress.archivers.tar.TarArchiveEntry;
import org.apache.commons.compress.archivers.tar.TarArchiveOutputStream;
import org.apache.commons.compress.archivers.tar.TarConstants;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.api.io.TempDir;

/** Runs, compares, commits and saves layered images. */
@Tag("linux-portable")
@Timeout(600)
@ExtendWith(PortableNodes.Pair.class)
class PortableLayersTest {
    private static final String CONFIG = "{\"Cmd\": [\"sleep\", \"10000\"], \"Env\": [\"PATH=/bin\"]}";

    @TempDir
    Path directory;

    private PortableNodes pair;
    private byte[] busybox;

    @BeforeEach
    void prepare(PortableNodes given) throws IOException {
        pair = given;
        busybox = ContainerArchive.layer(tar -> {});
    }

    @AfterEach
    void cleanUp() throws Exception {
        for (String vm : cli("ps", "-a", "-q").lines().toList()) {
            if (vm.startsWith("lay-")) {
                pair.remove(vm);
            }
        }
        for (String image : pair.images()) {
            if (image.startsWith("lay-")) {
                cli("image", "rm", image);
            }
        }
    }

    private String cli(String... arguments) throws Exception {
        return pair.cli().runLong(arguments).ok().out();
    }

    /** Returns a tar. {@code A=B} is a hard link, and any other file contains its own path. */
    static byte[] layer(String... entries) throws IOException {
        ByteArrayOutputStream bytes = new ByteArrayOutputStream();
        try (TarArchiveOutputStream tar = new TarArchiveOutputStream(bytes)) {
            for (String path : entries) {
                String[] link = path.split("=", 2);
                boolean linked = link.length == 2;
                byte[] content = (linked ? "" : path + "\n").getBytes(StandardCharsets.UTF_8);
                TarArchiveEntry entry =
                        new TarArchiveEntry(link[0], linked ? TarConstants.LF_LINK : TarConstants.LF_NORMAL);
                entry.setLinkName(linked ? link[1] : "");
                entry.setSize(content.length);
                tar.putArchiveEntry(entry);
                tar.write(content);
                tar.closeArchiveEntry();
            }
        }
        return bytes.toByteArray();
    }

    private String importImage(String name, List<byte[]> upper, String... options) throws Exception {
        Path file = ContainerArchive.write(
                directory.resolve(name + ".tar"),
                CONFIG,
                Stream.concat(Stream.of(busybox), upper.stream()).toList());
        return cli(Stream.concat(Stream.of("image", "import", "--name", name, file.toString()), Stream.of(options))
                .toArray(String[]::new));
    }

    static List<byte[]> numbered(int count) throws IOException {
        List<byte[]> layers = new ArrayList<>();
        for (int i = 0; i < count; i++) {
            layers.add(layer("many/" + i, "many/.wh." + (i - 2)));
        }
        return layers;
    }

    private String runOnce(String image, String script) throws Exception {
        return pair.run("--rm", image, "sh", "-c", script).ok().out();
    }

    private static void assertContains(String text, String part) {
        assertTrue(text.contains(part), text);
    }

    @Test
    @Tag("soak")
    void imageWithTheHabitsOfOfficialImagesWorks() throws Exception {
        OrdinaryImage.assertWorks(
                new Operator(pair.nodes(), pair.first()),
                directory,
                "--hypervisor " + PortableNodes.HYPERVISOR,
                1 << 20,
                () -> pair.shell(OrdinaryImage.NAME, "old-stat && test $(cat /proc/sys/fs/file-max) -ge $(ulimit -n)"));
    }

    @Test
    void commitAddsTheGuestsChangesAsALayer() throws Exception {
        byte[] repeated = layer();
        importImage(
                "lay-a",
                List.of(
                        layer("srv/gone", "srv/one", "srv/dir/file", "srv/opaque/old", "srv/redo/old", "srv/later"),
                        repeated,
                        layer(
                                "srv/.wh.gone",
                                "srv/opaque/.wh..wh..opq",
                                "srv/opaque/new",
                                "srv/two=srv/one",
                                "srv/empty/.wh.nothing",
                                "tmp/file"),
                        repeated));
        Path secret = Files.writeString(directory.resolve("secret"), "hidden");
        pair.run("-d", "--name", "lay-a", "-e", "KEPT=yes", "--secret", "token=" + secret, "lay-a")
                .ok();
        assertEquals(
                "overlay\n1777\ndir empty later one opaque redo two opaque/new empty/*\n",
                pair.shell(
                        "lay-a",
                        "cd /srv; grep ' / ' /proc/mounts | cut -d ' ' -f 3; busybox stat -c %a /tmp; echo * opaque/* empty/*; sync"));
        cli("snapshot", "create", "lay-a", "--name", "lay-before");
        try {
            assertEquals(
                    "changed\n",
                    pair.shell(
                            "lay-a",
                            "cd /srv; echo changed >one; busybox mv dir /root/moved; rm -r later redo; mkdir redo; touch redo/new; cat two"));
            List<String> paths = new ObjectMapper()
                    .readTree(cli("snapshot", "diff", "-o", "json", "lay-before"))
                    .findValuesAsText("path");
            assertEquals(
                    "/root/moved/ /root/moved/file /srv/dir/ /srv/dir/file /srv/later /srv/one /srv/redo/new /srv/redo/old /srv/two",
                    String.join(" ", paths));
        } finally {
            cli("snapshot", "rm", "lay-before");
        }

        String machineId = pair.shell("lay-a", "echo unsynced >/root/last; cat /etc/machine-id")
                .strip();
        cli("commit", "-m", "my change", "lay-a", "lay-b");

        assertContains(cli("image", "history", "lay-b"), "my change");
        assertEquals(
                "yes empty one opaque redo two redo/new /run/secrets/*\nchanged\nsrv/dir/file\nunsynced\nlinked\n0\n",
                runOnce(
                        "lay-b",
                        "cd /srv; echo $KEPT * redo/* /run/secrets/*; cat two /root/moved/file /root/last; test one -ef two && echo linked; grep -c "
                                + machineId + " $(ls /dev/vda7 /dev/pmem?p7 2>/dev/null); true"));
        assertContains(pair.cli().run("commit", "lay-a", "lay-b").err(), "already exists");
    }

    @Test
    @Tag("soak")
    void fullTableBootsAndCommitsAndMoreLayersAreMerged() throws Exception {
        List<byte[]> layers = numbered(128);
        importImage("lay-100", layers.subList(0, 99));
        assertContains(importImage("lay-full", layers.subList(0, 127)), "layers already stored: 100 of 128");
        assertContains(importImage("lay-more", layers), "merged into a flat image");
        assertEquals("126\n127\n", runOnce("lay-more", "ls /many"));

        assertEquals(
                "125\n126\n",
                pair.run("--name", "lay-full", "lay-full", "sh", "-c", "ls /many; rm /many/125; touch /many/new")
                        .ok()
                        .out());
        cli("commit", "lay-full", "lay-next");
        assertEquals("126\nnew\n", runOnce("lay-next", "ls /many"));
    }

    @Test
    @Tag("soak")
    void diskGrowsAndIsCommittedAfterAPowerCut() throws Exception {
        importImage("lay-a", List.of());
        String gib = "echo $((($(busybox stat -f -c %b /) + 131072) / 262144))";
        pair.run("-d", "--name", "lay-a", "--disk-size", "1GiB", "lay-a").ok();
        pair.shell("lay-a", "until test $(" + gib + ") = 1; do sleep 1; done");
        cli("update", "lay-a", "--disk-size", "3GiB");
        assertEquals("3\n", pair.shell("lay-a", gib));
        cli("restart", "lay-a");
        assertEquals(
                "3\n",
                pair.shell("lay-a", gib + "; dmesg | grep -E 'recovery complete|overlayfs:.*(fall|fail)'; true"));

        pair.shell("lay-a", "echo journal | dd of=/root/file conv=fsync");
        pair.cli().run("exec", "lay-a", "busybox", "poweroff", "-n", "-f");
        eventually(
                () -> assertNotEquals("running", pair.vm("lay-a").path("state").asText()));
        cli("image", "rm", "lay-a");
        cli("commit", "lay-a", "lay-b");
        assertEquals("journal\n", runOnce("lay-b", "cat /root/file"));
    }

    @Test
    @Tag("soak")
    void flatVmIsCommittedSavedAndImportedAgain() throws Exception {
        importImage("lay-flat", numbered(2), "--flat");
        assertContains(
                pair.run("--name", "lay-flat", "lay-flat", "sh", "-c", "rm /many/0; touch /many/new; cat /proc/mounts")
                        .ok()
                        .out(),
                "/dev/vda / ext4");
        cli("commit", "lay-flat", "lay-b");
        String saved = directory.resolve("saved.tar").toString();
        cli("image", "save", "-o", saved, "lay-b");
        assertContains(cli("image", "import", "--name", "lay-c", saved), "layers already stored: 2 of 2");
        assertEquals("1\nnew\n", runOnce("lay-c", "ls /many"));
        cli("commit", "--flat", "lay-flat", "lay-d");
        assertContains(runOnce("lay-d", "cat /many/new /proc/mounts"), "/dev/vda / ext4");
    }

    @Test
    @Tag("soak")
    void imageServesAsReadOnlyRootAndAsDataDisk() throws Exception {
        importImage("lay-a", numbered(3));
        Path file = Files.writeString(
                directory.resolve("vm.yaml"),
                "name: lay-a\nvms: [{name: lay-a, memory: 128MiB, hypervisor: " + PortableNodes.HYPERVISOR
                        + ", disks: [{image: lay-a, readonly: true}, {image: lay-a}]}]");
        cli("deploy", file.toString());
        pair.awaitReady("lay-a");
        assertEquals("1\n2\n", pair.shell("lay-a", "! touch /file && mount /dev/vdb /srv && ls /many"));
        cli("deploy", file.toString());
        cli("commit", "lay-a", "lay-b");
        assertEquals("1\n2\n", pair.shell("lay-a", "ls /srv/many"));
    }
}
