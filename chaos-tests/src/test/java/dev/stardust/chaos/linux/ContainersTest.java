package dev.stardust.chaos.linux;

import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.chaos.Cli;
import dev.stardust.chaos.External;
import dev.stardust.chaos.Operator;
import dev.stardust.chaos.everyday.Expected;
import dev.stardust.chaos.everyday.Row;
import dev.stardust.chunk.volume.DiskUsage;
import dev.stardust.ops.cli.demo.LocalCluster;
import java.io.IOException;
import java.math.BigInteger;
import java.net.ConnectException;
import java.net.Socket;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.FutureTask;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/** Runs real containers on one node. */
@Timeout(600)
class ContainersTest {
    private static final String RUN = "run --runtime container ";

    private static ContainerHosts hosts;
    private static Operator user;

    /** Not in {@code @BeforeAll}, so that each test counts as "not run here" on a host without containers. */
    @BeforeEach
    void startOnce() throws Exception {
        if (hosts == null) {
            hosts = new ContainerHosts(0);
            user = hosts.add().start();
        }
    }

    @AfterEach
    void removeContainers() {
        if (user == null) {
            return;
        }
        user.get("/vms").forEach(vm -> user.nodes()
                .client(user.at())
                .delete("/vms/" + vm.path("name").asText() + "?force=true"));
    }

    @AfterAll
    static void stop() throws IOException {
        if (hosts != null) {
            hosts.close();
        }
    }

    private static void assertRefused(String reason, Cli.Answer answer) {
        assertNotEquals(0, answer.code(), answer::toString);
        assertTrue(answer.err().contains(reason), answer::toString);
    }

    /** Waits until the container's web server returns its /etc/passwd on the published port 8080. */
    static void awaitPage(String address) {
        awaitPage(address, 8080);
    }

    private static void awaitPage(String address, int port) {
        eventually("the published port serves the page", () -> {
            try (Socket socket = new Socket(address, port)) {
                socket.setSoTimeout(10_000);
                socket.getOutputStream().write("GET /passwd HTTP/1.0\r\n\r\n".getBytes(StandardCharsets.US_ASCII));
                return new String(socket.getInputStream().readAllBytes(), StandardCharsets.US_ASCII)
                        .contains("ann:x:1000");
            }
        });
    }

    @Test
    void memoryLimitKillsTheProcessThatExceedsIt() throws Exception {
        ContainerRequirements.assumeController("memory");
        user.out(RUN + "-d --name small -m 64MiB --net none box sleep 999");
        assertEquals(
                "0\n137\n",
                user.shell(
                        "small",
                        "for mib in 10 100; do busybox dd if=/dev/zero of=/dev/null bs=${mib}M count=1; echo $?; done"));
        user.out("kill small");
        user.await("/vms/small", "exitCode", "137");
        assertFalse(user.out("logs small").contains("out of memory"), "the command was not the OOM killer's victim");

        Cli.Answer greedy = user.type(
                RUN + "--name greedy -m 64MiB --net none box busybox dd if=/dev/zero of=/dev/null bs=100M count=1");
        assertEquals(137, greedy.code(), greedy::toString);
        assertTrue(greedy.err().contains("out of memory"), greedy::toString);
        user.await("/vms/greedy", "reason", "out of memory");
    }

    @Test
    void heldCommandRunsOnlyAfterItsRelease(@TempDir Path directory) throws Throwable {
        new HeldStartChecks(user.nodes().client(user.at()), user.cli(), "image: box, runtime: container")
                .run(directory, () -> {});
    }

