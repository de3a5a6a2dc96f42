package dev.stardust.chaos.linux;

import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chaos.Cli;
import dev.stardust.chaos.External;
import dev.stardust.cluster.background.Background;
import dev.stardust.ops.client.Route;
import dev.stardust.ops.client.StardustClient;
import java.net.URI;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.FutureTask;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** Tests who gets which host name, and who sees a clone's key. */
@Timeout(600)
class RoutesTest {
    private static final String COMPOSE =
            """
            name: site
            services:
              web:
                image: box
                command: [sh, -c, 'mkdir -p /tmp/api; echo ${STARDUST_URL_WEB:-https://site.test} | tee /tmp/index.html >/tmp/api/index.html; exec busybox httpd -f -p 8000 -h /tmp']
                stop_grace_period: 0s
                mem_limit: 32m
                x-stardust: {http: [%s]}
            """;
    private static final String SLOW_SERVICE =
            """
              api:
                image: box
                command: [sh, -c, 'busybox sleep 2; mkdir -p /tmp/api; echo api >/tmp/api/index.html; busybox httpd -p 8001 -h /tmp; touch /tmp/up; exec busybox sleep 999']
                healthcheck: {test: [CMD, busybox, cat, /tmp/up], interval: 1s, start_period: 5m}
                stop_grace_period: 0s
                mem_limit: 32m
                x-stardust: {http: {hosts: [site.test], path: /api, port: 8001}}
            """;
    private static final String SITE = "{hosts: [site.test], port: 8000}";
    private static final Pattern PREVIEW =
            Pattern.compile("https://web-site-pr\\.pr\\.test/\\?stardust-key=(\\w{32})\\n");

    private Path directory;
    private String address;
    private Cli admin;

    private static Cli.Answer type(Cli user, String line) throws Exception {
        return user.run(line.split(" ", -1));
    }

    private Cli token(String name, String options) throws Exception {
        String token = type(admin, "token create " + name + " --format {{.token}} " + options)
                .ok()
                .out();
        Path file = Files.writeString(directory.resolve(name), token);
        return admin.withVariables(Map.of("STARDUST_TOKEN_FILE", file.toString()));
    }

    private Cli.Answer deploy(Cli user, String name, String routes) throws Exception {
        Path file = Files.writeString(directory.resolve("compose.yaml"), COMPOSE.formatted(routes));
        return type(user, "deploy " + file + " --runtime container --name " + name);
    }

    /** A deploy that stores a variable's value prints a warning first. */
    private static void assertRefused(Cli.Answer deploy, int code, String reason) {
        assertEquals(code, deploy.code(), deploy::toString);
        assertTrue(deploy.err().contains(reason), deploy::toString);
    }

    private Set<String> names() throws Exception {
        return Set.copyOf(type(admin, "ingress ls -o json").ok().json().findValuesAsText("name"));
    }

    /** Returns the bodies of the responses. The URL may have one of curl's ranges. */
    private String curl(String url, String header) {
        return External.run(
                120, List.of("curl", "-sk", "--noproxy", "*", "--connect-to", "::" + address + ":", "-H", header, url));
    }

    @Test
    void aNameNeedsAGrantAndACloneGetsItsOwnPrivateUrl() throws Exception {
        try (ContainerHosts hosts = new ContainerHosts(9)) {
            address = hosts.add().start().at().address();
            directory = hosts.files();
            admin = hosts.secure();
            String operator = "--role operator --allow-containers --prefix site --allow-domain site.test";
            Cli ann = token("ann", operator);
            assertRefused(deploy(ann, "site", SITE), 6, "stardust ingress enable");
            type(admin, "ingress enable --internal").ok();
            assertTrue(deploy(ann, "site", SITE).ok().out().contains("https://site.test/"));
            assertTrue(type(ann, "deployment clone site site-none").ok().err().contains("site-none has no URL"));
            assertEquals(Set.of("site.test"), names());
            type(admin, "ingress enable --internal --previews pr.test").ok();
            deploy(admin, "site-none", SITE).ok();
            String late = type(admin, "deployment urls site-none -q").ok().out();
            assertTrue(late.startsWith("https://web-site-none.pr.test/?stardust-key="), late);
            type(admin, "deployment rollback site-none").ok();
            deploy(admin, "site-none", SITE).ok();
            assertEquals(late, type(admin, "deployment urls site-none -q").ok().out());
            type(admin, "deployment rm --force site-none").ok();

            changePathsUnderLoad(ann);
            String snapshot = changeNames(ann);
            clonePrivately(ann, token("ci", operator + " --allow-domain pr.test"), token("viewer", "--role viewer"));

            type(admin, "deployment rm --force site-pr").ok();
            type(admin, "deployment restore site " + snapshot + " --forget").ok();
            assertEquals(Set.of("bank.test"), names());
            type(admin, "deployment rm --force site").ok();
            assertEquals(Set.of(), names());
        }
    }

