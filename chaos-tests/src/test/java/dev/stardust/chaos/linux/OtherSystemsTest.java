package dev.stardust.chaos.linux;

import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chaos.Cli;
import dev.stardust.hypervisor.libc.HostFacts;
import dev.stardust.hypervisor.libc.HostSystem;
import dev.stardust.hypervisor.libc.JvmOptions;
import dev.stardust.ops.cli.demo.LocalCluster;
import dev.stardust.ops.cli.demo.ProcessTable;
import java.io.InputStream;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.ExtendWith;

/** Runs a node that treats this Linux as macOS or Windows, and so must not call Linux's C library. */
@Tag("soak")
@Tag("linux-portable")
@Timeout(300)
@ExtendWith(PortableNodes.Pair.class)
class OtherSystemsTest {
    @Test
    void linuxBundleRoundTripsThroughSimulatedWindows(PortableNodes pair) throws Exception {
        thereAndBack(pair, "windows");
    }

    @Test
    void linuxBundleRoundTripsThroughSimulatedMacos(PortableNodes pair) throws Exception {
        thereAndBack(pair, "macos");
    }

    private static void thereAndBack(PortableNodes pair, String system) throws Exception {
        Path directory = Files.createTempDirectory("stardust-other-");
        String out = directory.resolve("out.smolmachine").toString();
        String back = directory.resolve("back.smolmachine").toString();
        pair.run("-d", "--memory", "128MiB", "--name", "abroad", "busybox", "httpd", "-f", "-h", "/root")
                .ok();
        pair.shell("abroad", "echo goods >/root/state; sync");
        pair.cli().run(JvmOptions.ofNative(), "pack", "abroad", "-o", out).ok();
        pair.remove("abroad");
        try (LocalCluster nodes = new LocalCluster(directory)) {
            LocalCluster.Member node = nodes.add(
                    "else",
                    "127.0.0.1",
                    LocalCluster.freePortBase(1),
                    command -> PortableNodes.emulating(
                            Stream.concat(Stream.of(HostSystem.VARIABLE + "=" + system), command.stream())
                                    .toList()));
            nodes.form(PortableNodes.LIMIT_MS);
            Cli cli = Cli.of(nodes, node);
            int port = PortableNodes.freePort();
            Cli.Answer run = cli.run(JvmOptions.ofNative(), "run", out, "-p", port + ":80")
                    .ok();
            assertTrue(run.out().contains("booted from its disks"), run::toString);
            cli.run(
                            "exec",
                            "abroad",
                            "sh",
                            "-c",
                            "echo more >>/root/state; until wget -qO- 127.0.0.1/state; do sleep 1; done")
                    .ok();
            try (InputStream page =
                    URI.create("http://127.0.0.1:" + port + "/state").toURL().openStream()) {
                assertEquals("goods\nmore\n", new String(page.readAllBytes(), StandardCharsets.UTF_8));
            }
            // QEMU's gateway address is the host's loopback, where the same port is open.
            cli.run("exec", "abroad", "sh", "-c", "! timeout 2 wget -qO- 10.0.2.2:" + port + "/state")
                    .ok();
            cli.run("snapshot", "create", "abroad").refused(6, "Linux", "--type disk");

            LocalCluster.killNode(node);
            nodes.start(node);
            eventually(
                    "the restarted node reports the VM as ready",
                    () -> nodes.client(node).get("/vms/abroad").path("ready").asBoolean());
            cli.run(JvmOptions.ofNative(), "pack", "abroad", "-o", back, "--disk-only")
                    .ok();

            ProcessHandle worker = ProcessHandle.of(
                            LocalCluster.workerProcesses(node).get(0).pid())
                    .orElseThrow();
            ProcessHandle qemu = worker.children().findAny().orElseThrow();
            worker.destroyForcibly();
            eventually(
                    "the killed worker's QEMU has exited",
                    () -> HostFacts.HERE.startOf(qemu.pid()).isEmpty());

            pair.cli().run(JvmOptions.ofNative(), "run", back).ok();
            assertEquals("goods\nmore\n", pair.shell("abroad", "cat /root/state"));
            pair.remove("abroad");
        } finally {
            ProcessTable.inDirectory("qemu", directory.resolve("else/vms/abroad"))
                    .forEach(pid -> ProcessHandle.of(pid).ifPresent(ProcessHandle::destroyForcibly));
            LocalCluster.deleteTree(directory);
        }
    }
}
