package dev.stardust.chaos.linux;

import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.fasterxml.jackson.databind.node.TextNode;
import dev.stardust.chaos.Operator;
import dev.stardust.chaos.ToolException;
import dev.stardust.chaos.browser.Browser;
import dev.stardust.chaos.linux.IngressClient.Session;
import dev.stardust.ops.cli.demo.LocalCluster;
import dev.stardust.vm.network.overlay.proxy.ProxyPlan;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Order;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.ExtendWith;

/** Serves applications by host name on three hosts, and disturbs them while clients are connected. */
@Tag("linux-portable")
@Timeout(1200)
@ExtendWith(SharedCluster.class)
@Order(1)
class IngressTest {
    private static final List<String> HOSTS = List.of("node-1", "node-2", "node-3");
    private static final String SHOP = "https://shop.node-1.test";
    private static final String CHAT = "https://chat.node-2.test";
    private static final String CONTAINER = "runtime: container, image: box";
    private static final String IN_ROUTER =
            "nsenter --net=/run/netns/stardust-$(ip -o link | grep -o 'sdu[0-9a-f]*' | cut -c 4-) ";

    /** If the proxy kept a connection to an old replica, the drain would outlast the test. */
    private static String deployment(String name, String... vms) {
        return "{name: %s, network: %s, update: {healthyS: 0, drainS: 3600}, vms: %s}"
                .formatted(name, name, List.of(vms));
    }

    /** @param label the first word of its responses */
    private static String vm(String name, String label, String fields, String http) {
        return """
                {name: %s, %s, env: {NAME: %s}, http: {%s}, health: {port: 80, intervalS: 1, timeoutS: 60},
                  command: [busybox, nc, -ll, -p, "80", -e, sh, -c, %s]}"""
                .formatted(name, fields, label, http, new TextNode(IngressClient.SERVER));
    }

    private static String shop(String label) {
        return deployment(
                "shop",
                vm("web", label, CONTAINER + ", count: 2, spread: true", "hosts: [shop.node-1.test]"),
                vm("api", "api", CONTAINER, "hosts: [shop.node-1.test], path: /api"));
    }

    private static String previewUrl(String output) {
        return Pattern.compile("https://\\S+stardust-key=\\S+")
                .matcher(output)
                .results()
                .findFirst()
                .orElseThrow()
                .group();
    }

    @Test
    void everyHostServesRoutesThroughAnUpdate(NetworkHosts hosts) throws Exception {
        Operator user = hosts.user();
        Process squatter = hosts.serveOn("node-3", "busybox", "nc", "-ll", "-p", "443", "-e", "true");
        eventually("port 443 is in use", () -> !hosts.on("node-3", "ss -Htln sport = :443")
                .isEmpty());
        user.out("ingress enable --internal");
        try (IngressClient client = new IngressClient(hosts, user.out("ingress ca"))) {
            user.with("deploy", shop("old")).ok();
            eventually(() -> {
                String problems = user.type("ingress ls").err();
                assertTrue(problems.contains("node-3") && problems.contains("cannot open port 443"), problems);
            });
            squatter.destroy();
            assertGuestsSeeTheClient(hosts, client, "old");
            Path upload = Files.write(user.nodes().directory().resolve("upload"), new byte[64 << 20]);
            assertTrue(
                    client.get("node-2", SHOP + "/api", "-T", upload.toString()).startsWith("api /api 67108864 "));
            Files.delete(upload);
            assertProxyReachesOnlyRoutes(hosts, user.of("api", "address"));

            Session load = client.load("node-3", SHOP);
            load.assertUnharmedBy("the start");
            user.with("deploy", shop("new")).ok();
            load.assertUnharmedBy("a rolling update");
            assertTrue(client.get("node-3", SHOP).startsWith("new "));

            String labels = "{deployment=\"shop\",name=\"shop.node-1.test\",path=\"/api\"";
            Operator second = user.at("node-2");
            assertTrue(second.metric("ingress_requests_total" + labels + "}") >= 2);
            assertEquals(
                    second.metric("ingress_requests_total" + labels + "}"),
                    second.metric("ingress_request_duration_seconds_bucket" + labels + ",le=\"+Inf\"}"));
            user.out("ingress disable");
            client.await("node-1", SHOP, "curl: (7)");
        }
    }

