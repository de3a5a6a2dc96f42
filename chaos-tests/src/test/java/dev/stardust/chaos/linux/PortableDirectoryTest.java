package dev.stardust.chaos.linux;

import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chaos.Cli;
import dev.stardust.ops.cli.demo.LocalCluster;
import java.io.OutputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.MessageDigest;
import java.util.HexFormat;
import java.util.Random;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.api.io.TempDir;

/** Tests host directories that are shared with a running guest. */
@Tag("linux-portable")
@Timeout(300)
@ExtendWith(PortableNodes.Pair.class)
class PortableDirectoryTest {
    private static final int MEMORY_MIB = 128;
    private static PortableNodes pair;

    @TempDir
    Path host;

    @BeforeAll
    static void nodes(PortableNodes given) {
        pair = given;
    }

    /** Writes a file larger than the guest's memory, and returns its MD5. */
    private static String large(Path file) throws Exception {
        MessageDigest digest = MessageDigest.getInstance("MD5");
        byte[] part = new byte[1 << 20];
        Random random = new Random(7);
        try (OutputStream out = Files.newOutputStream(file)) {
            for (int i = 0; i < MEMORY_MIB + 8; i++) {
                random.nextBytes(part);
                digest.update(part);
                out.write(part);
            }
        }
        return HexFormat.of().formatHex(digest.digest());
    }

    private static boolean isServed() {
        return ProcessHandle.allProcesses()
                .map(process -> process.info().commandLine().orElse(""))
                .anyMatch(line -> line.contains("virtiofsd") && line.contains("vms/shared/folder-"));
    }

    @Test
    void sharedDirectoryIsInSyncAndTheGuestCannotLeaveIt() throws Exception {
        Path directory = shareAndCheck();
        String file = host.resolve("shared.smolmachine").toString();
        pair.cli().run("pack", "shared", "-o", file, "--level", "1").ok();
        pair.remove("shared");

        String data = directory.resolve("d") + ":/data";
        pair.cli().run("run", "--apply-declared", file, "-v", data).refused(2, "declares a host directory at /ro,");
        pair.cli()
                .run("run", "--apply-declared", file, "-v", data, "-v", directory + ":/ro")
                .ok();
        assertEquals(
                "guest\nrefused\n",
                pair.shell(
                        "shared",
                        "touch /data/new; cat /ro/mine; mount -o remount,rw /ro; touch /ro/x 2>&- || echo refused"));
        assertTrue(Files.exists(directory.resolve("d/new")));
        pair.remove("shared");
    }

    /** Leaves the VM running, and returns its host directory. */
    private Path shareAndCheck() throws Exception {
        Path directory = Files.createDirectories(host.resolve("a folder, of mine"));
        Path secret = Files.writeString(host.resolve("secret"), "not for guests");
        Files.createSymbolicLink(directory.resolve("out"), secret);
        Files.createSymbolicLink(directory.resolve("up"), Path.of("../secret"));
        Files.writeString(directory.resolve("file"), "old");
        String md5 = large(directory.resolve("large"));
        String memory = MEMORY_MIB + "MiB";
        pair.run(
                        "-d",
                        "--name",
                        "shared",
                        "--memory",
                        memory,
                        "-v",
                        directory + ":/data",
                        "-v",
                        directory + "/:/ro:ro",
                        "busybox",
                        "sleep",
                        "100000")
                .ok();
        pair.awaitReady("shared");

        assertEquals("old", pair.shell("shared", "cat /data/file"));
        Files.writeString(directory.resolve("file"), "new and longer");
        assertEquals("new and longer", pair.shell("shared", "cat /data/file"));
        pair.shell("shared", "echo guest >/data/mine; mkdir /data/d; mv /data/file /data/d/");
        assertEquals("guest\n", Files.readString(directory.resolve("mine")));
        assertTrue(Files.exists(directory.resolve("d/file")));
        assertTrue(pair.shell("shared", "md5sum /data/large").startsWith(md5));
        assertEquals("no\nno\n", pair.shell("shared", "cat /data/out 2>&- || echo no; cat /data/up 2>&- || echo no"));
        String write = "mount -o remount,rw /ro; touch /ro/x 2>&- || echo refused; rm /ro/mine 2>&- || echo refused";
        assertEquals("refused\nrefused\n", pair.shell("shared", write));
        assertFalse(Files.exists(directory.resolve("x")));

        assertEquals(
                directory.toString(),
                pair.vm("shared").path("volumes").path(0).path("folder").asText());
        pair.cli().run("migrate", "shared", "--to", pair.second().name()).refused(6, "mounts a host directory");

        Path file = directory.resolve("d/file");
        pair.run("--rm", "-v", file + ":/file", "busybox", "true").refused(125, "while VM shared writes to");
        pair.run("--rm", "-v", file + ":/file:nolock", "busybox", "sh", "-c", "echo written >/file")
                .ok();
        assertEquals("written\n", Files.readString(file));

        return directory;
    }

