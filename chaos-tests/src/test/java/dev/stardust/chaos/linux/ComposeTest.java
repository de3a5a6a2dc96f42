package dev.stardust.chaos.linux;

import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chaos.Cli;
import dev.stardust.chaos.Operator;
import dev.stardust.chunk.manifest.Sha256;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Order;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.ExtendWith;

/** Deploys and changes a small Compose project on three hosts. Its database is a VM, and its other services are containers. */
@Tag("linux-portable")
@Timeout(900)
@ExtendWith(SharedCluster.class)
@Order(1)
class ComposeTest {
    private static final String PASSWORD = "correct-horse";
    private static final String PROJECT =
            """
            name: my_app
            x-stardust: {update: {canary: 1, surge: 1, healthyS: 0, drainS: 0}}
            x-small: &small
              mem_limit: 32m
              x-stardust: {runtime: container}
            services:
              db:
                image: store
                mem_limit: 32m
                restart: always
                command: [sh, -c, 'echo "db $$(cat /etc/site/name)"; exec busybox nc -ll -p 5432 -e cat']
                environment: [PASSWORD]
                volumes: ["./site:/etc/site:ro"]
                tmpfs: [/etc/site/cache]
                secrets: [token]
                read_only: true
              db_schema:
                <<: *small
                image: box
                command: [sh, -c, 'echo migrated | busybox nc -w 30 db 5432; exit %d']
                depends_on: {db: {condition: service_healthy}}
              web:
                <<: *small
                image: store
                deploy: {replicas: 2}
                restart: always
                environment: {VERSION: "%d"}
                command: [sh, -c, 'echo web $$VERSION; exec busybox nc -ll -p 5432 -e cat']
                volumes: [{type: tmpfs, target: /data}]
                configs: [{source: name, target: /etc/new/name, mode: 0400, uid: "1000"}]
                depends_on: {db_schema: {condition: service_completed_successfully}}
            secrets:
              token: {external: true}
            configs:
              name: {file: site/name}
            """;

    private static final String STORES =
            """
            name: stores
            services:
              %s: {image: box, scale: %d, mem_limit: 32m, command: [sleep, "9999"], stop_grace_period: 0s, volumes: ["data:/data", /var/cache]}
            volumes: {data: {x-stardust: {shared: false}}}
            """;

    private static final String SHARING =
            """
            name: share
            x-idle: &idle {image: sqlite, mem_limit: 64m, command: sleep 9999, stop_grace_period: 0s, restart: always}
            services:
              writer: {<<: *idle, volumes: ["./media:/media:z"], env_file: many.env, ulimits: {memlock: -1}, sysctls: [net.core.somaxconn=777]}
              reader: {<<: *idle, volumes: ["./media/public:/public:ro"], network_mode: none}
              outsider: {<<: *idle, image: box, x-stardust: {runtime: container}}
            """;

    private static final String KEEPING =
            """
            name: keep
            services:
              app: {image: sqlite, mem_limit: 32m, command: sleep 9999, stop_grace_period: 0s, volumes: ["./state:/state"], x-stardust: {runtime: container}}
            """;

    private Operator user;
    private Cli cli;
    private Path directory;

