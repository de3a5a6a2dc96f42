package dev.stardust.chaos.linux;

import static dev.stardust.chaos.linux.DashboardUser.box;
import static dev.stardust.chaos.linux.DashboardUser.tile;

import dev.stardust.chaos.Cli;
import dev.stardust.chaos.Operator;
import dev.stardust.chaos.bench.ShopImages;
import dev.stardust.chaos.browser.Browser;
import dev.stardust.ops.demo.LocalCluster;
import java.nio.file.Path;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** Runs {@code examples/shop} in VMs on three hosts, using only the dashboard. */
@Tag("soak")
@Tag("linux-portable")
@Timeout(1700)
class DashboardShopTest {
    private NetworkHosts hosts;
    private DashboardUser user;

    @Test
    void deploysMigratesDrainsUpdatesAndRollsBack() throws Exception {
        Path images = ShopImages.build();
        try (NetworkHosts started = new NetworkHosts(9)) {
            hosts = started;
            Operator admin = hosts.start();
            SmallKernel.buildBusybox(Cli.of(admin.nodes(), admin.at()));
            admin.out("cluster set rebalance off");
            ShopImages.serve(images, admin.nodes().folder(), registry -> hosts.serveOn("node-1", registry));
            try (DashboardUser opened = new DashboardUser(admin.at())) {
                user = opened;
                user.signIn(admin);
                deploy();
                move();
                updateAndRollBack();
                user.assertNoConsoleErrors();
            }
        }
    }

    private void deploy() {
        user.go("secrets");
        user.press("Create");
        user.browser.fill("dialog [name=name]", "shop-db-password");
        user.browser.fill("dialog [name=value]", "a password");
        user.confirm();
        user.awaitTask();

        user.go("deploy");
        user.browser.type("input[name=project]", ShopImages.PROJECT.toString());
        user.awaitTask();
        user.preview("shop: 8 new VMs");
        user.assertSound();
        user.press("Deploy");
        user.awaitTask();
        awaitPage("greeting", "Welcome");
        awaitPage("order?book", "accepted");
        awaitPage("orders", "book");

        user.go("vms/shop-redis/terminal");
        user.browser.await(".xterm-rows", "#");
        user.browser.type(".xterm-helper-textarea", "redis-cli ping" + Browser.ENTER);
        user.browser.await(".xterm-rows", "PONG");
    }

    private void move() {
        user.go("");
        String source = user.hostOf("shop-db");
        String target = source.equals("node-2") ? "node-3" : "node-2";
        user.browser.drag(tile("shop-db"), box(target));
        user.awaitTask();
        user.browser.await(box(target) + " " + tile("shop-db"), "");
        awaitPage("orders", "book");

        user.drain(target, "shop-db");
        awaitPage("orders", "book");
        user.go("hosts/" + target);
        user.press("Accept VMs");
        user.awaitTask();
    }

    private void updateAndRollBack() {
        user.go("deployments/shop/file");
        // The converted file has the greeting in a secret, which now goes to another variable.
        user.edit("GREETING:", "GREETING: Hello\n      FORMER_GREETING:");
        user.preview("shop: ");
        user.press("Deploy");
        user.confirm();
        user.awaitTask();
        user.browser.await(".notice", "The canaries run the new revision");
        user.assertSound();
        user.press("Promote");
        user.awaitTask();
        awaitPage("greeting", "Hello");

        user.go("deployments/shop/history");
        user.press("Roll back");
        user.confirm();
        user.awaitTask();
        awaitPage("greeting", "Welcome");
        awaitPage("orders", "book");
    }

    private void awaitPage(String page, String text) {
        LocalCluster.await("the shop's page " + page + " shows " + text, 600_000, () -> hosts.on(
                        "node-1",
                        "timeout 50 busybox wget -qO- 'http://127.0.0.1:8080/" + page + "' 2>/dev/null || true")
                .equals(text + "\n"));
    }
}
