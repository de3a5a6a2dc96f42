package dev.stardust.chaos.linux;

import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chaos.Cli;
import dev.stardust.chaos.Markers;
import dev.stardust.chaos.Teardown;
import dev.stardust.chunk.store.file.SealedJson;
import dev.stardust.cluster.kv.StateCipher;
import dev.stardust.ops.cli.demo.LocalCluster;
import dev.stardust.ops.cli.demo.LocalCluster.Member;
import dev.stardust.ops.resource.Clusters;
import dev.stardust.ops.setup.local.LocalNode;
import dev.stardust.vm.platform.DataLayout;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** Encrypts two hosts whose nodes are killed meanwhile, and then rotates, loses and recovers their keys. */
@Tag("soak")
@Tag("linux-portable")
@Timeout(900)
class EncryptionKeysTest {
    private static final int LIMIT_MS = PortableNodes.LIMIT_MS;

    @TempDir
    Path directory;

    private final Teardown teardown = new Teardown();
    private final int ports = LocalCluster.freePortBase(2);
    private Markers markers;
    private LocalCluster nodes;

    @BeforeEach
    void prepare() throws IOException {
        markers = new Markers(directory);
        nodes = teardown.add(new LocalCluster(directory, List.of("--hypervisor", "qemu")));
    }

    @AfterEach
    void stop() {
        teardown.close();
    }

    private Cli.Answer cli(Member member, String line) throws Exception {
        return Cli.of(nodes, member).run(line.split(" ", -1));
    }

    private static void configure(Member member, String... lines) throws IOException {
        Files.write(Files.createDirectories(member.data()).resolve("node.yaml"), List.of(lines));
    }

    private Path newMasterKey(String name) throws IOException {
        return Files.writeString(directory.resolve(name), UUID.randomUUID() + "\n");
    }

    private void restart(Member member) throws IOException {
        LocalCluster.killNode(member);
        nodes.start(member);
        nodes.awaitState(member, "member", LIMIT_MS);
    }

    private void assertStartFails(Member member, String reason) throws Exception {
        LocalCluster.killNode(member);
        assertEquals(6, nodes.start(member).waitFor());
        String log = Files.readString(member.data().resolve("node.log"));
        assertTrue(log.substring(log.lastIndexOf("stardust: ")).contains(reason), log);
    }

    private void importVolume(Member member) throws Exception {
        Path files = Files.createDirectory(directory.resolve("files"));
        Files.move(markers.file("disk"), files.resolve("disk"));
        cli(member, "volume import disk " + files).ok();
        cli(member, "volume export disk " + directory + "/disk.ext4").ok();
    }

    private void assertVolumeIsIntact(Member member) throws Exception {
        Path copy = directory.resolve(UUID.randomUUID() + ".ext4");
        cli(member, "volume export disk " + copy).ok();
        assertEquals(-1, Files.mismatch(directory.resolve("disk.ext4"), copy));
        assertEquals("", markers.findIn(member.data()));
    }

    @Test
    void encryptionResumesAfterNodesAreKilled() throws Exception {
        Member first = nodes.add(1, ports);
        Member second = nodes.add(2, ports);
        configure(first, "master-key-file: " + newMasterKey("one"));
        configure(second, "master-key-command: cat " + newMasterKey("two"));
        nodes.form(LIMIT_MS);
        importVolume(first);
        cli(
                        first,
                        "node label node-1 secret="
                                + markers.text("label", UUID.randomUUID().toString()))
                .ok();
        String control = markers.findIn(second.data());
        assertTrue(control.contains("disk in segments/") && control.contains("label in raft/"), control);
        cli(first, "cluster export-key " + directory + "/recovery").ok();

        for (Member victim : nodes.members()) {
            nodes.client(first).post("/cluster/encryption", Map.of());
            eventually("the host switches", () -> DataLayout.isEncrypted(victim.data()));
            restart(victim);
            assertNotEquals(
                    "encrypted",
                    cli(first, "cluster encrypt --status -o json")
                            .json()
                            .path("state")
                            .asText());
        }
        assertTrue(cli(second, "cluster encrypt").ok().out().contains("the cluster is encrypted"));
        assertVolumeIsIntact(first);
        assertVolumeIsIntact(second);

        newMasterKey("two");
        assertTrue(cli(first, "cluster rotate-key").ok().out().matches("(?s)node-1 still .*node-2 now .*"));
        Files.delete(directory.resolve("two"));
        cli(first, "cluster rotate-key").refused(6, "node-2", "exit code 1");
    }