    @Test
    void deploysUpdatesStopsAndRemovesAProject(NetworkHosts hosts) throws Exception {
        begin(hosts);
        Files.writeString(directory.resolve(".env"), "\uFEFFexport PASSWORD=\"" + PASSWORD + "\"\r\n");
        Files.writeString(Files.createDirectory(directory.resolve("site")).resolve("name"), "first\n");
        byte[] large = new byte[100_000];
        new Random(1).nextBytes(large);
        Files.write(directory.resolve("site/large"), large);
        write(PROJECT.formatted(3, 1));

        assertContains(run("deploy"), 3, "stardust secret set token");
        assertTrue(setSecret("token", "one\n").err().contains("cluster export-key"));
        assertContains(
                run("deploy"),
                6,
                "my-app-db-schema: the job failed: the command exited with code 3",
                "\n  migrated",
                "halted");
        assertEquals("my-app-db\nmy-app-db-schema\n", user.out("ps -q"));

        write(PROJECT.formatted(0, 1));
        run("deploy").ok();
        assertEquals(
                PASSWORD + " one first seed " + ContainerArchive.sha256(large) + "\n",
                user.shell(
                        "my-app-db",
                        "echo $PASSWORD $(cat /run/secrets/token /dev/null) $(cat /etc/site/name /data/seed) $(busybox sha256sum </etc/site/large | cut -c-64)"));
        assertEquals(
                "400 1000 first\n",
                user.shell("my-app-web-2", "echo $(busybox stat -c '%a %u' /etc/new/name) $(cat /etc/new/name)"));
        assertTrue(user.out("logs --deployment my-app").contains("my-app-web-2     | web 1\n"));
        assertFalse(run("deploy", "--dry-run").ok().out().contains("restart"));

        assertCanaryIsHeld();
        assertTrue(setSecret("token", "two").out().contains("restarted my-app-db\n"));
        assertEquals("two", user.shell("my-app-db", "cat /run/secrets/token"));
        user.type("secret rm token").refused(4, "VM my-app-db uses it");

        for (String shown : List.of(
                "plan " + file(),
                "convert " + file(),
                "inspect my-app-db",
                "events",
                "logs --deployment my-app",
                "deployment history -o json my-app",
                "secret ls -o json")) {
            assertFalse(user.type(shown).ok().toString().contains(PASSWORD), shown);
        }
        assertEquals(
                "",
                hosts.on(
                        "node-1",
                        "grep -rlaF " + PASSWORD + " " + user.at().data() + "/records "
                                + user.at().data() + "/raft* || true"));

        user.out("deployment stop my-app");
        assertEquals("", user.out("ps -q --filter state=running"));
        assertTrue(user.get("/vms/my-app-web-1").path("reason").asText().contains("requested by"));
        user.out("deployment rm my-app");
        user.out("secret rm token");
        assertEquals("my-app-db.data\n", user.out("volume ls -q"));
        assertEquals(
                1L << 40, user.get("/volumes/my-app-db.data").path("sizeBytes").asLong());

        write(STORES.formatted("db", 2));
        assertTrue(run("convert").ok().out().contains("name: db.var-cache\n"));

        assertBoundDirectoryBecomesASharedVolume();
    }

    @Test
    @Tag("soak")
    void filesKeepTheirWritesAndTheirOwners(NetworkHosts hosts) throws Exception {
        begin(hosts);
        Sqlite.loadImage(user);
        assertARollbackLeavesAKeptFileAlone();
        assertWritesToACopyAreNotDiscarded();
        OwnedFiles.assertKept(user, cli, directory);
    }

    private void assertBoundDirectoryBecomesASharedVolume() throws Exception {
        Files.writeString(
                Files.createDirectories(directory.resolve("media/public")).resolve("old"), "before\n");
        Files.write(
                directory.resolve("many.env"),
                IntStream.range(0, 1_000)
                        .mapToObj(i -> "OPTION_" + i + "=value " + i)
                        .toList());
        Sqlite.loadImage(user);
        write(SHARING);
        assertTrue(run("plan").ok().out().contains("--binds volumes"));
        assertContains(run("deploy", "--binds", "volumes"), 0, "into volume share-bind.media");

        assertEquals("public\n", user.shell("share-writer", "ls /media"));
        assertEquals(
                "value 999 unlimited 777 1048576\n",
                user.shell(
                        "share-writer",
                        "echo $OPTION_999 $(ulimit -l; cat /proc/sys/net/core/somaxconn /proc/sys/vm/max_map_count)"));
        Sqlite writer = Sqlite.connect(user, "share-writer", "/media/public/db");
        assertEquals("wal\n", writer.run("pragma journal_mode=wal; create table t(a); insert into t values(1);"));
        user.out("migrate share-bind-media-" + Sha256.of("share-bind.media").substring(0, 6) + "-nfs");
        user.shell("share-writer", "echo after >/media/public/new; busybox nslookup -type=a outsider 127.0.0.11");
        assertEquals("before\nafter\n", user.shell("share-reader", "cat /public/old /public/new"));
        Sqlite reader = Sqlite.connect(user, "share-reader", "/public/db");
        reader.assertRefused("VM share-writer");
        writer.insertAndCheck(2);
        writer.disconnect();
        reader.assertRows(2);
        assertTrue(user.shell("share-reader", "touch /public/new 2>&1; true").contains("Read-only file system"));
        String server = user.shell("share-reader", "grep nfs4 /proc/mounts | cut -d: -f1")
                .strip();
        assertEquals(
                1,
                cli.run("exec", "share-outsider", "busybox", "nc", "-w", "5", server, "2049")
                        .code());
        assertEquals(
                0,
                cli.run("exec", "share-reader", "busybox", "nc", "-w", "5", server, "2049")
                        .code());

        String plan = run("plan").ok().out();
        assertTrue(plan.contains("no POSIX ACLs") && !plan.contains("restart ") && !plan.contains("pins"), plan);
    }

