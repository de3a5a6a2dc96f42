package dev.stardust.chaos.jvm;

import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.chaos.Cli;
import dev.stardust.chaos.External;
import dev.stardust.ops.cli.demo.LocalCluster;
import dev.stardust.ops.client.Clone;
import dev.stardust.ops.client.CloneConfig;
import dev.stardust.ops.client.StardustClient;
import dev.stardust.ops.resource.Deployments;
import dev.stardust.vm.machine.TestGuestFile;
import dev.stardust.vm.spec.FileServers;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.ImageEntry;
import dev.stardust.vm.state.Json;
import dev.stardust.vm.state.Kind;
import java.net.DatagramSocket;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.Future;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** Checks through the CLI what a deploy reports about its services, and how everyday changes treat their data. */
class JvmServiceTest extends OnThreeHosts {
    private static final String IDLE = "sleep 9999";

    private static String entry(String name, String script, String more) {
        return "{" + VM + "name: " + name + ", stopTimeoutS: 0, command: [sh, -c, '" + script + "'], " + more + "}";
    }

    private Cli.Answer deploy(String options, String... entries) throws Exception {
        return user.with(("deploy " + options).strip(), "name: app\nvms: [" + String.join(", ", entries) + "]");
    }

    private static void assertFails(Cli.Answer answer, String cause) {
        assertEquals(6, answer.code(), answer::toString);
        assertTrue(answer.err().contains(cause), answer::toString);
    }

    private String running() throws Exception {
        return user.out("ps -q --filter state=running").replace('\n', ' ').strip();
    }

    @Test
    void aGuestWithoutTheAgentIsStoppedThroughItsPowerButton() throws Exception {
        String file = "name: own\nvms: [{name: os, memory: 32MiB, args: 'rate_mibs=0 power_button=1', kernel: %s}]";
        user.with("deploy", file.formatted(TestGuestFile.extract(cluster.directory())))
                .ok();

        user.out("restart os");
        user.out("deployment stop own");

        String log = user.out("logs os");
        assertEquals(
                2, log.lines().filter(line -> line.contains("shutting down")).count(), log);
    }

    @Test
    void aServiceThatCannotStartFailsTheDeployAndKeepsItsLog() throws Exception {
        String broken = entry("web", "echo starting; no-such-program", "");
        deploy("", broken).refused(6, "code 127");
        assertTrue(user.out("logs web").contains("starting"));
        user.type("deployment start app").refused(6, "code 127");
        assertFails(deploy("", entry("web", "exit 3", "")), "code 3");
        deploy("", entry("web", IDLE, "")).ok();

        assertFails(deploy("", entry("web", IDLE, "env: {A: b}"), broken.replace("web", "worker")), "worker: it");
        assertTrue(user.out("logs --timestamps worker").matches("(?s).*20..-..-..T..:..:..\\....Z starting.*"));
        assertEquals("web", running());
    }

    @Test
    void waitingCatchesALateCrashAndShowsWhyACheckFails() throws Exception {
        deploy("--wait", entry("web", "sleep 2; exit 3", "restart: always")).refused(6, "web: it exited");
        String sick = "health: {command: [sh, -c, 'echo no database; false'], intervalS: 1, retries: 1%s}";
        for (String more : List.of("", ", restart: false")) {
            assertFails(deploy("--wait", entry("web", IDLE, sick.formatted(more))), "exit code 1: no database");
        }
        for (String command : List.of("inspect web", "explain web", "events")) {
            assertTrue(user.out(command).contains("no database"), command);
        }
        assertTrue(user.out("deployment ls").contains("failed"));
        deploy("--wait", entry("web", IDLE, "health: {command: ['true']}"), entry("once", "true", "job: true"))
                .ok();
    }

    @Test
    @Tag("soak")
    void waitingEndsOnlyWhenAllServicesAreHealthyTogether() throws Exception {
        String slow = entry("slow", IDLE, "health: {command: [cat, /ready], intervalS: 1, retries: 1000}");
        String early = entry("early", "sleep 7; exit 3", "");
        Future<Cli.Answer> crashed = inBackground(() -> deploy("--wait", slow, early));
        user.await("/vms/early", "exitCode", "3");
        shell("slow", "echo ok >/ready");
        assertFails(crashed.get(), "early: it exited");

        String table = deploy("--wait", entry("early", IDLE, "health: {command: ['true'], intervalS: 2}"))
                .ok()
                .out();
        assertTrue(table.matches("(?s).*early +running \\(healthy\\).*"), table);
    }