    @Test
    void wrongOrMissingKeysDestroyNothing() throws Exception {
        Member host = nodes.add(1, ports);
        String master = "master-key-file: " + newMasterKey("master");
        configure(host, master);
        nodes.form(LIMIT_MS);
        importVolume(host);
        cli(host, "cluster export-key " + directory + "/master").refused(2, "new file");
        cli(host, "cluster export-key " + directory + "/recovery").ok();
        cli(host, "cluster encrypt").ok();
        cli(host, "cluster backup " + directory + "/backup").ok();
        assertEquals(
                StateCipher.VERSION,
                SealedJson.read(
                                directory.resolve("backup"),
                                Clusters.Backup.KIND,
                                Clusters.Backup.VERSION,
                                Clusters.Backup.class)
                        .entries()[0]);

        configure(host, "name: node-1");
        assertStartFails(host, "no master key");
        newMasterKey("master");
        configure(host, master);
        assertStartFails(host, "another master key");
        configure(host, master, "recovery-key-file: " + directory + "/recovery");
        restart(host);

        cli(host, "cluster restore --yes " + directory + "/backup").ok();
        assertVolumeIsIntact(host);

        Member keyless = nodes.add("node-2", "127.0.0.1", ports + 10, command -> command.stream()
                .map(argument -> argument.equals("node-2") ? "node-1" : argument)
                .toList());
        nodes.start(keyless);
        nodes.awaitState(keyless, "standby", LIMIT_MS);
        cli(keyless, "cluster join 127.0.0.1:" + ports).refused(6, "--master-key-file");

        LocalCluster.killNode(keyless);
        configure(keyless, master);
        nodes.start(keyless);
        nodes.awaitState(keyless, "standby", LIMIT_MS);
        cli(keyless, "cluster join 127.0.0.1:" + ports).refused(4, "node-1"); // The name is taken.
        assertFalse(DataLayout.isEncrypted(keyless.data()) || Files.exists(DataLayout.keys(keyless.data())));
        cli(keyless, "cluster init").ok();
        assertTrue(cli(keyless, "cluster encrypt --status").ok().out().contains("not encrypted"));
    }

    @Test
    void bootFilesLeaveTheDiskAndVmsStartAfterARebootWithADamagedMark() throws Exception {
        Member host = nodes.add(1, ports);
        configure(host, "master-key-file: " + newMasterKey("master"));
        nodes.form(LIMIT_MS);
        Path kernel = Files.writeString(
                MultibootGuest.build(directory),
                markers.text("kernel", UUID.randomUUID().toString()),
                StandardOpenOption.APPEND);
        Path module = Files.writeString(
                directory.resolve("module"),
                markers.text("module", UUID.randomUUID().toString()));
        String files = " --kernel " + kernel + " --module " + module;
        boot(host, "run --name old" + files, "old");
        assertEquals("kernel in vms/old/kernel\nmodule in vms/old/module-0", markers.findIn(host.data()));

        Files.createDirectory(host.data().resolve("abandoned-raft-1"));
        cli(host, "cluster export-key " + directory + "/recovery").ok();
        assertTrue(cli(host, "cluster encrypt").ok().out().contains("abandoned-raft-1 is unused"));
        boot(host, "run --name new" + files, "new");
        assertEquals("", markers.findIn(host.data()));

        LocalCluster.killHost(host);
        LocalNode.removeSharedMemory(host.data());
        Path mark = DataLayout.encryptionMark(host.data());
        String intact = Files.readString(mark);
        Files.writeString(mark, "");
        restart(host);
        boot(host, "start old", "old");
        boot(host, "start new", "new");
        assertEquals(intact, Files.readString(mark));
        assertEquals("", markers.findIn(host.data()));
        assertEquals("", markers.findIn(DataLayout.bootFiles(host.data())));
    }

    /** Checks that the guest prints its module, and deletes the log, which is never encrypted. */
    private void boot(Member host, String command, String vm) throws Exception {
        cli(host, command).ok();
        eventually(() -> assertEquals(
                "ended", nodes.client(host).get("/vms/" + vm).path("state").asText()));
        assertTrue(markers.findIn(host.vmDirectory(vm)).contains("module in serial.log"));
        Files.delete(host.serialLog(vm));
    }
}