    private void changePathsUnderLoad(Cli ann) throws Exception {
        eventually(() -> assertEquals("https://site.test\n", curl("https://site.test/", "A: b")));
        AtomicBoolean done = new AtomicBoolean();
        FutureTask<Set<String>> load = new FutureTask<>(() -> {
            Set<String> responses = new TreeSet<>();
            do {
                curl("https://site.test/api/?[1-200]", "A: b").lines().forEach(responses::add);
            } while (!done.get());
            return responses;
        });
        Background.shared().run("test", load);
        try {
            for (int round = 0; round < 3; round++) {
                deploy(ann, "site", SITE + ", " + SITE.replace("port", "path: /api, port"))
                        .ok();
                deploy(ann, "site", SITE).ok();
            }
            Path file = Files.writeString(directory.resolve("compose.yaml"), COMPOSE.formatted(SITE) + SLOW_SERVICE);
            type(ann, "deploy " + file).ok();
            eventually(() -> assertEquals("api\n", curl("https://site.test/api/", "A: b")));
        } finally {
            done.set(true);
        }
        Set<String> responses = load.get();
        responses.remove("api");
        assertEquals(Set.of("https://site.test"), responses);
        type(ann, "rm --force site-api").ok();
    }

    /** Returns a snapshot in which the deployment has the name bank.test. */
    private String changeNames(Cli ann) throws Exception {
        type(admin, "exec site-web touch /dev/shm/running").ok();
        String bank = SITE.replace("site", "bank");
        assertRefused(deploy(ann, "site", bank), 6, "the host name bank.test (--allow-domain)");
        assertRefused(deploy(ann, "site2", SITE), 4, "the name belongs to deployment site");
        deploy(admin, "site", bank).ok();
        assertRefused(type(ann, "plan " + directory.resolve("compose.yaml")), 6, "bank.test (--allow-domain)");
        String snapshot = type(admin, "deployment snapshot site").ok().out().strip();
        deploy(ann, "site", SITE.replace("]", ", www.site.test]")).ok();
        type(ann, "deployment rollback site").refused(6, "the host name bank.test (--allow-domain)");
        type(ann, "deployment restore site " + snapshot).refused(6, "the host name bank.test (--allow-domain)");
        type(admin, "ingress enable --internal --previews site.test").refused(4, "has the name www.site.test");

        assertEquals(Set.of("site.test", "www.site.test"), names());
        type(admin, "exec site-web cat /dev/shm/running").ok();
        assertTrue(type(admin, "inspect site-web").ok().out().contains("www.site.test"));
        return snapshot;
    }

    private void clonePrivately(Cli ann, Cli ci, Cli viewer) throws Exception {
        type(ann, "deployment clone site site-pr").refused(6, "web-site-pr.pr.test (--allow-domain)");
        String printed = type(ci, "deployment clone site site-pr").ok().out();
        Matcher url = PREVIEW.matcher(printed);
        assertTrue(url.find(), printed);
        String key = url.group(1);

        String deployed = deploy(ci, "site-pr", SITE.replace("]", ", new.site.test]"))
                .ok()
                .out();
        String preview = "https://web-site-pr.pr.test";
        eventually(() -> assertEquals(preview + "\n", curl(preview, "Stardust-Key: " + key)));
        assertTrue(curl(preview, "A: b").startsWith("403"));
        assertEquals(Set.of("site.test", "www.site.test", "web-site-pr.pr.test"), names());
        assertEquals(url.group(), type(ci, "deployment urls site-pr -q").ok().out());
        type(ann, "deployment urls site-pr").refused(6, "--allow-domain");
        type(viewer, "deployment urls site-pr").refused(6, "viewer");
        assertFalse(deployed.contains(key), deployed);
        for (String command :
                List.of("deployment inspect site-pr", "inspect site-pr-web", "job ls", "events", "audit")) {
            assertFalse(type(admin, command + " -o json").ok().out().contains(key), command);
        }

        StardustClient client = StardustClient.of(admin.environment().get("STARDUST_NODE"), directory.resolve("token"));
        assertEquals(key, client.deploymentUrls("site-pr").get(0).key());
        client.cloneDeploymentPublicly("site-pr", "open", null);
        assertEquals(
                List.of(new Route("web", URI.create("https://web-open.pr.test/"), 8000, null)),
                client.deploymentUrls("open"));
        eventually(() -> assertEquals("https://web-site-pr.pr.test\n", curl("https://web-open.pr.test/", "A: b")));
        client.removeDeployment("open");
    }
}