    @Test
    void containerIsIsolatedAndHasItsPortAndVolume() throws Exception {
        user.out(RUN
                + "-d --name site -m 64MiB --read-only -p 8080:80 -p 80 -v kept:/data box busybox httpd -f -h /etc");
        awaitPage(user.at().address());
        int free = user.get("/vms/site").at("/ports/1/hostPort").asInt();
        assertEquals(
                "80/tcp -> 127.0.0.1:" + free,
                user.out("port site").lines().toList().get(1));
        assertThrows(ConnectException.class, () -> new Socket(user.at().address(), free).close());
        user.out("exec site /proc/self/exe --listens 80");
        int api = user.at().portBase();
        assertRefused("cannot publish port " + api, user.type(RUN + "-d -p " + api + ":80 box sleep 999"));
        assertEquals(
                System.getProperty("os.version") + "\nshifted\neth0\nlo\n",
                user.shell(
                        "site",
                        """
        uname -r; echo saved >/data/file
        read inside outside count </proc/self/uid_map; test $outside -gt 65535 && echo shifted
        ls /sys/class/net
                        grep -q "Seccomp:.2" /proc/self/status && ! busybox adjtimex >/dev/null || echo unfiltered
        """));
        assertRefused("is a container", user.type("snapshot create site --type memory"));
        List<ProcessHandle> processes = hosts.processes("node-1", "site");
        assertTrue(processes.stream()
                .anyMatch(each -> each.info().command().orElse("").endsWith("/systemd-nspawn")));
        removeContainers();
        ContainerHosts.awaitExit(processes);
        assertEquals("saved\n", user.out(RUN + "--rm --net none -v kept:/data:ro box cat /data/file"));
        hosts.awaitReleased("site");
    }

    @Test
    void fullDisksAreReportedAndDeletedFilesReturnTheirSpace() throws Exception {
        user.out(RUN + "-d --name db --net none -v small:/data:size=32MiB -v huge:/huge:size=8TiB box sleep 999");
        user.shell(
                "db",
                "busybox yes >/data/f; busybox yes | busybox head -c 30000000 >/f; echo kept >/huge/f; busybox sync -f / /data /huge");
        Path data = user.at().data();
        List<Path> deltas = List.of(data.resolve("volumes/small/delta"), data.resolve("vms/db/disk-0.delta"));
        for (Path delta : deltas) {
            assertTrue(DiskUsage.allocatedBytes(delta) > 20 << 20, delta.toString());
        }
        long emptyBytes = DiskUsage.allocatedBytes(data.resolve("volumes/huge/delta"));
        assertTrue(emptyBytes < 64 << 20, emptyBytes + " bytes");

        eventually(
                "the volume is reported as full",
                () -> user.get("/usage/file-systems").toString().contains("\"usedPercent\":100"));
        assertTrue(
                user.out("volume ls").matches("(?s).*\nhuge [^\n]* 1% [^\n]*\n.*small [^\n]* 100% [^\n]*\n.*"),
                user.out("volume ls"));
        assertTrue(user.get("/problems").toString().contains("volume small is 100% full"));
        assertEquals(1, user.metric("file_system_used_ratio{kind=\"volume\",name=\"small\"}"));
        assertTrue(user.metric("file_system_size_bytes{kind=\"root-disk\",name=\"db\"}") > 1 << 30);

        growFullVolume();

        user.shell("db", "busybox rm /f /data/f; busybox sync -f / /data");
        user.out("stop -t 0 db");
        for (Path delta : deltas) {
            assertTrue(DiskUsage.allocatedBytes(delta) < 12 << 20, delta.toString());
        }
        assertEquals(2, user.type("volume create larger --size 8193GiB").code());
        removeContainers();
        user.out("volume rm small huge");
    }

    private void growFullVolume() throws Exception {
        String capabilities =
                Files.readString(Path.of("/proc/self/status")).replaceAll("(?s).*CapBnd:\\s+(\\w+).*", "$1");
        int sysResource = 24;
        if (new BigInteger(capabilities, 16).testBit(sysResource)) {
            user.out("volume resize small 300MiB");
        } else {
            assertRefused("has not: the node lacks CAP_SYS_RESOURCE", user.type("volume resize small 300MiB"));
            String device = "$(busybox awk '$5 == \"/data\" { print $3 }' /proc/self/mountinfo)";
            Path sectors =
                    Path.of("/sys/dev/block", user.shell("db", "echo " + device).strip(), "size");
            assertEquals(300 << 11, Long.parseLong(Files.readString(sectors).strip()));
            user.out("restart -t 0 db");
        }
        user.shell("db", "busybox yes | busybox head -c 40000000 >/data/more && busybox rm /data/more");
    }

