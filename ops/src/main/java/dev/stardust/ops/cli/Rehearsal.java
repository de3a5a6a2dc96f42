package dev.stardust.ops.cli;

import dev.stardust.cluster.background.ShutdownHook;
import dev.stardust.ops.cli.demo.GuestLog;
import dev.stardust.ops.cli.demo.LocalCluster;
import dev.stardust.ops.cli.demo.LocalCluster.Member;
import dev.stardust.ops.cli.demo.ProcessTable;
import dev.stardust.ops.setup.launch.Installation;
import dev.stardust.ops.setup.launch.Installation.Jvm;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;

/**
 * The training run for the JVM class data archives (AppCDS) that speed up start-up. It runs common commands on two
 * temporary nodes. The CLI, the first node and its worker each write their archive on exit.
 */
public final class Rehearsal {
    private static final int START_TIMEOUT_MS = 120_000;
    private static final int GUEST_TIMEOUT_MS = 60_000;
    private static final int END_TIMEOUT_MS = 60_000;
    private static final int IMAGE_BYTES = 2 << 20;

    private final LocalCluster cluster;
    private final Member first;
    private final Member second;

    private Rehearsal(Path directory, Path archives) throws IOException {
        cluster = new LocalCluster(directory);
        int portBase = LocalCluster.freePortBase(2);
        first = cluster.add("node-1", "127.0.0.1", portBase, command -> {
            List<String> writing = new ArrayList<>(command);
            writing.removeIf(option -> option.startsWith("-XX:SharedArchiveFile="));
            writing.addAll(1, Installation.writingArchives(archives, Jvm.NODE));
            return writing;
        });
        second = cluster.add(2, portBase);
    }

    /** Argument: the directory for the archives. */
    public static void main(String[] args) throws IOException {
        Path directory = Files.createTempDirectory("stardust-rehearsal-");
        Rehearsal rehearsal = new Rehearsal(directory, Path.of(args[0]).toAbsolutePath());
        ShutdownHook.add("clean-up", () -> rehearsal.cleanUp(directory));
        rehearsal.run(directory);
        System.exit(0);
    }

    private void run(Path directory) throws IOException {
        cluster.formWithTls(START_TIMEOUT_MS);
        Path image = directory.resolve("image.raw");
        byte[] bytes = new byte[IMAGE_BYTES];
        new Random(1).nextBytes(bytes);
        Files.write(image, bytes);
        Files.writeString(Files.createDirectory(directory.resolve("tree")).resolve("file"), "small");
        store(directory.resolve("store").toString(), image, directory.resolve("exported"));
        stardust("image", "import", "--name", "image", image.toString());
        stardust("image", "ls");
        stardust("cluster", "status");
        stardust("node", "ls");
        if (hasHypervisor()) {
            guests();
        }
        stardust("ps");
        end();
    }

    private static void store(String store, Path image, Path exported) {
        here("image", "import", "--store", store, "--name", "image", image.toString());
        here("image", "ls", "--store", store);
        here("image", "stats", "--store", store);
        here("image", "export", "--store", store, "image", exported.toString());
        here("image", "scrub", "--store", store);
        here(
                "files",
                "import",
                "--store",
                store,
                "--name",
                "tree",
                image.getParent().resolve("tree").toString());
        here("files", "ls", "--store", store, "tree");
        here("volume", "create", "--store", store, "v", "--image", "image");
        here("volume", "write", "--store", store, "v", image.toString());
        here("volume", "clone", "--store", store, "v", "w");
        here("volume", "ls", "--store", store);
        here("volume", "rm", "--store", store, "v", "w");
        here("image", "rm", "--store", store, "image", "tree");
        here("image", "gc", "--store", store);
    }

    private boolean hasHypervisor() {
        return !cluster.client(first)
                .get("/nodes")
                .path(0)
                .path("hypervisors")
                .asText()
                .isEmpty();
    }

    private void guests() {
        String guest = "ws_mib=4 rate_mibs=10 tick_us=1000 hb_ms=50 disk_kibs=256 disk_ws_mib=1";
        stardust(
                "run",
                "--name",
                "a",
                "--memory",
                "32MiB",
                "--image",
                "image",
                "--args",
                guest,
                "--host",
                "node-1",
                "--save-base",
                "base");
        works("a", first);
        stardust("ps");
        stardust("inspect", "a");
        stardust("logs", "a");
        stardust("run", "--name", "b", "--base", "base", "--host", "node-1");
        works("b", first);
        for (String vm : List.of("a", "b")) {
            stardust("migrate", vm, "--to", "node-2");
            works(vm, second);
            stardust("migrate", vm, "--to", "node-1");
            works(vm, first);
        }
        states();
        stardust("stop", "a");
        stardust("rm", "a");
        stardust("rm", "--force", "b");
    }

    private void states() {
        String file = cluster.directory().resolve("a.smolmachine").toString();
        stardust("snapshot", "create", "a");
        stardust("snapshot", "ls");
        stardust("pack", "a-1", "-o", file);
        stardust("run", file, "--name", "c", "--host", "node-2");
        stardust("clone", "a-1", "--name", "d", "--host", "node-1");
        stardust("rm", "--force", "c", "d");
        // These fail because the test guest has no agent, but they load most of the classes that they need.
        Main.run(toFirst("exec", "a", "true"));
        Main.runTyped(toFirst("run", "--rm", "image", "true"));
    }

    private static void works(String vm, Member host) {
        LocalCluster.await(
                vm + " is running on " + host.name(), GUEST_TIMEOUT_MS, () -> GuestLog.read(host.serialLog(vm))
                        .last()
                        .map(beat -> beat.diskChecked() > 0)
                        .orElse(false));
    }

    private void stardust(String... words) {
        here(toFirst(words));
    }

    private String[] toFirst(String... words) {
        List<String> args = new ArrayList<>(List.of(words));
        // Options after the guest command would be passed to that command.
        args.addAll(
                words[0].equals("exec") || words[0].equals("run") ? 1 : words.length,
                List.of(
                        "--node",
                        first.address() + ":" + first.portBase(),
                        "--token-file",
                        cluster.tokenFile().toString()));
        return args.toArray(String[]::new);
    }

    /** Runs a command in this process and fails unless it succeeds. */
    private static void here(String... words) {
        int code = Main.run(words);
        if (code != 0) {
            throw new IllegalStateException("stardust " + String.join(" ", words) + " exited with code " + code);
        }
    }

    /** Uses SIGTERM, because a killed JVM writes no archive. The node stops first, so that it starts no new worker. */
    private void end() {
        for (List<ProcessTable.Found> processes :
                List.of(LocalCluster.nodeProcesses(first), LocalCluster.workerProcesses(first))) {
            processes.forEach(p -> ProcessHandle.of(p.pid()).ifPresent(ProcessHandle::destroy));
            LocalCluster.await("the archives are written", END_TIMEOUT_MS, () -> processes.stream()
                    .noneMatch(p -> ProcessHandle.of(p.pid()).isPresent()));
        }
    }

    private void cleanUp(Path directory) {
        cluster.close();
        LocalCluster.deleteTree(directory);
    }
}
