package dev.stardust.chaos;

import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chaos.Cli.Answer;
import dev.stardust.ops.cli.demo.GuestLog;
import dev.stardust.ops.cli.demo.LocalCluster;
import dev.stardust.ops.cli.demo.LocalCluster.Member;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** The main path of the archive. {@code stardust soak packages} covers the service, upgrades and removal. */
class ArchiveTest {
    private static final int TIMEOUT_S = 300;

    @TempDir
    Path directory;

    @Test
    void runsAVmWithItsOwnRuntimeAndClassArchivesWhereverItIsUnpacked() throws Exception {
        Path home = unpack();
        assertTrue(Files.exists(home.resolve("share/man/man1/stardust-node-start.1.gz")));
        assertTrue(Files.readString(home.resolve("share/bash-completion/completions/stardust"))
                .contains("migrate"));
        String loaded = stardust(home, Map.of("JDK_JAVA_OPTIONS", "-Xlog:class+load"), "--version")
                .out();
        assertTrue(loaded.contains("dev.stardust.ops.cli.Main source: shared objects file"));
        assertTrue(loaded.lines().anyMatch(line -> line.matches("stardust \\d+\\.\\d+\\.\\d+\\S* \\(commit \\S+\\)")));

        try (LocalCluster cluster = new LocalCluster(directory)) {
            Member node = cluster.add("node-1", "127.0.0.1", LocalCluster.freePortBase(1), jvm -> {
                List<String> command =
                        new ArrayList<>(List.of(home.resolve("bin/stardust").toString(), "node", "start"));
                command.addAll(jvm.subList(jvm.indexOf("dev.stardust.ops.node.NodeMain") + 1, jvm.size()));
                return command;
            });
            cluster.form(TIMEOUT_S * 1_000);
            stardust(home, Cli.of(cluster, node).environment(), "run", "--name", "a", "--memory", "32MiB");
            eventually(
                    "the guest prints a heartbeat",
                    () -> GuestLog.read(node.serialLog("a")).last().isPresent());
            assertRunsFrom(home, "node", LocalCluster.nodeProcesses(node).get(0).pid());
            assertRunsFrom(
                    home, "worker", LocalCluster.workerProcesses(node).get(0).pid());
        }
    }

    @Test
    void installRejectsBadOptionsBeforeItBuilds() throws Exception {
        String launcher = Cli.home().resolve("stardust").toString();
        assertEquals(
                2,
                Cli.finish(List.of(launcher, "install", "--prefix"), Map.of(), TIMEOUT_S)
                        .code());
        Cli.finish(List.of(launcher, "install", "--prefix", directory + "/a:b"), Map.of(), TIMEOUT_S)
                .refused(6, "does not allow ':'");
    }

    /** Does not call the launcher, which could rebuild the jars while other tests use them. */
    private Path unpack() throws IOException, InterruptedException {
        Path home = Files.createDirectory(directory.toRealPath().resolve("my tools"));
        String script =
                """
                root=$1
                source "$root/scripts/build.sh"
                source "$root/packaging/package.sh"
                class_lists=$2 # Short lists save a minute.
                for kind in cli node worker; do echo dev/stardust/ops/cli/Main >"$2/$kind.classes"; done
                write_packages "$2" tar
                tar -xf "$2"/*.tar.gz -C "$2" --strip-components=1
                """;
        Cli.finish(List.of("bash", "-euc", script, "bash", Cli.home().toString(), home.toString()), Map.of(), TIMEOUT_S)
                .ok();
        return home;
    }

    private static Answer stardust(Path home, Map<String, String> environment, String... args)
            throws IOException, InterruptedException {
        List<String> command = new ArrayList<>(List.of(
                "env", "STARDUST_RESIDENT=off", home.resolve("bin/stardust").toString()));
        command.addAll(List.of(args));
        return Cli.finish(command, environment, TIMEOUT_S).ok();
    }

    /** A JVM unmaps a class archive that it rejects. */
    private static void assertRunsFrom(Path home, String kind, long pid) throws IOException {
        String maps = Files.readString(Path.of("/proc/" + pid + "/maps"));
        assertTrue(maps.contains(home + "/runtime/bin/java"), maps);
        assertTrue(maps.contains(home + "/archives/" + kind + ".jsa"), maps);
    }
}