    @Test
    void aLongSnapshotShowsItsProgressAndCanBeCancelled() throws Exception {
        user.out(RUN + "-d --name db --net none -v slow:/data box sleep 999");
        String sum = user.shell(
                "db", "busybox head -c 60000000 /dev/urandom | busybox base64 >/data/f; busybox md5sum /data/f");
        FutureTask<Cli.Answer> snapshot =
                new FutureTask<>(() -> user.type("snapshot create db --type disk --level 19"));
        new Thread(snapshot).start();
        user.await("/vms/db", "", "storing a snapshot, ");
        eventually(
                "the job has progress",
                () -> user.get("/jobs?running=true").at("/0/done").asLong() > 0);
        JsonNode job = user.get("/jobs?running=true").get(0);
        assertTrue(job.path("total").asLong() > 75 << 20, job.toString());

        user.out("job cancel " + job.path("job").asText());

        assertRefused("the job was cancelled", snapshot.get());
        assertRefused(
                "it has finished", user.type("job cancel " + job.path("job").asText()));
        assertEquals("", user.out("snapshot ls -q"));
        user.out("volume clone slow after");
        assertEquals(sum, user.out(RUN + "--rm --net none -v after:/data box busybox md5sum /data/f"));
        removeContainers();
        user.out("volume rm slow after");
    }

    @Test
    void imageWithTheHabitsOfOfficialImagesWorks(@TempDir Path directory) throws Exception {
        String hard = External.run(60, List.of("sh", "-c", "ulimit -H -n")).strip();
        long openFiles = Math.min(1 << 20, Long.parseLong(hard));
        OrdinaryImage.assertWorks(user, directory, "--runtime container", openFiles, () -> {
            try (SshUser ssh = new SshUser(directory, Cli.of(user.nodes(), user.at()))) {
                String copy = "scp config ann@ordinary.stardust:/data/";
                assertEquals(new Cli.Answer(0, "", ""), ssh.run(copy));
                assertEquals("ann\n", user.shell(OrdinaryImage.NAME, "busybox stat -c %U /data/config"));
            }
        });
    }

    @Test
    void hardLinksSurviveAChangeOfTheHostsKernel(@TempDir Path directory) throws Exception {
        user.out("image import " + HardLinks.image(directory));
        try {
            user.out(RUN + "-d --net none --name " + HardLinks.NAME + " " + HardLinks.NAME);
            HardLinks.changeOnFirstKernel(user);
            restartWithHandlesOfAnotherKernel(directory, 2);
            HardLinks.assertKeptOnSecondKernel(user);
            restartWithHandlesOfAnotherKernel(directory, 3);
            HardLinks.assertKeptOnFirstKernelAgain(user);
        } finally {
            removeContainers();
            user.type("image rm " + HardLinks.NAME);
        }
    }

    /** A test cannot change the host's kernel, so it rewrites the root disk through the shim's mount. */
    private static void restartWithHandlesOfAnotherKernel(Path directory, int changedFiles) throws Exception {
        String tool = directory.resolve("set-origin").toString();
        External.run(120, List.of("gcc", "-o", tool, "src/test/c/set-origin.c"));
        long shim = hosts.processes("node-1", HardLinks.NAME).get(0).pid();
        Path disk = Path.of("/proc/" + shim + "/root/run/disk");
        List<Path> index;
        try (Stream<Path> entries = Files.list(disk.resolve("work/index"))) {
            index = entries.filter(Files::isRegularFile).toList();
        }
        assertEquals(changedFiles, index.size(), index::toString);
        for (Path entry : index) {
            String other = otherHandle(entry.getFileName().toString());
            External.run(60, List.of(tool, entry.toString(), other));
            Files.move(entry, entry.resolveSibling(other));
        }
        String upper = disk.resolve("upper").toString();
        External.run(60, List.of(tool, upper, otherHandle(External.run(60, List.of(tool, upper)))));
        user.out("restart " + HardLinks.NAME);
    }