    private void assertARollbackLeavesAKeptFileAlone() throws Exception {
        write(KEEPING);
        Path state = Files.writeString(directory.resolve("state"), "first\n");
        run("deploy", "--binds", "volumes").ok();
        Files.writeString(state, "second\n");
        run("deploy").ok();
        user.out("deployment rollback keep");
        assertEquals("second\n", user.shell("keep-app", "cat /state"));

        Files.writeString(state, "first\n");
        assertContains(run("deploy"), 0, "stardust restart keep-app");
        user.out("restart keep-app");
        assertEquals("first\n", user.shell("keep-app", "cat /state"));
    }

    /** Under another mount the file is writable, as a copy was in version 0.4. */
    private void assertWritesToACopyAreNotDiscarded() throws Exception {
        String project =
                "name: old\nservices: {app: {image: box, mem_limit: 32m, command: sleep 9999, volumes: ['./state:/state%s']}}";
        write(project.formatted(":ro"));
        run("deploy").ok();
        awaitShell("old-app", "cat /state >/tmp/state; busybox mount --bind /tmp/state /state; echo written >>/state");
        write(project.formatted(""));
        assertContains(run("plan", "--binds", "volumes"), 4, "stardust cp old-app:/state");
        user.out("cp old-app:/state " + directory.resolve("state"));
        run("plan", "--binds", "volumes").ok();
    }

    private void assertCanaryIsHeld() throws Exception {
        write(PROJECT.formatted(0, 2));
        assertContains(run("deploy"), 0, "stardust deployment promote my-app");
        assertEquals("2 1 2", versions("1", "2", "s1"));
        assertContains(run("deploy"), 4, "held after the canaries");
        user.type("deployment stop my-app").refused(4, "held after the canaries");
        user.out("stop my-app-web-1");
        String promoted =
                user.at("node-2").type("deployment promote my-app").ok().err();
        assertFalse(promoted.contains("running the job"), promoted);
        assertEquals("2 2", versions("1", "2"));
        user.type("inspect my-app-web-s1").refused(3);
    }

