package dev.stardust.vm.spec;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.vm.spec.network.HttpRoute;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.junit.jupiter.api.Test;

class HttpFieldsTest {
    private static List<HttpRoute> routes(String http, DeployOverrides overrides) {
        String file = "{name: shop, network: n, vms: [{name: web, count: 2, http: " + http + "}]}";
        return DeploymentSpec.parse("f", file, Map.of(), overrides)
                .vms()
                .get(1)
                .rules()
                .http();
    }

    private static void assertRefused(String http, String reason) {
        String message = assertThrows(SpecException.class, () -> routes(http, DeployOverrides.NONE))
                .getMessage();
        assertTrue(message.contains(reason), message);
    }

    @Test
    void oneRouteOrAListIsRead() {
        assertEquals(
                List.of(new HttpRoute(List.of("a.example"), "/", 80)),
                routes("{hosts: [a.example]}", DeployOverrides.NONE));
        assertEquals(
                List.of(
                        new HttpRoute(List.of("a.example", "b.example"), "/api", 81),
                        new HttpRoute(List.of("a.example"), "/", 82)),
                routes(
                        "[{hosts: [a.example, b.example], path: /api/, port: 81}, {hosts: [a.example], port: 82}]",
                        DeployOverrides.NONE));
    }

    @Test
    void badNamesAndPathsAreRefused() {
        for (String host : List.of(
                "shop",
                "*.a.example",
                "A.example",
                "a.example:443",
                "10.0.0.1",
                "a.example\\nx",
                "a b.example",
                "-a.example",
                "a.example.")) {
            assertRefused("{hosts: [\"" + host + "\"]}", "a host name in lower case");
        }
        for (String path : List.of("api", "/a b", "/a/../b", "/..", "/a//b", "/a?b", "/%2e", "/a\\n", "")) {
            assertRefused("{hosts: [a.example], path: \"" + path + "\"}", "a path prefix like /api");
        }
        assertRefused("{port: 80}", "at least one host name");
        assertRefused("{hosts: []}", "at least one host name");
        assertRefused("{hosts: a.example}", "expected a list");
        assertRefused("{hosts: [a.example], port: 0}", "from 1 to 65535");
        assertRefused("{hosts: [a.example], tls: true}", "valid fields are hosts, path, port");
        assertRefused("[{hosts: [a.example]}, {hosts: [a.example], port: 81}]", "a.example/ is already routed");
    }

    @Test
    void aRouteNeedsAClusterNetwork() {
        String file = "{name: shop, vms: [{name: web, http: {hosts: [a.example]}}]}";
        String message = assertThrows(SpecException.class, () -> DeploymentSpec.parse("f", file))
                .getMessage();
        assertTrue(message.contains("needs a cluster network"), message);

        VmSpec ofToken = DeploymentSpec.parse("f", file, Map.of(), DeployOverrides.NONE.withNetwork("team"))
                .vms()
                .get(0);
        assertEquals(List.of("team"), ofToken.networks().get(0).cluster().networks());
    }

    @Test
    void aCopyHasOnlyItsOwnNames() {
        String http = "{hosts: [a.example, www.a.example, new.example]}";
        var previews = new CloneSettings.Previews(
                Map.of("a.example", "x.pr.example", "www.a.example", "x.pr.example"), null, null);
        CloneSettings clone = new CloneSettings(List.of("shop"), false, Map.of(), Set.of(), null, previews);
        CloneSettings restored =
                new CloneSettings(List.of("shop"), false, Map.of(), Set.of(), CloneSettings.Restored.CONFINED);

        assertEquals(
                List.of(new HttpRoute(List.of("x.pr.example"), "/", 80)),
                routes(http, new DeployOverrides("c", null, null, clone)));
        assertEquals(List.of(), routes(http, new DeployOverrides("c", null, null, restored)));
        assertEquals(
                routes(http, DeployOverrides.NONE),
                routes(http, new DeployOverrides("c", null, null, restored.unconfined())));
    }
}