    private static void assertGuestsSeeTheClient(NetworkHosts hosts, IngressClient client, String label) {
        String seen = " 0 x-forwarded-for: " + hosts.outside().address();
        for (String host : HOSTS) {
            client.await(host, SHOP + "/api/a", "api /api/a" + seen);
            client.await(host, SHOP + "/apix", label + " /apix" + seen);
            assertEquals(
                    label + " /" + seen,
                    client.get(
                            host, SHOP, "-H", "X-Forwarded-For: a", "-H", "X_Forwarded_For: a", "-H", "X-Real-IP: a"));
        }
    }

    private static void assertProxyReachesOnlyRoutes(NetworkHosts hosts, String guest) {
        String request = " busybox nc " + guest + " 80 </dev/null 2>/dev/null && echo open || echo refused";
        assertEquals("open\n", hosts.on("node-1", IN_ROUTER + request));
        assertEquals("refused\n", hosts.on("node-1", IN_ROUTER + "setpriv --reuid " + ProxyPlan.USER + request));
    }

    @Test
    @Tag("soak")
    void httpsOutlastsMovesRenewalsSleepAndTheMajority() throws Exception {
        try (NetworkHosts hosts = new NetworkHosts(3)) {
            Operator user = hosts.start();
            SmallKernel.buildBusybox(user.cli());
            OutsideCa ca = new OutsideCa(hosts);
            user.out("ingress enable --previews preview.test " + ca.options());
            try (IngressClient client = new IngressClient(hosts, ca.root() + user.out("ingress ca"))) {
                user.with("deploy", shop("old")).ok();
                user.with(
                                "deploy",
                                deployment("chat", vm("chat", "chat", "image: busybox", "hosts: [chat.node-2.test]")))
                        .ok();
                assertGuestsSeeTheClient(hosts, client, "old");
                client.await("node-1", CHAT, "chat ");
                assertLeaderDiesDuringAnOrder(user, client, ca);
                assertCloneSleepsBehindItsKey(hosts, client);

                Session load = client.load("node-2", SHOP);
                Session socket = client.webSocket("node-3", "chat.node-2.test");
                try (Browser browser = browser(hosts)) {
                    assertConnectionsSurvive(hosts, client, browser, List.of(load, socket));
                }
                hosts.typeOn("node-1", "cluster secure");
                // A handshake needs traffic, and the load from node-2 may reach only one other host.
                eventually(
                        "the tunnel is encrypted", () -> hosts.on("node-2", IN_ROUTER + "wg show all latest-handshakes")
                                .lines()
                                .anyMatch(line -> !line.endsWith("\t0")));
                assertGuestsSeeTheClient(hosts, client, "new");
                assertTokenCannotClaimAForeignName(hosts);
                LocalCluster.killNode(hosts.member("node-2"));
                LocalCluster.killNode(hosts.member("node-3"));
                String ready = "curl -s --noproxy '*' -o /dev/null -w %{http_code} "
                        + hosts.member("node-1").address() + ":"
                        + hosts.member("node-1").portBase() + "/readyz";
                eventually(() -> assertEquals("503", hosts.on("node-1", ready)));
                assertGuestsSeeTheClient(hosts, client, "new");
                load.assertUnharmedBy("the loss of the majority");
                socket.assertUnharmedBy("the loss of the majority");
            }
        }
    }

    /** The CA has reached the other two hosts for the first two names. */
    private static void assertLeaderDiesDuringAnOrder(Operator user, IngressClient client, OutsideCa ca)
            throws Exception {
        String name = "blog.node-3.test";
        String leader = user.get("/cluster").path("leader").asText();
        long validations = ca.logged("Starting 3 validations");
        ca.pauseValidation(true);
        user.at(leader.equals("node-1") ? "node-2" : "node-1")
                .with("deploy --detach", deployment("blog", vm("blog", "blog", CONTAINER, "hosts: [" + name + "]")))
                .ok();
        eventually("the CA validates", () -> ca.logged("Starting 3 validations") > validations);
        LocalCluster.killNode(user.nodes().member(leader));
        ca.pauseValidation(false);
        user.startNode(user.nodes().member(leader));
        for (String host : HOSTS) {
            client.await(host, "https://" + name, "blog ");
        }
        user.settle();
        assertEquals(3, ca.logged("Issued certificate"));
    }