    @Test
    void aDeployListsThePublishedPorts() throws Exception {
        int port = LocalCluster.freePortBase(1);
        String web = entry("web", IDLE, on("node-2"))
                .replace("networks: []", "networks: [{ports: ['127.0.0.1:" + port + ":80']}]");
        String file = "name: app\nprefix: true\nvms: [" + web + ", " + entry("db", IDLE, "") + "]";

        String table = user.with("deploy", file).ok().out();
        String json = user.with("deploy --format json", file).ok().out();

        assertTrue(table.matches("(?s).*\nweb +80/tcp +127.0.0.1:" + port + " +node-2\\s*"), table);
        assertEquals(
                List.of(new Deployments.PublishedPort("web", "node-2", "127.0.0.1", port, 80, "tcp")),
                Json.read(json, Deployments.Plan.class).ports());
    }

    private int hostPort(String vm) {
        JsonNode port = user.get("/vms/" + vm).path("ports").path(0);
        assertEquals("127.0.0.1", port.path("address").asText());
        return port.path("hostPort").asInt();
    }

    @Test
    void clonesAndConcurrentRunsGetDistinctFreePortsAndKeepThem() throws Exception {
        List<Future<String>> runs = Stream.of("a", "b", "c")
                .map(vm -> inBackground(() -> user.out("run -d -m 128MiB -p 80 --name " + vm + " app " + IDLE)))
                .toList();
        for (Future<String> run : runs) {
            run.get();
        }
        user.await("/vms/a", "ready", "true");
        String table = user.out("clone a --name copy --count 2 -p 0:80");
        user.out("snapshot create a --name saved");
        user.out("run --name resumed --from saved -p 127.0.0.1::80");

        List<Integer> ports = Stream.of("a", "b", "c", "copy-1", "copy-2", "resumed")
                .map(this::hostPort)
                .toList();
        assertEquals(
                6,
                ports.stream()
                        .filter(port -> port >= 30_000 && port < 32_768)
                        .distinct()
                        .count(),
                ports::toString);
        assertTrue(table.matches("(?s).*\ncopy-2 [^\n]* 127.0.0.1:" + ports.get(4) + "->80/tcp.*"), table);
        user.out("restart -t 0 b");
        user.out("migrate b");
        assertEquals("127.0.0.1:" + ports.get(1), user.out("port b 80").strip());

        user.type("clone a --count 2 -p 81 -p 8080:80").refused(2, "several clones cannot publish the same port");
        user.type("clone a -P").refused(2, "exposes no TCP or UDP port");
        user.type("run --name none --from saved -P").refused(2, "exposes no TCP or UDP port");
        user.type("device add a --network nat:80").refused(2, "only 'run' and 'clone' choose");
        deploy("", entry("web", IDLE, "ports: ['80']")).refused(2, "only 'run' and 'clone' choose");

        StardustClient client = StardustClient.of(cluster.client(user.at()).address(), cluster.tokenFile());
        Clone expired = client.clone("saved", "brief", CloneConfig.defaults().ttl(Duration.ofHours(1)));
        assertFalse(user.of("brief", "expires").isEmpty());
        client.setTtl("brief", null);
        assertFalse(user.get("/vms/brief").hasNonNull("expires"));
        client.setTtl("brief", Duration.ofSeconds(1));
        eventually("the clone expires", () -> !user.out("ps -q").contains("brief"));
        expired.close();
        client.clone("saved", "brief");
        expired.close();
        assertEquals("running", user.of("brief", "state"), "a later VM of that name stays");
        user.out("snapshot rm saved");
    }

    @Test
    void anOperatorGetsFreePortsFromItsGrantAndNoneThatAProgramUses() throws Exception {
        int first = LocalCluster.freePortBase(1);
        String run = "run -d -m 128MiB --net nat -p 80 -p 53/udp --name %s app " + IDLE;
        Cli granted = tokenOf("ci", "--allow-nat --allow-ports " + first + "-" + (first + 3));
        InetAddress loopback = InetAddress.getLoopbackAddress();
        try (ServerSocket tcp = new ServerSocket(first, 1, loopback);
                DatagramSocket udp = new DatagramSocket(first + 1, loopback)) {
            granted.run(run.formatted("ci-1").split(" ")).ok();
            assertEquals(
                    Set.of(udp.getLocalPort() + 1, tcp.getLocalPort() + 3),
                    user.get("/vms/ci-1").findValues("hostPort").stream()
                            .map(JsonNode::asInt)
                            .collect(Collectors.toSet()));
            user.out("kill ci-1");
            granted.run(run.formatted("ci-2").split(" ")).refused(125, "cannot choose a free port");
        }
        granted.run(run.formatted("ci-2").split(" ")).ok();
        tokenOf("qa", "--allow-nat").run(run.formatted("qa-1").split(" ")).refused(125, "--allow-ports 30000-32767");
    }

