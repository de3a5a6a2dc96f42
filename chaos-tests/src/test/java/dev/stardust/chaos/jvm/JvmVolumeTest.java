package dev.stardust.chaos.jvm;

import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chaos.Cli;
import dev.stardust.chunk.store.NativeFile;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** Checks through the CLI which volumes the VMs of deployments get, and how they take turns on them. */
class JvmVolumeTest extends OnThreeHosts {
    private static final String ROWS = "{name: rows, path: /data, size: 16MiB, durability: replicated}";
    private static final String PAGES = "{name: pages, path: /pages, size: 16MiB, durability: replicated}";
    private static final String PREPARE = "echo job >>/data/log; echo page >/pages/index; sync";

    /** A job that prepares the volumes of a database and of a web server, which only reads its volume. */
    private Cli.Answer deployShop(String options, String script) throws Exception {
        String service = VM + on("node-2") + ", stopTimeoutS: 0, restart: always, dependsOn: {setup: completed}";
        return user.with(
                ("deploy " + options).strip(),
                """
                name: shop
                vms:
                - {name: db, %1$s, volumes: [%2$s]}
                - {name: web, %1$s, volumes: [%3$s]}
                - {name: setup, %4$s job: true, recreate: true, command: [sh, -c, '%5$s'], volumes: [%2$s, %6$s]}
                """
                        .formatted(service, ROWS, PAGES.replace("}", ", readOnly: true}"), VM, script, PAGES));
    }

    private void assertServes(int runs, String host) throws Exception {
        assertEquals("job\n".repeat(runs) + "row\n", shell("db", "cat /data/log; cat /data/row"));
        assertEquals("page\n", shell("web", "cat /pages/index"));
        assertEquals(
                List.of(host, host, host),
                List.of(user.of("db", "host"), user.of("web", "host"), user.of("setup", "host")));
    }

    @Test
    void aJobTakesTurnsWithItsServicesWhichStillMoveAndFailOver() throws Exception {
        deployShop("", PREPARE).ok();
        shell("db", "echo row >/data/row");
        Cli.Answer again = deployShop("", PREPARE).ok();
        assertTrue(again.err().contains("stopping db if it is running, because a job needs"), again::toString);
        assertServes(2, "node-2");
        deployShop("--only setup", PREPARE).ok();
        assertServes(3, "node-2");

        user.out("stop web");
        Cli.Answer failed = deployShop("", "exit 3");
        assertEquals(6, failed.code(), failed::toString);
        assertEquals("db\n", user.out("ps -q --filter state=running"));
        deployShop("", PREPARE).ok();

        user.out("migrate db --to node-3");
        assertServes(4, "node-3");
        user.awaitFailoverReady("db");
        user.awaitFailoverReady("web");
        cluster.loseHost("node-3");
        user.await("/vms/setup", "reason", "it has moved here with its volume");
        String host = user.of("setup", "host");
        assertNotEquals("node-3", host);
        assertServes(4, host);
        user.out("deployment snapshot shop --no-memory");
        deployShop("", PREPARE).ok();
        assertServes(5, host);
        user.out("deployment restore shop shop@1 --forget");
        assertServes(4, host);
        cluster.startNode("node-3");
        user.out("drain --watch " + host);
        assertServes(4, user.of("db", "host"));
        assertNotEquals(host, user.of("db", "host"));
    }

    @Test
    void aJobMovesToTheServiceWhoseVolumeItStartsToPrepare() throws Exception {
        String file = "{name: shop, vms: [{name: db, " + VM + on("node-2")
                + ", stopTimeoutS: 0, dependsOn: {setup: completed}, volumes: [" + ROWS + "]}, {name: setup, " + VM
                + on("node-3")
                + ", job: true, command: [sh, -c, 'echo job >>/data/log; sync'], volumes: [%s]}]}";
        user.with("deploy", file.formatted("")).ok();
        shell("db", "echo row >/data/log");
        user.with("deploy --dry-run", file.formatted(ROWS)).ok();
        assertEquals("node-3", user.of("setup", "host"));

        user.with("deploy", file.formatted(ROWS)).ok();

        assertEquals("row\njob\n", shell("db", "cat /data/log"));
        assertEquals("node-2", user.of("setup", "host"));
    }

    /** Deploys a Compose project with one service, which has a named volume and an anonymous one. */
    private void compose(String project, String volume, int replicas) throws Exception {
        user.with(
                        "deploy --name " + project,
                        """
                        services:
                          db: {image: %1$s, pull_policy: never, mem_limit: 32m, network_mode: none, stop_grace_period: 0s,
                               scale: %3$d, volumes: ["%2$s:/data", /cache]}
                        volumes: {%2$s: {x-stardust: {size: 16MiB, shared: false}}}
                        """
                                .formatted(JvmCluster.LINUX, volume, replicas))
                .ok();
    }