    @Test
    @Tag("soak")
    void rollsBackCanariesAndKeepsDataAcrossImagesStopsAndMoves(NetworkHosts hosts) throws Exception {
        begin(hosts);
        Files.writeString(directory.resolve(".env"), "PASSWORD=" + PASSWORD);
        Files.writeString(Files.createDirectory(directory.resolve("site")).resolve("name"), "first\n");
        byte[] large = new byte[3 << 20];
        new Random(1).nextBytes(large);
        Files.write(directory.resolve("site/large"), large);
        setSecret("token", "one");
        write(PROJECT.formatted(0, 1));
        run("deploy").ok();

        Files.writeString(directory.resolve("site/name"), "second\n");
        run("deploy").ok();
        assertEquals("second\n", user.shell("my-app-web-1", "cat /etc/new/name"));
        user.out("deployment rollback my-app");
        assertEquals(
                "first\nfirst\n",
                user.shell("my-app-web-1", "cat /etc/new/name") + awaitShell("my-app-db", "cat /etc/site/name"));
        user.type("inspect my-app-web-s1").refused(3);
        user.type("deployment promote my-app").refused(4, "no held update");
        Files.writeString(directory.resolve("site/name"), "first\n");

        write(PROJECT.formatted(3, 2));
        assertContains(run("deploy"), 6, "halted");
        user.type("deployment scale my-app web=3").refused(4, "has halted");
        setSecret("token", "halted");
        assertEquals("halted", awaitShell("my-app-db", "cat /run/secrets/token"));
        assertEquals(
                "halted", user.get("/deployments/my-app").at("/summary/status").asText());
        String rollback = user.type("deployment rollback my-app").ok().err();
        assertFalse(rollback.contains("running the job"), rollback);
        assertEquals("1 1", versions("1", "2"));
        setSecret("token", "one");
        write(PROJECT.formatted(0, 1));

        user.out("migrate my-app-db --to " + (user.of("my-app-db", "host").equals("node-2") ? "node-3" : "node-2"));
        assertEquals(
                PASSWORD + " one 3145728\n",
                user.shell("my-app-db", "echo $PASSWORD $(cat /run/secrets/token) $(wc -c </etc/site/large)"));
        user.type("pack my-app-db -o " + directory.resolve("db.smolmachine")).refused(6, "this cluster's secrets");
        user.out("snapshot create my-app-db --name before");

        user.shell("my-app-db", "echo changed >/data/seed");
        user.shell("my-app-web-2", "touch /old");
        loadStore("other seed");
        run("deploy").ok();
        user.out("deployment promote my-app");
        assertEquals("changed\n", user.shell("my-app-db", "cat /data/seed"));
        assertEquals("", user.shell("my-app-web-2", "ls /old 2>/dev/null; true"));

        user.out("deployment stop my-app");
        assertTrue(setSecret("token", "two").err().contains("my-app-db gets the new value at its next start"));
        String start = user.type("deployment start my-app").ok().err();
        assertTrue(start.contains("my-app-db-schema has completed"), start);
        assertEquals("two", user.shell("my-app-db", "cat /run/secrets/token"));
        user.out("deployment scale my-app web=3");
        assertEquals("1 1", versions("1", "3"));
        run("deploy").ok();
        assertEquals("stopped", user.of("my-app-web-3", "state"));

        user.shell("my-app-web-1", "touch /tmp/sick");
        user.await("/vms/my-app-web-1", "health", "unhealthy");
        user.shell("my-app-web-1", "rm /tmp/sick"); // The file is still there, so the service was not restarted.
        user.await("/vms/my-app-web-1", "health", "healthy");

        Cli.of(user.nodes(), user.at())
                .run(
                        "run",
                        "-d",
                        "--runtime",
                        "container",
                        "--name",
                        "alone",
                        "--secret",
                        "token",
                        "box",
                        "sleep",
                        "9999")
                .ok();
        assertTrue(setSecret("token", "three").out().contains("restarted alone, my-app-db"));
        eventually("the new secret has arrived", () -> shell("alone", "cat /run/secrets/token")
                .equals("three"));
    }

    @Test
    @Tag("soak")
    void buildsImagesAndSharesDirectories(NetworkHosts hosts) throws Exception {
        begin(hosts);
        Files.copy(Path.of("/bin/busybox"), directory.resolve("busybox"), StandardCopyOption.COPY_ATTRIBUTES);
        Files.writeString(
                directory.resolve("Dockerfile"),
                """
                    FROM scratch
                    ARG WORD
                    ENV WORD=$WORD
                    COPY busybox /bin/busybox
                    HEALTHCHECK --interval=1s CMD ["/bin/busybox", "true"]
                    CMD ["/bin/busybox", "sh", "-c", "echo $WORD >/out/word; exec /bin/busybox sleep 9999"]
                    """);
        Files.writeString(
                directory.resolve("storage.conf"),
                "[storage]\ndriver = \"vfs\"\nrunroot = \"%s/run\"\ngraphroot = \"%1$s/graph\"\n"
                        .formatted(user.nodes().directory()));
        String project =
                "name: built\nservices: {app: {build: {args: {WORD: %s}}, stop_grace_period: 1s, volumes: ['./out:/out']}}";
        write(project.formatted("one"));

        assertContains(
                cli.withVariables(Map.of("PATH", "/nonexistent")).run("deploy", file()), 6, "apt install buildah");
        cli = cli.withVariables(Map.of(
                "CONTAINERS_STORAGE_CONF", directory.resolve("storage.conf").toString()));
        assertTrue(run("plan", "--runtime", "container").ok().out().contains("app cannot migrate or fail over"));
        run("deploy", "--runtime", "container").ok();
        user.await("/vms/built-app", "health", "healthy");
        assertEquals("one\n", Files.readString(directory.resolve("out/word")));
        String again = run("deploy", "--runtime", "container", "--build").ok().err();
        assertFalse(again.contains("restarting"), again);

        write(project.formatted("two"));
        assertContains(run("deploy", "--runtime", "container", "--build"), 0, "with a fresh disk");
        user.await("/vms/built-app", "health", "healthy");
        assertEquals("two\n", Files.readString(directory.resolve("out/word")));

        user.out("deployment clone built pr");
        run("deploy", "--runtime", "container", "--name", "pr").ok();
        user.out("image tag store pr-own");
        assertTrue(user.out("image ls -q").lines().anyMatch("pr-app"::equals));
        user.out("deployment rm --force pr");
        assertEquals(
                List.of("built-app", "pr-own"),
                user.out("image ls -q")
                        .lines()
                        .filter(name -> name.matches("(built|pr)-.*"))
                        .toList());
    }