    @Test
    void aDryRunAddsOnlyTheImageOfFileServers() throws Exception {
        String web = entry("web", IDLE, "volumes: [{name: data, path: /data, size: 16MiB, shared: true}]");
        Set<String> images = new TreeSet<>(user.out("image ls -q").lines().toList());

        deploy("--dry-run", web.replace("networks: [], ", "")).ok();

        images.add(FileServers.IMAGE);
        assertEquals(images, new TreeSet<>(user.out("image ls -q").lines().toList()));
        assertEquals("", user.out("ps -a -q") + user.out("volume ls -q") + user.out("deployment ls -q"));
    }

    @Test
    void uptimeContinuesThroughMigrationsUntilARestart() throws Exception {
        user.out(RUN + "web " + JvmCluster.LINUX + " " + IDLE);
        eventually(() -> assertTrue(Long.parseLong(user.of("web", "uptimeMs")) > 2_000));
        for (int round = 0; round < 2; round++) {
            user.out("migrate web");
            assertTrue(Long.parseLong(user.of("web", "uptimeMs")) > 2_000);
        }

        long restartMs = System.currentTimeMillis();
        user.out("restart web");
        assertTrue(Long.parseLong(user.of("web", "uptimeMs")) <= System.currentTimeMillis() - restartMs);
    }

    @Test
    void aCorrectedFileReplacesAStuckDeploy() throws Exception {
        String web = entry("web", IDLE, "dependsOn: {db: healthy}");
        String stuck = entry("db", IDLE, "health: {command: ['false'], startPeriodS: 3000}");
        deploy("-d", stuck, web).ok();
        user.await("/vms/db", "ready", "true");
        deploy("", stuck, web).refused(4, "A changed file replaces");

        deploy("", stuck.replace("false", "true"), web).ok();

        assertEquals("db web", running());
        assertTrue(user.out("deployment history app").contains("a newer deploy has replaced it"));
    }

    @Test
    @Tag("soak")
    void aRollbackRestoresAnImageThatHasLostItsName() throws Exception {
        String web = entry("web", IDLE, "freshDisk: true").replace(JvmCluster.LINUX + ",", "release,");
        String first = importRelease("1");
        deploy("", web).ok();
        String second = importRelease("2");
        deploy("", web).ok();
        assertEquals(second, imageOf("web"));
        user.out("prune");

        user.out("deployment rollback app");
        assertEquals(first, imageOf("web"));
        deploy("--only cache", web, web.replace("name: web", "name: cache")).ok();
        user.out("deployment start app");
        assertEquals(List.of(first, second), List.of(imageOf("web"), imageOf("cache")));
    }

    @Test
    void aChangedImageRunsOrFailsTheDeployAndTheOldDiskBecomesASnapshot() throws Exception {
        String site = entry("site", IDLE, "%s").replace(JvmCluster.LINUX + ",", "release,");
        String job = entry("job", "true", "schedule: '0 0 1 1 *', freshDisk: true")
                .replace(JvmCluster.LINUX + ",", "release,");
        String first = importRelease("3");
        deploy("", site.formatted(""), job).ok();
        shell("site", "echo rows >/file");
        String second = importRelease("4");
        deploy("", site.formatted(""), job).refused(6, "'freshDisk: true'");
        assertEquals(first, imageOf("site"));

        deploy("", site.formatted("freshDisk: true"), job).ok();
        assertEquals(List.of(second, second), List.of(imageOf("site"), imageOf("job")));
        assertEquals("", shell("site", "cat /file; true"));
        user.out("run -d --name old --from " + user.out("snapshot ls -q site").strip());
        assertEquals("rows\n", shell("old", "cat /file"));

        assertTrue(user.type("deployment rollback app").ok().err().contains("stardust snapshot ls site"));
        assertEquals(first, imageOf("site"));

        deploy("--fresh-disk site", site.formatted(""), job).ok();
        user.out("deployment rollback app");
        assertEquals(first, imageOf("site"));
    }

    private String importRelease(String version) throws Exception {
        Path root = Files.createDirectories(cluster.directory().resolve("release/etc"));
        Files.writeString(root.resolve("os-release"), "ID=fake" + version + "\n");
        String disk = cluster.directory().resolve(version + ".ext4").toString();
        External.run(
                60,
                List.of(
                        "/sbin/mke2fs",
                        "-q",
                        "-t",
                        "ext4",
                        "-d",
                        root.getParent().toString(),
                        disk,
                        "4M"));
        user.out("image import --boot --init agent --name next " + disk);
        ClusterState now = ClusterState.of(cluster.kvStore("node-1").now());
        ImageEntry image = now.require(Kind.IMAGES, "image", "next");
        user.out("tag --force next release");
        user.out("image rm next");
        return image.manifest();
    }

