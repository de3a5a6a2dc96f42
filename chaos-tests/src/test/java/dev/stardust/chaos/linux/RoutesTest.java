package dev.stardust.chaos.linux;

import java.net.URI;
import dev.stardust.chaos.Operator;
import dev.stardust.chaos.Cli;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.ops.client.Route;
import dev.stardust.ops.client.StardustClient;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.junit.jupiter.api.Order;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;

/** Tests who gets which host name, and who sees a clone's key. */
@ExtendWith(SharedCluster.class)
@Order(2)
class RoutesTest {
    private static final String COMPOSE =
            """
            name: site
            services:
              web:
                image: box
                command: [sleep, "9999"]
                stop_grace_period: 0s
                mem_limit: 32m
                environment: {BASE: "${STARDUST_URL_WEB:-https://site.test}"}
                x-stardust: {http: {hosts: [%s], port: 8000}}
            """;
    private static final Pattern PREVIEW = Pattern.compile("https://web-site-pr\\.pr\\.test/\\?stardust-key=(\\w{32})\\n");

    private Path directory;
    private Operator admin;

    private Cli token(String name, String options) throws Exception {
        String token = admin.out("token create " + name + " --format {{.token}} " + options);
        Path file = Files.writeString(directory.resolve(name), token);
        return admin.cli().withVariables(Map.of("STARDUST_TOKEN_FILE", file.toString()));
    }

    private Cli.Answer deploy(Cli user, String hosts, String name) throws Exception {
        Path file = Files.writeString(directory.resolve("compose.yaml"), COMPOSE.formatted(hosts));
        return user.run("deploy", file.toString(), "--runtime", "container", "--name", name);
    }

    private List<String> names() {
        return admin.get("/ingress").path("routes").findValuesAsText("name").stream().sorted().toList();
    }

    @Test
    void aNameNeedsAGrantAndACloneGetsItsOwnPrivateUrl(NetworkHosts hosts) throws Exception {
        admin = hosts.user();
        directory = Files.createDirectory(admin.nodes().directory().resolve("routes"));
        String operator = "--role operator --allow-containers --prefix site --allow-domain site.test";
        Cli ann = token("ann", operator);
        Cli ci = token("ci", operator + " --allow-domain pr.test");
        Cli viewer = token("viewer", "--role viewer");
        deploy(ann, "site.test", "site").refused(6, "stardust ingress enable");
        try {
            admin.out("ingress enable --internal");
            assertTrue(deploy(ann, "site.test", "site").ok().out().contains("https://site.test/"));
            assertTrue(ann.run("deployment", "clone", "site", "site-none").ok().err().contains("site-none has no URL"));
            assertEquals(List.of("site.test"), names());
            admin.out("deployment rm --force site-none");
            admin.out("ingress enable --internal --previews pr.test");

            changeNames(ann);
            clonePrivately(ann, ci, viewer);

            admin.out("deployment rm --force site-pr");
            admin.out("deployment rm --force site");
            assertEquals(List.of(), names());
        } finally {
            admin.out("ingress disable");
            admin.out("token revoke ann ci viewer");
        }
    }

    private void changeNames(Cli ann) throws Exception {
        String process = admin.shell("site-web", "cat /proc/1/stat").split(" ")[21];
        deploy(ann, "bank.test", "site").refused(6, "the host name bank.test (--allow-domain)");
        deploy(ann, "site.test", "site2").refused(4, "the name belongs to deployment site");
        deploy(admin.cli(), "bank.test", "site").ok();
        deploy(ann, "site.test, www.site.test", "site").ok();
        admin.type("ingress enable --internal --previews site.test").refused(4, "has the name www.site.test");
        ann.run("deployment", "rollback", "site").refused(6, "the host name bank.test (--allow-domain)");

        assertEquals(List.of("site.test", "www.site.test"), names());
        assertEquals(process, admin.shell("site-web", "cat /proc/1/stat").split(" ")[21], "its start time");
        assertEquals(8000, admin.get("/vms/site-web").at("/http/0/port").asInt());
    }

    private void clonePrivately(Cli ann, Cli ci, Cli viewer) throws Exception {
        ann.run("deployment", "clone", "site", "site-pr").refused(6, "web-site-pr.pr.test (--allow-domain)");
        String printed = ci.run("deployment", "clone", "site", "site-pr").ok().out();
        Matcher url = PREVIEW.matcher(printed);
        assertTrue(url.find(), printed);
        String key = url.group(1);

        String deployed = deploy(ci, "site.test, new.site.test", "site-pr").ok().out();
        assertEquals("https://web-site-pr.pr.test\n", admin.shell("site-pr-web", "echo $BASE"));
        assertEquals(List.of("site.test", "web-site-pr.pr.test", "www.site.test"), names());
        assertEquals(url.group(), ci.run("deployment", "urls", "site-pr", "-q").ok().out());
        ann.run("deployment", "urls", "site-pr").refused(6, "--allow-domain");
        viewer.run("deployment", "urls", "site-pr").refused(6, "viewer");
        Stream.of("/deployments/site-pr", "/vms/site-pr-web", "/jobs", "/events", "/audit", "/ingress")
                .map(admin::get)
                .map(JsonNode::toString)
                .forEach(visible -> assertFalse((visible + deployed).contains(key), visible));

        Map<String, String> node = admin.cli().environment();
        StardustClient client = StardustClient.of(node.get("STARDUST_NODE"), Path.of(node.get("STARDUST_TOKEN_FILE")));
        assertEquals(key, client.deploymentUrls("site-pr").get(0).key());
        client.cloneDeploymentPublicly("site-pr", "open", null);
        assertEquals(List.of(new Route("web", URI.create("https://web-open.pr.test/"), 8000, null)), client.deploymentUrls("open"));
        client.removeDeployment("open");
    }
}