    /** Converts between the handles of Linux 6.1 (type 1, 29 bytes) and 6.12 (type 0x81, 33 bytes), in hex. */
    private static String otherHandle(String handle) {
        String uuid = handle.substring(10, 42);
        return handle.startsWith("00fb1d0001")
                ? "00fb210081" + uuid + "00000000" + handle.substring(42)
                : "00fb1d0001" + uuid + handle.substring(50);
    }

    @ParameterizedTest
    @EnumSource
    @Tag("soak")
    void serverServesAndStopsCleanly(Server server) throws Exception {
        server.assertServesAndStopsCleanly(user, "--runtime container");
    }

    @Test
    @Tag("soak")
    void everydayCommandsGiveTheResultsOfVms() throws Exception {
        user.out("rmi box");
        for (String volume : user.out("volume ls -q").lines().toList()) {
            user.out("volume rm " + volume);
        }
        List<String> wrong = new ArrayList<>();
        for (Row row : Row.all()) {
            // Only a VM's log has messages of a kernel.
            Expected expected = row.ours().out().contains("Power down") ? row.podmans() : row.ours();
            expected.wrong(hosts.shell().type(expected.type().replace("$it run ", "$it " + RUN)))
                    .ifPresent(wrong::add);
        }
        assertEquals("", String.join("\n", wrong));
    }

    @Test
    @Tag("soak")
    void disksAreSavedRestoredClonedAndCommitted() throws Exception {
        user.out(RUN + "-d --name db --disk-size 1GiB -v rows:/data box sleep 999");
        user.shell("db", "echo one | busybox tee /file /data/file; busybox chown ann /file; rm /bin/tar");
        user.out("snapshot create db --name first");
        user.out("volume clone rows copy");
        user.out("commit db changed");
        user.shell("db", "echo two | busybox tee /file /data/file");
        user.out("clone db --name twin");
        assertEquals("two\ntwo\ntwin\n", user.shell("twin", "cat /file /data/file; hostname"));
        user.out("snapshot restore db first");
        assertEquals("one\none\n", user.shell("db", "cat /file /data/file"));
        user.out(RUN + "-d --name next -v copy:/data:ro changed sleep 999");
        assertEquals(
                "one\none\nann\n",
                user.shell("next", "cat /file /data/file; busybox stat -c %U /file; test ! -e /bin/tar"));

        assertRefused("fixed while it runs", user.type("update db --memory 128MiB"));
        user.out("stop db");
        user.out("update db --memory 128MiB --disk-size 3GiB");
        user.out("start db");
        assertEquals("one\n", user.shell("db", "cat /file; test $(busybox stat -f -c %b /) -gt 600000"));
    }

    @Test
    @Tag("soak")
    void hostMountsOnlyWhatItTrusts() throws Exception {
        Path files = hosts.files();
        user.out(RUN + "-d --name own -v own:/data box sleep 999");
        user.shell("own", "echo packed >/file");
        user.out("volume export own " + files + "/own.raw");
        user.out("volume import raw " + files + "/own.raw");
        assertRefused("must not mount volume raw", user.type(RUN + "-v raw:/data box true"));
        user.out("volume snapshot raw --name foreign");
        user.out("volume clone raw@foreign raw-copy");
        assertRefused("must not mount volume raw-copy", user.type(RUN + "-v raw-copy:/data box true"));
        assertRefused("container own uses it", user.type("volume reset own raw@foreign --forget"));
        Files.writeString(Files.createDirectory(files.resolve("tree")).resolve("file"), "imported");
        user.out("volume import tree " + files + "/tree");
        assertEquals("imported", user.out(RUN + "--rm -v tree:/data box cat /data/file"));

        user.out("bundle keygen " + files + "/key");
        user.out("pack own -o " + files + "/own.smolmachine --sign " + files + "/key");
        user.out("image push box " + files + "/site --sign " + files + "/key");
        String pull = "image pull --name published " + files + "/site/box";
        user.out(pull);
        assertRefused("trusted key", user.type(RUN + "published true"));
        assertRefused("trusted key", user.type("run --name unpacked " + files + "/own.smolmachine"));
        Files.copy(files.resolve("key.pub"), user.at().data().resolve("trusted-signers"));
        user.out(pull);
        user.out(RUN + "--rm published true");
        user.out("run --name unpacked " + files + "/own.smolmachine");
        assertEquals("packed\n", user.shell("unpacked", "cat /file"));
    }