    private String imageOf(String vm) {
        return ClusterState.of(cluster.kvStore("node-1").now())
                .vms()
                .get(vm)
                .spec()
                .disks()
                .get(0)
                .origin();
    }

    @Test
    @Tag("soak")
    void theFirstReplicaKeepsTheDataOfTheSingleVmAndBack() throws Exception {
        String data =
                "pruneReplicas: true, recreate: true, volumes: [{name: data, path: /data, size: 16MiB, durability: replicated}]";
        deploy("", entry("web", IDLE, data)).ok();
        shell("web", "echo kept >/data/file; sync");

        for (int i = 0; i < 2; i++) {
            deploy("", entry("web", IDLE, "count: 2, env: {A: a" + i + "}, " + data))
                    .ok();
            assertEquals("kept\n", shell("web-1", "cat /data/file"));
        }
        assertEquals("data\ndata-2\n", user.out("volume ls -q"));

        Cli.Answer renamed =
                deploy("", entry("renamed", IDLE, "restart: always, " + data)).ok();
        assertFalse(renamed.err().contains("cannot fail over"), renamed::toString);
        assertEquals("kept\n", shell("renamed", "cat /data/file"));
        user.awaitFailoverReady("renamed");

        String withDisk = data.replace("pruneReplicas: true, recreate: true, ", "");
        deploy("", entry("old", IDLE, withDisk)).ok();
        Cli.Answer tied = deploy("", entry("new", IDLE, withDisk)).ok();
        assertTrue(tied.err().contains("until you run 'stardust rm old'"), tied::toString);
    }

    @Test
    void onlyARecreationDiscardsTheRootDiskAndOnlyChangesOneEntry() throws Exception {
        String count = "echo x >>/boots; sync; " + IDLE;
        deploy("", entry("a", count, ""), entry("b", count, "recreate: true")).ok();
        deploy("", entry("a", count, "env: {V: '1'}"), entry("b", count, "env: {V: '1'}, recreate: true"))
                .ok();
        assertEquals(List.of("x\nx\n", "x\n"), List.of(shell("a", "cat /boots"), shell("b", "cat /boots")));

        user.out("stop b");
        deploy("--force-recreate --only a", entry("a", count, "env: {V: '2'}"), entry("b", count, "env: {V: unwanted}"))
                .ok();
        assertEquals("x\n", shell("a", "cat /boots"));
        assertEquals("a", running());
        assertFalse(user.out("deployment inspect app").contains("unwanted"));
        assertEquals(2, user.get("/deployments/app").at("/summary/upToDate").asInt());
        deploy("--only c", entry("a", count, "")).refused(2, "no such entry");
    }

    @Test
    void aOneOffVmGetsAVolumeOnlyWhileItsServiceIsStopped() throws Exception {
        deploy("", entry("db", IDLE, "volumes: [{name: data, path: /data, size: 16MiB}]"))
                .ok();
        shell("db", "echo rows >/data/file; sync");

        Cli.Answer busy = user.type("deployment run app db cat /data/file");
        assertTrue(busy.code() != 0 && busy.err().contains("stardust exec db"), busy::toString);
        assertEquals(
                1,
                user.type("deployment run --skip-busy-volumes app db cat /data/file")
                        .code());
        user.out("deployment stop app");
        user.out("volume resize data 32MiB");
        user.out("deployment start app");
        user.out("stop db");
        user.out("deployment run app db cat /data/file");
        assertEquals("db\n", user.out("ps -q"));
    }

    private static String service(String more) {
        return "{image: " + JvmCluster.LINUX
                + ", pull_policy: never, network_mode: none, mem_limit: 32m, stop_grace_period: 0s, command: [sleep, '9999'], "
                + more + "}";
    }