    @Test
    void aDeployRestartsACloneOnlyIfItsValuesHaveChanged() throws Exception {
        String file = "services: {db: {image: " + JvmCluster.LINUX
                + ", pull_policy: never, mem_limit: 32m, network_mode: none,"
                + " command: sleep 9999, stop_grace_period: 0s, env_file: db.env}}";
        Path variables = Files.writeString(cluster.directory().resolve("db.env"), "PASSWORD=one");
        user.with("deploy --name shop", file).ok();
        user.out("deployment clone shop pr");
        user.out("deployment rm --force shop@1");
        shell("pr-db", "echo kept >/root");
        assertTrue(user.out("inspect -o json pr-db").contains("shop."), "the clone has no value of its original");
        user.with("deploy --name pr", file).ok();
        assertEquals("kept\n", shell("pr-db", "cat /root"));
        Files.writeString(variables, "PASSWORD=two");
        assertTrue(user.with("deploy --name pr", file).ok().err().contains("restarting pr-db"));
    }

    /** Appends a line to the file in each of the two volumes, and returns both files. */
    private String append(String vm, String line) throws Exception {
        return shell(vm, "echo %1$s >>/data/f; echo %1$s >>/cache/f; sync; cat /data/f; cat /cache/f".formatted(line))
                .replace("\n", "");
    }

    @Test
    @Tag("soak")
    void aNewDeploymentGetsOnlyItsOwnNamedVolumesBack() throws Exception {
        compose("shop", "test-data", 1);
        assertEquals("aa", append("shop-db", "a"));
        user.out("deployment rm --force shop");

        compose("shop-test", "data", 1);
        assertEquals("xx", append("shop-test-db", "x"));
        compose("shop", "test-data", 1);
        assertEquals("abb", append("shop-db", "b"));
        user.out("rm --force shop-db");
        compose("shop", "test-data", 1);
        assertEquals("abcbc", append("shop-db", "c"));
        compose("shop", "test-data", 2);
        assertEquals("abcdbcd", append("shop-db-1", "d"));

        assertTrue(user.out("volume ls").contains("shop (removed)"));
        assertEquals("shop-db.cache\n", user.out("volume ls -q -f dangling=true -f deployment=shop"));
        user.type("volume ls -f name=x").refused(2, "dangling=true");
        user.out("volume rm shop-db.cache");
        compose("shop", "test-data", 2);
        assertEquals("abcdebcde", append("shop-db-1", "e"));

        user.out("deployment rm --force shop-test");
        compose("shop-test", "data", 1);
        assertEquals("xyy", append("shop-test-db", "y"));
    }

    @Test
    void deduplicatedWritesMigrateAsBlocksOnlyIfThePageCacheMayHoldThem() throws Exception {
        user.out("cluster set dedup-after 1");
        user.out("cluster set dedup-rate 512");
        try {
            assertTrue(migratedBlocks("cached", 128, "node-2") >= 40 << 8, "the blocks can refer to pages");
            assertTrue(migratedBlocks("large", 32, "node-3") < 4 << 8, "chunks are cheaper than blocks without pages");
        } finally {
            user.out("cluster set dedup-after 60");
            user.out("cluster set dedup-rate 8");
        }
    }

    /** Deduplicates 40 MiB of a new VM's volume, migrates the VM, and returns the number of blocks that were sent. */
    private long migratedBlocks(String vm, int memoryMib, String target) throws Exception {
        user.out("volume create " + vm + " --size 64MiB --host node-1");
        user.out("run -d --net none -m " + memoryMib + "MiB --name " + vm + " -v " + vm + ":/data:dedup "
                + JvmCluster.LINUX + " sleep 100000");
        shell(vm, "echo " + vm + " >/data/note; dd if=/dev/urandom of=/data/big bs=1M count=40; sync");
        Path delta = cluster.member("node-1").data().resolve("volumes/" + vm + "/delta");
        eventually("the writes are deduplicated", () -> {
            try (NativeFile file = NativeFile.openRead(delta)) {
                return file.dataBytes() < 2 << 20;
            }
        });
        String output = user.out("migrate " + vm + " -o json --to " + target);
        assertEquals(vm + "\n", shell(vm, "cat /data/note"));
        return Pattern.compile("\"diskBlocks\" *: *(\\d+)")
                .matcher(output)
                .results()
                .mapToLong(round -> Long.parseLong(round.group(1)))
                .max()
                .orElseThrow();
    }
}
