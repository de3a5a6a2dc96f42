package dev.stardust.chaos.jvm;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chaos.Cli;
import java.util.List;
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
        user.out("drain " + host);
        assertServes(4, user.of("db", "host"));
        assertNotEquals(host, user.of("db", "host"));
    }
}
