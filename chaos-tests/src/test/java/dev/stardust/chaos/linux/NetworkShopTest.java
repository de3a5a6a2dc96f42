package dev.stardust.chaos.linux;

import static org.junit.jupiter.api.Assertions.assertEquals;

import dev.stardust.chaos.Cli;
import dev.stardust.chaos.Operator;
import dev.stardust.ops.demo.LocalCluster;
import dev.stardust.ops.demo.LocalCluster.Member;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** The long form of {@link ClusterNetworkTest}, with nginx and PostgreSQL in VMs. */
@Tag("soak")
@Tag("linux-portable")
@Timeout(1700)
class NetworkShopTest {
    /** nginx passes its connections to db. With norandmaps, QEMU translates each program only once. */
    private static final String SHOP =
            """
            name: shop
            network: shop
            update: {healthyS: 0, drainS: 120}
            vms:
              - name: web
                count: 3
                spread: true
                image: nginx
                cmdline: norandmaps
                env:
                  VERSION: "%d"
                  CONFIG: "load_module modules/ngx_stream_module.so; user www-data; daemon off; events {} stream { server { listen 80; proxy_pass db:5432; } server { listen 81; return ok; } }"
                ports: ["8080:80"]
                health: {port: 81, intervalS: 3, timeoutS: 60}
                command: [sh, -c, "printenv CONFIG >/etc/nginx/nginx.conf && exec nginx"]
              - name: db
                image: postgres
                memory: 384MiB
                cmdline: norandmaps
                restart: always
                env: {POSTGRES_PASSWORD: secret, POSTGRES_HOST_AUTH_METHOD: trust}
                ports: ["5432:5432"]
                volumes: [{name: rows, path: /var/lib/postgresql/data, size: 256MiB, durability: replicated}]
            """;

    /** An emulated guest needs minutes to create a database. */
    private static final int START_MS = 600_000;

    private static final List<String> HOSTS = List.of("node-1", "node-2", "node-3");

    @Test
    void nginxAndPostgresServeThroughMovesUpdatesAndFailures() throws Exception {
        try (NetworkHosts hosts = new NetworkHosts(3);
                RowWriter writer = new RowWriter(PostgresRows::new);
                RowWriter pooled = new RowWriter(PostgresRows::new)) {
            Operator user = hosts.start();
            Cli cli = Cli.of(user.nodes(), user.at());
            SmallKernel.buildBusybox(cli);
            for (String image : List.of("nginx", "postgres")) {
                cli.runLong(
                                "image",
                                "import",
                                "--name",
                                image,
                                BuiltImages.file(image).toString())
                        .ok();
            }
            user.out("cluster set rebalance off"); // Its migrations would collide with those below.
            deploy(user, 1);
            awaitDatabase(user, "create table rows (name text)");
            user.shell("db", "sync");
            String address = user.of("db", "address");

            writer.start(hosts.member("node-1").address(), 8080, 3, 1_000);
            writer.start(hosts.member("node-2").address(), 5432, Integer.MAX_VALUE, 500);
            // One connection through each replica. An update would wait for these until drainS, and then close them.
            for (int replica = 0; replica < 3; replica++) {
                pooled.start(hosts.member("node-3").address(), 8080, Integer.MAX_VALUE, 1_000);
            }
            List<RowWriter> all = List.of(writer, pooled);
            assertUnharmed(all, "the start");

            for (String vm : List.of("db", "web-1", "web-2", "web-3")) {
                String target = HOSTS.get((HOSTS.indexOf(user.of(vm, "host")) + 1) % HOSTS.size());
                cli.runLong("migrate", vm, "--to", target).ok();
                assertUnharmed(all, "the migration of " + vm);
            }
            String drained = user.of("db", "host");
            cli.runLong("drain", drained, "--watch").ok();
            assertUnharmed(all, "a drain");
            assertEquals("", user.out("ps -q --filter host=" + drained));
            user.out("node ready " + drained);
            for (String host : HOSTS) {
                restart(user, hosts.member(host));
                assertUnharmed(all, "the restart of " + host);
            }
            Set<String> lost = new HashSet<>(pooled.finish());

            deploy(user, 2);
            writer.assertUnharmedBy("a rolling update");
            assertEquals("2\n", user.shell("web-3", "printenv VERSION"));

            lost.addAll(writer.finish());
            System.out.println(lost.size() + " rows were acknowledged");
            String dead = user.of("db", "host");
            Operator survivor = user.at(dead.equals("node-1") ? "node-2" : "node-1");
            survivor.awaitFailoverReady("db");
            LocalCluster.killHost(hosts.member(dead));
            LocalCluster.await("db has failed over", Operator.LIMIT_MS, () -> !survivor.of("db", "host")
                    .equals(dead));
            awaitDatabase(survivor, "select name from rows").lines().forEach(lost::remove);
            assertEquals(Set.of(), lost);
            assertEquals(address, survivor.of("db", "address"));
        }
    }

    private static void deploy(Operator user, int version) throws Exception {
        Path file = Files.writeString(user.nodes().folder().resolve("shop.yaml"), SHOP.formatted(version));
        Cli.of(user.nodes(), user.at()).runLong("deploy", file.toString()).ok();
    }

    /** Runs a statement as soon as the database accepts connections, and returns its rows. */
    private static String awaitDatabase(Operator user, String statement) throws Exception {
        LocalCluster.await("PostgreSQL is ready", START_MS, () -> OrdinaryImage.log(user, "db")
                .contains("ready to accept connections"));
        return user.shell("db", "psql -U postgres -Atc '" + statement + "'");
    }

    private static void assertUnharmed(List<RowWriter> writers, String step) throws InterruptedException {
        for (RowWriter writer : writers) {
            writer.assertUnharmedBy(step);
        }
        System.out.println("no request failed during " + step);
    }

    /** As {@code systemctl restart} does. A node that is killed must return before its VMs are fenced. */
    private static void restart(Operator user, Member node) throws Exception {
        Operator.signal("TERM", LocalCluster.nodeProcesses(node));
        LocalCluster.await(node.name() + " has exited", Operator.LIMIT_MS, () -> LocalCluster.nodeProcesses(node)
                .isEmpty());
        user.nodes().start(node);
        user.nodes().awaitState(node, "member", Operator.LIMIT_MS);
    }
}