    @Test
    @Tag("soak")
    void sharedDirectorySurvivesRestartsAndIsLeftOutOfBundles() throws Exception {
        Path directory = shareAndCheck();
        // The guest notices neither the node's death nor its restart.
        LocalCluster.killNode(pair.first());
        pair.nodes().start(pair.first());
        pair.nodes().awaitState(pair.first(), "member", PortableNodes.LIMIT_MS);
        pair.awaitReady("shared");
        assertEquals("guest\n", pair.shell("shared", "cat /data/mine"));

        pair.cli().run("stop", "shared").ok();
        pair.awaitState("shared", "stopped");
        eventually("virtiofsd has exited", () -> !isServed());
        Files.writeString(directory.resolve("mine"), "meanwhile");
        pair.cli().run("start", "shared").ok();
        pair.awaitReady("shared");
        assertEquals("meanwhile", pair.shell("shared", "cat /ro/mine; echo inside >/root/own"));

        String file = host.resolve("shared.smolmachine").toString();
        pair.cli().run("pack", "shared", "-o", file, "--with-state").refused(6, "mounts a host directory");
        pair.cli().run("clone", "shared").refused(6, "mounts a host directory");
        pair.cli().run("pack", "shared", "-o", file).ok();
        pair.remove("shared");
        Cli.Answer run = pair.cli()
                .run("run", file, "-v", directory.resolve("d") + ":/data")
                .ok();
        assertTrue(
                run.err().contains("stardust run --apply-declared -v /HOST/DIRECTORY:/ro:ro " + file), run.toString());
        assertEquals("inside\nfile\n", pair.shell("shared", "cat /root/own; ls /data; ls /ro"));
        pair.remove("shared");
        eventually("virtiofsd has exited", () -> !isServed());
        assertTrue(Files.exists(directory.resolve("mine")), "the host directory was deleted with the VM");
    }

    @Test
    void invalidHostDirectoryIsRefusedWithAReason() throws Exception {
        pair.run("--rm", "-v", host + "/missing:/data", "busybox", "true")
                .refused(125, "does not exist: create it first");
        pair.run("--rm", "-v", "/dev/null:/data", "busybox", "true").refused(125, "is not a directory");
        pair.run("--rm", "--host", pair.second().name(), "-v", host + ":/data", "busybox", "true")
                .refused(125, "is on this machine");
    }

    @Test
    @Tag("soak")
    void snapshotOmitsTheHostDirectoryAndItsRestoreBoots() throws Exception {
        Cli cli = pair.cli();
        pair.run("-d", "--name", "bound", "-v", host + ":/data", "busybox", "sleep", "1000")
                .ok();
        pair.shell("bound", "echo early | tee /root/file /data/file /run/file");
        assertTrue(cli.run("snapshot", "create", "bound").ok().err().contains("A restore boots the VM"));
        cli.run("snapshot", "create", "bound", "--type", "memory").refused(6, "mounts a host directory");
        pair.shell("bound", "echo late | tee /root/file /data/file");

        String output = cli.run("snapshot", "restore", "bound", "bound-1").ok().out();

        assertTrue(output.contains("It boots from the saved disks"), output);
        assertEquals("early\nlate\n", pair.shell("bound", "cat /root/file /data/file; [ ! -e /run/file ]"));
        pair.remove("bound");
        cli.run("clone", "bound-2", "--name", "unbound").ok();
        assertEquals("late\n", pair.shell("unbound", "cat /root/file; ls /data"));
        pair.remove("unbound");
        cli.run("snapshot", "rm", "bound-1", "bound-2").ok();
    }
}