    @Test
    @Tag("soak")
    void hostDirectoriesLimitsAndPauseWork() throws Exception {
        ContainerRequirements.assumeController("memory");
        ContainerRequirements.assumeController("cpu");
        Path shared = Files.createDirectory(hosts.files().resolve("shared"));
        user.out(RUN + "-d --name busy --cpus 1 -v " + shared + ":/rw -v " + shared + ":/ro:ro box sleep 999");
        user.shell("busy", "echo out >/rw/file && test -e /ro/file && ! touch /ro/other");
        user.shell("busy", "busybox mount -o remount,bind,rw /ro; test -e /ro/file && ! touch /ro/other");
        assertEquals(0, Files.getAttribute(shared.resolve("file"), "unix:uid"));
        String cgroups = "cat $(find /sys/fs/cgroup -regex '.*/stardust-[^/]*-busy[.][^/]*/%s')";
        assertTrue(hosts.shell()
                .type(cgroups.formatted("cpu.\\(max\\|cfs_quota_us\\)"))
                .out()
                .startsWith("100000"));
        user.out("pause busy");
        assertEquals(
                "1\n", hosts.shell().type(cgroups.formatted("cgroup.freeze")).out());
        user.out("unpause busy");
        assertEquals("out\n", user.shell("busy", "cat /ro/file"));
        assertRefused("cannot", user.type("sleep busy"));
        var stats = user.type("stats --no-stream -o json busy").json().get(0);
        assertEquals(256 << 20, stats.path("memoryTotalBytes").asLong());
        for (String figure : List.of("privateBytes", "memoryUsedBytes", "diskWrittenBytes")) {
            assertTrue(stats.path(figure).asLong() > 0, stats::toString);
        }
        user.out("pause busy");
        removeContainers();
        hosts.awaitReleased("busy");
    }

    @Test
    @Tag("soak")
    void containerOutlivesItsNodeAndRestartsAfterFailures() throws Exception {
        user.with(
                        "deploy",
                        """
        name: app
        vms:
          - name: app
            image: box
            runtime: container
            command: [sh, -c, "touch /run/well; echo started >>/starts; busybox sync /starts; sleep 999"]
            restart: always
            restartFrom: host
            health: {command: [test, -e, /run/well], intervalS: 1, retries: 3}
        """)
                .ok();
        user.await("/vms/app", "health", "healthy");
        LocalCluster.killNode(user.at());
        user.nodes().start(user.at());
        user.await("/vms/app", "ready", "true");
        assertEquals("started\n", user.shell("app", "cat /starts; rm /run/well"));
        awaitRestart(1);
        for (int restarts : List.of(2, 3)) {
            user.shell(
                    "app",
                    "(while :; do busybox dd if=/dev/zero of=/load bs=1M count=8 conv=fsync; done) >/dev/null 2>&1 &");
            List<ProcessHandle> processes = hosts.processes("node-1", "app");
            ProcessHandle worker = ProcessHandle.of(Long.parseLong(user.of("app", "workerPid")))
                    .orElseThrow();
            (restarts == 2 ? worker : processes.get(0)).destroyForcibly();
            ContainerHosts.awaitExit(processes);
            awaitRestart(restarts);
        }
        removeContainers();
        hosts.awaitReleased("app");
    }

    private static void awaitRestart(int count) throws Exception {
        user.await("/vms/app", "restarts", Integer.toString(count));
        user.await("/vms/app", "health", "healthy");
        assertEquals("started\n".repeat(count + 1), user.shell("app", "cat /starts"));
    }
}