    private static void assertCloneSleepsBehindItsKey(NetworkHosts hosts, IngressClient client) throws Exception {
        Operator user = hosts.user();
        String link = previewUrl(user.out("deployment clone chat pr --allow-egress --idle-timeout 10s"));
        String url = link.substring(0, link.indexOf('?'));
        String key = "Stardust-Key: " + link.substring(link.indexOf('=') + 1);
        client.await("node-1", url, "chat / 0 x-forwarded-for", "-H", key);
        try (Browser browser = browser(hosts)) {
            browser.open(link);
            assertEquals("chat / 0 x-forwarded-for", browser.text("body").replaceFirst(":.*", ""));
            assertEquals(
                    url + " ",
                    browser.script("return location.href + ' ' + document.cookie")
                            .asText());
        }

        // The routers do not know this address, which is local on every host.
        HOSTS.forEach(host -> hosts.on(host, "ip address add 203.0.113.99/32 dev lo"));
        String probe = "for to in '%s 80' '%<s 443' '%s 443' '203.0.113.99 443' '203.0.113.1 80';"
                + " do busybox nc $to </dev/null 2>/dev/null"
                + " && echo open || echo refused; done";
        String script = probe.formatted(
                hosts.member("node-1").address(), hosts.member("node-2").address());
        assertEquals("open\n".repeat(5), user.shell("chat", script));
        assertEquals("refused\n".repeat(4) + "open\n", user.shell("pr-chat", script));

        user.await("/vms/pr-chat", "state", "sleeping");
        for (String host : HOSTS) {
            assertTrue(client.get(host, url + "wrong", "-d", "a").startsWith("403 "));
            assertTrue(client.get(host, url + "?stardust-key=wrong").startsWith("403 "));
        }
        user.settle();
        assertEquals("sleeping", user.of("pr-chat", "state"));
        assertTrue(client.get("node-2", url + "once", "-H", key, "-d", "a").startsWith("chat /once 1 x-forwarded-for"));
        assertEquals("/once\n", user.shell("pr-chat", "cat /tmp/posts"));
        user.await("/vms/pr-chat", "state", "sleeping");
        user.out("deployment rm --force pr");
    }

    /** Named tokens need TLS. */
    private static void assertTokenCannotClaimAForeignName(NetworkHosts hosts) throws IOException {
        Path directory = hosts.user().nodes().directory();
        Path token = Files.writeString(
                Files.createTempFile(directory, "token-", ""),
                hosts.typeOn(
                        "node-1",
                        "token create ann --role operator --prefix ann --allow-domain node-1.test --format {{.token}}"));
        for (String name : List.of("shop.node-1.test", "ann.node-2.test")) {
            Path file = Files.writeString(
                    directory.resolve("ann.yaml"),
                    deployment("ann", vm("ann-web", "ann", "image: busybox", "hosts: [" + name + "]")));
            String error = assertThrows(
                            ToolException.class,
                            () -> hosts.typeOn("node-1", "deploy --token-file " + token + " " + file))
                    .getMessage();
            assertTrue(error.contains(name), error);
        }
    }

    /** curl verifies the certificates. */
    private static Browser browser(NetworkHosts hosts) throws IOException {
        return new Browser(List.of(
                "--ignore-certificate-errors",
                "--host-resolver-rules=MAP *.test " + hosts.member("node-1").address() + ", MAP * ~NOTFOUND"));
    }

    private static void assertConnectionsSurvive(
            NetworkHosts hosts, IngressClient client, Browser browser, List<Session> sessions) throws Exception {
        Operator user = hosts.user();
        browser.open(CHAT);
        browser.script(
                "window.socket = new WebSocket('wss://' + location.host); return new Promise(done => socket.onopen = done)");
        assertUnharmedBy("the start", browser, sessions);

        user.out("migrate chat --to " + (user.of("chat", "host").equals("node-2") ? "node-3" : "node-2"));
        assertUnharmedBy("a migration", browser, sessions);
        String serial = client.serial("node-1", CHAT);
        user.out("ingress certificate renew chat.node-2.test");
        for (String host : HOSTS) {
            eventually(() -> assertNotEquals(serial, client.serial(host, CHAT)));
        }
        assertUnharmedBy("a renewal", browser, sessions);
        user.with("deploy", shop("new")).ok();
        user.out("deployment rm --force blog");
        assertUnharmedBy("other deploys", browser, sessions);
        for (String host : HOSTS) {
            Operator.stopNode(hosts.member(host));
            user.startNode(hosts.member(host));
            user.settle();
            assertUnharmedBy("the restart of " + host, browser, sessions);
        }
    }

    private static void assertUnharmedBy(String event, Browser browser, List<Session> sessions) throws IOException {
        for (Session session : sessions) {
            session.assertUnharmedBy(event);
        }
        String reply = browser.script(
                        """
                        return socket.readyState !== WebSocket.OPEN ? 'closed' : new Promise(done => {
                          socket.onmessage = socket.onclose = event => done(event.data ?? 'closed');
                          socket.send('x');
                        })""")
                .asText();
        assertEquals("pong", reply, event);
    }
}
