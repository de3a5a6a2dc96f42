package dev.stardust.chaos.linux;

import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;

import dev.stardust.chaos.Cli;
import dev.stardust.chaos.Operator;
import dev.stardust.chaos.bench.ShopImages;
import dev.stardust.ops.cli.demo.LocalCluster;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Runs {@code examples/shop} on three hosts, from its Compose file and a registry on loopback. */
@Tag("soak")
@Tag("linux-portable")
@Timeout(1700)
class ComposeShopTest {

    /** Emulated guests need minutes to start PostgreSQL. */
    private static final Duration LIMIT = Duration.ofMinutes(10);

    private final Set<String> accepted = new TreeSet<>();
    private NetworkHosts hosts;
    private Operator user;

    @ParameterizedTest
    @ValueSource(strings = {"container", "vm"})
    void survivesACanaryAChangedSecretADrainAndTheDeathOfAHost(String runtime) throws Exception {
        Path images = ShopImages.build();
        try (NetworkHosts started = new NetworkHosts(8)) {
            hosts = started;
            user = hosts.start();
            SmallKernel.buildBusybox(cli());
            user.out("cluster set rebalance off");
            ShopImages.serve(images, user.nodes().directory(), registry -> hosts.serveOn("node-1", registry));
            setPassword("first password");
            deploy(runtime, "Hello");
            assertTakesOrders("the deploy");
            assertEquals(
                    3,
                    Stream.of(1, 2, 3)
                            .map(i -> user.of("shop-web-" + i, "host"))
                            .distinct()
                            .count());

            deploy(runtime, "Hi");
            assertEquals(
                    "Hi\nHello\n",
                    user.shell("shop-web-1", "echo $GREETING") + user.shell("shop-web-3", "echo $GREETING"));
            assertTakesOrders("the canary");
            cli().runLong("deployment", "promote", "shop").ok();
            assertEquals("Hi\n", get("greeting"));
            assertTakesOrders("the promotion");

            assertEquals(
                    "shop-db-password: restarted shop-db, shop-web-1, shop-web-2, shop-web-3, shop-worker\n",
                    setPassword("it's new"));
            assertTakesOrders("a changed secret");

            String drained = user.of("shop-db", "host");
            cli().runLong("drain", drained, "--watch").ok();
            assertEquals("", user.out("ps -q --filter state=running --filter host=" + drained));
            assertTakesOrders("a drain");
            user.out("node ready " + drained);

            String dead = user.of("shop-db", "host");
            user = user.at(drained);
            for (String vm : user.out("ps -q --filter state=running --filter host=" + dead)
                    .lines()
                    .toList()) {
                user.awaitFailoverReady(vm);
            }
            LocalCluster.killHost(hosts.member(dead));
            eventually(LIMIT, "the database has failed over", () -> !user.of("shop-db", "host")
                    .equals(dead));
            assertTakesOrders("the death of a host");

            for (String shown :
                    List.of("inspect shop-db", "events", "logs shop-db", "deployment history -o json shop")) {
                assertFalse(user.out(shown).contains("it's new"), shown);
            }
        }
    }

    private Cli cli() {
        return Cli.of(user.nodes(), user.at());
    }

    private void deploy(String runtime, String greeting) throws Exception {
        cli().withVariables(Map.of("GREETING", greeting))
                .runLong(
                        "deploy",
                        "--runtime",
                        runtime,
                        ShopImages.PROJECT.resolve("compose.yaml").toString())
                .ok();
    }

    private String setPassword(String password) throws Exception {
        return cli().runLong(
                        "secret",
                        "set",
                        "shop-db-password",
                        Files.writeString(user.nodes().directory().resolve("password"), password)
                                .toString())
                .ok()
                .out();
    }

    private String get(String page) {
        return hosts.on(
                user.at().name(),
                "timeout 50 busybox wget -qO- 'http://127.0.0.1:8080/" + page + "' 2>/dev/null || true");
    }

    /** A new order passes through all five services, and no earlier one is lost. */
    private void assertTakesOrders(String step) {
        String item = "item" + accepted.size();
        eventually(LIMIT, "an order is accepted after " + step, () -> get("order?" + item)
                .equals("accepted\n"));
        accepted.add(item);
        eventually(
                LIMIT,
                "all orders are stored after " + step,
                () -> get("orders").lines().toList().equals(List.copyOf(accepted)));
        System.out.println(java.time.LocalTime.now(java.time.ZoneOffset.UTC) + ": the shop works after " + step);
    }
}
