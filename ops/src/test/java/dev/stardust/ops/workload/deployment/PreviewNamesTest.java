package dev.stardust.ops.workload.deployment;

import static org.junit.jupiter.api.Assertions.assertEquals;

import dev.stardust.cluster.kv.Op;
import dev.stardust.vm.spec.CloneSettings;
import dev.stardust.vm.spec.DeployOverrides;
import dev.stardust.vm.spec.DeploymentSpec;
import dev.stardust.vm.spec.network.HttpRoute;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.IngressEntry;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.Revision;
import dev.stardust.vm.state.RouteEntry;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.junit.jupiter.api.Test;

class PreviewNamesTest {
    private static final String WEB = "{name: web, count: 2, http: {hosts: [a.example, www.a.example]}}";
    private static final String API = "{name: api, http: {hosts: [a.example, www.a.example], path: /api}}";

    private ClusterState state = withDomain("pr.example");

    private static ClusterState withDomain(String previews) {
        String settings = "{\"previews\": \"" + previews + "\", \"trustedProxies\": []}";
        return ClusterState.EMPTY.with(List.of(new Op.Put(Kind.INGRESS.key(IngressEntry.NAME), settings)));
    }

    private Map<String, String> names(String clone, Map<String, String> had, String... vms) {
        String file = "{name: shop, prefix: true, network: n, vms: [" + String.join(", ", vms) + "]}";
        return PreviewNames.of(state, DeploymentSpec.parse("f", file), clone, had);
    }

    private static Map<String, String> both(String name) {
        return Map.of("a.example", name, "www.a.example", name);
    }

    @Test
    void pathsThatShareANameKeepSharingIt() {
        assertEquals(both("web-pr-1.pr.example"), names("pr-1", Map.of(), API, WEB));
    }

    @Test
    void namesWithOtherBackendsStayApart() {
        assertEquals(
                Map.of("a.example", "web-pr.pr.example", "b.example", "web-2-pr.pr.example"),
                names("pr", Map.of(), "{name: web, http: [{hosts: [a.example]}, {hosts: [b.example], port: 81}]}"));
    }

    @Test
    void aLaterDeployKeepsTheNamesUntilTheDomainChanges() {
        Map<String, String> had = names("pr", Map.of(), API);
        assertEquals(both("api-pr.pr.example"), names("pr", had, API, WEB));

        state = withDomain("example");
        assertEquals(both("web-pr.example"), names("pr", had, API, WEB));
        state = ClusterState.EMPTY;
        assertEquals(Map.of(), names("pr", had, API, WEB));
    }

    private Revision deployedToClone(String... vms) {
        String text = "{name: shop, prefix: true, network: n, vms: [" + String.join(", ", vms) + "]}";
        Revision file = Revision.of("f.yaml", text, Map.of(), "", false, Set.of());
        CloneSettings settings = new CloneSettings(List.of("shop"), false, Map.of(), Set.of(), null);
        return file.overriding(CloneOverrides.withPreviews(
                state,
                file,
                text,
                new DeployOverrides("pr", null, null, settings),
                new CloneSettings.Previews(Map.of(), "k", "d")));
    }

    @Test
    void aDeployOfSomeEntriesKeepsTheNamesOfTheOthers() {
        String api = "{name: api, http: {hosts: [b.example]}}";
        state = state.with(List.of(Kind.REVISIONS.put(Revision.name("pr", 1), deployedToClone(WEB))));
        Revision given = deployedToClone(WEB.replace("a.example", "c.example"), api);

        DeployRequest request =
                DeployRequest.only(state, given.parsed().orElseThrow(), given.text(), given, Set.of("api"));

        assertEquals(
                List.of("web-pr.pr.example/", "web-pr.pr.example/", "api-pr.pr.example/"),
                request.spec().vms().stream()
                        .flatMap(vm -> vm.rules().http().stream())
                        .flatMap(HttpRoute::addresses)
                        .toList());
    }

    @Test
    void aNameIsValidAndNotThatOfAnotherClone() {
        assertEquals(both("web-prx.pr.example"), names("pr-", Map.of(), WEB));

        state = state.with(List.of(Kind.ROUTES.put("web-shop-pr.pr.example", new RouteEntry("pr", Map.of(), null))));
        assertEquals(both("web-2-shop-pr.pr.example"), names("shop-pr", Map.of(), WEB));
    }
}