    @Test
    @Tag("soak")
    void replicasAndRenamedServicesKeepTheirVolumes(NetworkHosts hosts) throws Exception {
        begin(hosts);
        write(STORES.formatted("db", 2));
        run("deploy", "--runtime", "container").ok();
        awaitShell("stores-db-1", "echo one >/data/own");
        awaitShell("stores-db-2", "echo two >/data/own");
        user.out("deployment scale stores db=1");
        user.out("rm stores-db-2");
        user.out("deployment scale stores db=2");
        assertEquals("two\n", awaitShell("stores-db-2", "cat /data/own"));

        write(STORES.formatted("renamed", 2));
        run("deploy", "--prune").ok(); // The deployment remembers its runtime.
        assertEquals("one\n", awaitShell("stores-renamed-1", "cat /data/own"));
    }

    private void begin(NetworkHosts hosts) throws Exception {
        user = hosts.user();
        cli = Cli.of(user.nodes(), user.at());
        directory = Files.createTempDirectory(user.nodes().directory(), "project");
        loadStore("seed");
    }

    private void loadStore(String seed) throws Exception {
        String config =
                """
                {"Env": ["PATH=/bin"], "Volumes": {"/data": {}}, "Healthcheck": {"Interval": 1000000000, "StartPeriod": 300000000000,
                 "Test": ["CMD-SHELL", "test ! -e /tmp/sick && echo ping | busybox nc 127.0.0.1 5432"]}}""";
        user.out("load -i "
                + ContainerArchive.write(
                        directory.resolve("store.tar"),
                        config,
                        tar -> ContainerArchive.put(
                                tar, "data/seed", 0100644, (seed + "\n").getBytes(StandardCharsets.UTF_8))));
    }

    private String file() {
        return directory.resolve("compose.yaml").toString();
    }

    private void write(String project) throws IOException {
        Files.writeString(Path.of(file()), project);
    }

    private Cli.Answer run(String... arguments) throws Exception {
        return cli.runLong(
                Stream.concat(Stream.of(arguments), Stream.of(file())).toArray(String[]::new));
    }

    private Cli.Answer setSecret(String name, String value) throws Exception {
        return cli.fed(Files.writeString(directory.resolve("value"), value), "secret", "set", name)
                .ok();
    }

    private String shell(String vm, String script) {
        try {
            return cli.run("exec", vm, "sh", "-c", script).out();
        } catch (IOException | InterruptedException e) {
            throw new IllegalStateException(e);
        }
    }

    private String awaitShell(String vm, String script) throws Exception {
        user.await("/vms/" + vm, "ready", "true");
        return user.shell(vm, script);
    }

    private String versions(String... replicas) {
        return Stream.of(replicas)
                .map(replica -> shell("my-app-web-" + replica, "echo $VERSION").strip())
                .collect(Collectors.joining(" "));
    }

    private static void assertContains(Cli.Answer answer, int code, String... parts) {
        assertEquals(code, answer.code(), answer::toString);
        Stream.of(parts).forEach(part -> assertTrue(answer.err().contains(part), answer::toString));
    }
}