    @Test
    void aComposeServiceWithoutReplicasIsScaledAndItsStoredFileFollows() throws Exception {
        String file = "name: app\nservices: {my_web: " + service("volumes: ['data:/data']") + ", db: " + service("")
                + "}\nvolumes: {data: {x-stardust: {size: 16MiB, shared: false}}}";
        assertEquals("app-my-web\napp-db\n", user.with("deploy -q", file).ok().out());
        shell("app-my-web", "echo kept >/data/file; sync");
        shell("app-db", "echo same >/file");

        user.out("deployment scale app my_web=2 db=1");
        assertEquals("app-db app-my-web-1 app-my-web-2", running());
        assertEquals("kept\n", shell("app-my-web-1", "cat /data/file"));
        assertTrue(user.out("deployment inspect app").contains("count: 2"));
        user.out("deployment scale app db=0 my-web=1");
        assertEquals("app-my-web-1", running());
        user.out("deployment scale app db=1");
        assertEquals("same\n", shell("app-db", "cat /file"));
        user.type("deployment scale app dp=2").refused(2, "did you mean db?");

        user.with("deploy", file).ok();
        assertEquals("app-db app-my-web", running());
        assertEquals("kept\n", shell("app-my-web", "cat /data/file"));
    }

    @Test
    void removalWithVolumesKeepsThoseThatAreExternalOrInUse() throws Exception {
        user.out("volume create --size 16MiB app-external");
        String small = "x-stardust: {size: 16MiB}";
        String file = "name: app\nservices: {db: " + service("volumes: ['data:/a', 'named:/b', 'lent:/c', 'outer:/d']")
                + "}\nvolumes: {data: {%s}, named: {name: plain, %s}, lent: {%s}, outer: {external: true, name: app-external}}"
                        .formatted(small, small, small);
        user.with("deploy", file).ok();
        String effects = user.out("deployment rm --force --dry-run app");
        assertTrue(effects.matches("(?s).*keeps +the external volume app-external\n.*"), effects);
        user.out("deployment rm --force app");
        assertEquals("app-data\napp-external\napp-lent\nplain\n", user.out("volume ls -q"));

        user.with("deploy", file).ok();
        user.out("deployment stop app");
        user.out("deployment snapshot app");
        user.out("snapshot create app-db");
        user.out("volume snapshot app-data");
        user.out(RUN + "other -v app-lent:/data " + JvmCluster.LINUX + " sleep 9999");
        assertEquals(
                """
                volume app-lent is kept: VM other uses it
                volume plain is kept: token app is limited to names that start with 'app'
                """,
                tokenOf("app").run("deployment", "rm", "--volumes", "app").ok().err());
        assertEquals("app-external\napp-lent\nplain\n", user.out("volume ls -q"));
        ClusterState now = ClusterState.of(cluster.kvStore("node-1").now());
        Stream.of(now.all(Kind.SNAPSHOTS), now.all(Kind.DEPLOYMENT_SNAPSHOTS), now.all(Kind.VOLUME_SNAPSHOTS))
                .forEach(all -> assertTrue(
                        all.keySet().stream().noneMatch(name -> name.matches("app(@|-d[ba]).*")), all::toString));

        user.out("rm --force other");
        user.out("deployment rm --volumes app");
        assertEquals("app-external\n", user.out("volume ls -q"));
        user.type("deployment rm --volumes app").refused(3, "app");
    }

    @Test
    void removalEndsOneOffVmsAndADeployInProgress() throws Exception {
        String db = entry("db", IDLE, "");
        deploy("", db).ok();
        Future<Cli.Answer> oneOff = inBackground(() -> user.type("deployment run --keep --name console app db"));
        eventually("the one-off VM runs", () -> running().contains("console"));
        user.out("stop db");
        user.type("deployment rm app").refused(4, "VM console is running");

        Future<Cli.Answer> stuck = inBackground(() ->
                deploy("", db, entry("job", IDLE, "job: true"), entry("web", IDLE, "dependsOn: {job: completed}")));
        eventually("the job runs", () -> running().contains("job"));
        user.out("deployment rm --force app");
        Cli.Answer ended = stuck.get();
        assertTrue(ended.code() == 4 && ended.err().matches("(?s).*(is being|was) removed.*"), ended::toString);
        oneOff.get();
        user.settle();
        assertEquals("", user.out("ps -a -q"));
    }

    @Test
    void aScheduledJobRunsAtItsTimeAndNotInADeploy() throws Exception {
        deploy("", entry("yearly", IDLE, "")).ok();
        deploy(
                        "",
                        entry("yearly", "echo ran", "schedule: '0 0 29 2 *'"),
                        entry("often", "echo ran; " + IDLE, "schedule: '* * * * *'"))
                .ok();

        user.await("/events?name=often", "", "scheduled run started");

        assertEquals("often", running());
        assertEquals("", user.out("logs yearly"));
        user.out("start yearly");
        user.out("wait yearly");
        assertEquals("ran\n", user.out("logs yearly"));
        user.out("deployment stop app");
        assertTrue(ClusterState.of(cluster.kvStore("node-1").now())
                .all(Kind.SCHEDULES)
                .get("app")
                .suspended());
    }
}
