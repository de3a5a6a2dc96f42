package dev.stardust.vm.guest.agent;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.vm.spec.GuestSetup;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Tests how the real agent applies guest settings, in a private mount namespace with its own {@code /etc}. */
final class SetUpTest {
    private static final long LIMIT_S = 30;

    @TempDir
    Path dir;

    private static <T> T await(CompletionStage<T> stage) throws Exception {
        return stage.toCompletableFuture().get(LIMIT_S, TimeUnit.SECONDS);
    }

    private static List<String> mounts(TestAgent process, String directory) throws Exception {
        return Files.readAllLines(Path.of("/proc/" + process.pid() + "/mounts")).stream()
                .filter(line -> line.split(" ")[1].equals(directory))
                .toList();
    }

    @Test
    void appliesHostsDnsTmpfsAndReadOnlyRootAndKeepsExistingEntries() throws Exception {
        Path program = TestAgent.copy(dir);
        Path etc = Files.createDirectories(dir.resolve("etc"));
        Files.writeString(etc.resolve("hosts"), "127.0.0.1 localhost\n10.9.9.9 gone # stardust\n10.0.0.1 mine");
        Files.writeString(etc.resolve("passwd"), "root:x:0:0:root:/root:/bin/sh\n");
        List<String> apart = List.of(
                "unshare",
                "--map-root-user",
                "--mount",
                "--propagation=private",
                "sh",
                "-c",
                // A separate mount keeps the agent's directory writable when the root becomes read-only.
                "mount --bind " + dir + " " + dir + " && mount --bind " + etc + " /etc && exec \"$@\"",
                "sh");
        GuestSetup setup = new GuestSetup(
                null, Map.of("db", "10.0.0.5"), List.of("9.9.9.9"), Map.of("/mnt", "size=1m,exec"), true, null, null);
        try (TestAgent process = TestAgent.start(apart, program, dir);
                GuestAgent agent = process.connect()) {
            await(agent.setUp(setup, "/tmp"));
            assertEquals(
                    "127.0.0.1 localhost\n10.0.0.1 mine\n10.0.0.5 db # stardust\n",
                    Files.readString(etc.resolve("hosts")));
            assertEquals("nameserver 9.9.9.9\n", Files.readString(etc.resolve("resolv.conf")));
            await(agent.setUp(setup, "/tmp")); // Repeating the call changes nothing.
            assertEquals(1, mounts(process, "/mnt").size());
            String memory = mounts(process, "/mnt").get(0);
            assertTrue(memory.contains(" tmpfs rw,nosuid,nodev,") && memory.contains("size=1024k"), memory);
            assertTrue(
                    mounts(process, "/").get(0).contains(" ro,"),
                    mounts(process, "/").toString());
        }
        try (TestAgent process = TestAgent.start(apart, program, dir);
                GuestAgent agent = process.connect()) {
            GuestSetup nowhere = new GuestSetup(null, Map.of("gw", "host-gateway"), null, null, null, null, null);
            ExecutionException refused =
                    assertThrows(ExecutionException.class, () -> await(agent.setUp(nowhere, null)));
            assertTrue(refused.getMessage().contains("/etc/hosts"), refused.getMessage());
        }
    }
}
