package dev.stardust.vm.network.overlay.dns;

import static org.junit.jupiter.api.Assertions.assertEquals;

import dev.stardust.vm.spec.network.ClusterInterface;
import dev.stardust.vm.state.NetworkMember;
import dev.stardust.vm.state.NetworkMember.Service;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Collectors;
import org.junit.jupiter.api.Test;

class ClusterNamesTest {
    private static final String CLONE = "trial";

    private final List<Zone.Entry> entries = new ArrayList<>();

    private NetworkMember add(String deployment, String vm, Service service, String aliases, String... networks) {
        ClusterInterface settings = new ClusterInterface(
                List.of(networks),
                aliases.isEmpty() ? List.of() : List.of(aliases.split(" ")),
                deployment.isEmpty() ? "" : deployment + "-",
                null,
                null,
                List.of());
        boolean inCopy = deployment.equals(CLONE);
        NetworkMember member = new NetworkMember(
                vm,
                entries.size() + 2,
                "host",
                settings,
                service,
                null,
                false,
                null,
                inCopy,
                deployment,
                inCopy,
                List.of());
        entries.add(new Zone.Entry(member, true));
        return member;
    }

    private NetworkMember client(String... networks) {
        return add("", "client-" + entries.size(), Service.IN, "", networks);
    }

    private String ask(NetworkMember client, String name) {
        return new ClusterNames(new Zone(entries))
                .find(client, name).orElse(List.of()).stream()
                        .map(NetworkMember::vm)
                        .collect(Collectors.joining(" "));
    }

    @Test
    void aProxyInBothNetworksReachesTheCloneOnlyByNamingIt() {
        add("shop", "shop-web", Service.OUT, "", "shop-default");
        NetworkMember cloned = add(CLONE, "trial-web", Service.IN, "shop-web", "trial-default");
        add("", "helper", Service.IN, "web", "trial-default");
        NetworkMember proxy = client("trial-default", "shop-default");

        for (String name : List.of("web", "shop-web", "web.stardust.internal", "web.shop-default.internal")) {
            assertEquals("shop-web", ask(proxy, name), name);
        }
        assertEquals("trial-web", ask(proxy, "trial-web"));
        assertEquals("trial-web helper", ask(proxy, "web.trial-default.internal"));
        assertEquals("trial-web", ask(cloned, "shop-web"));
    }

    @Test
    void theCloneDoesNotStandInForARemovedOriginal() {
        add(CLONE, "trial-web", Service.IN, "shop-web", "trial-default", "trial-edge");

        assertEquals("", ask(client("trial-default", "shop-default"), "web"));
        assertEquals("", ask(client("trial-edge", "edge"), "shop-web"));
        assertEquals("", ask(client("trial-default", "edge"), "web"));
        assertEquals("trial-web", ask(client("tools", "trial-default"), "web"));
    }

    @Test
    void aNameInSeveralNetworksLeadsToTheFirstButToACloneLast() {
        add("shop", "shop-web", Service.OUT, "", "a");
        add("staging", "staging-web", Service.IN, "", "b");
        add(CLONE, "trial-web", Service.IN, "", "trial-default");

        assertEquals("shop-web", ask(client("trial-default", "a", "b"), "web"));
        assertEquals("staging-web", ask(client("b", "a"), "web"));
    }

    @Test
    void aDeploymentPrefersItsOwnVmsInASharedNetwork() {
        NetworkMember web = add("shop", "shop-web", Service.IN, "", "shared");
        add("shop", "shop-db", Service.OUT, "", "shared");
        add("staging", "staging-db", Service.IN, "", "shared");

        assertEquals("shop-db", ask(web, "db"));
        assertEquals("staging-db", ask(client("shared"), "db"));
    }

    @Test
    void replicasThatMoveToAnotherNetworkKeepServing() {
        add("shop", "shop-web-1", Service.IN, "web", "new");
        add("shop", "shop-web-2", Service.OUT, "web", "old");

        assertEquals("shop-web-1", ask(client("old", "new"), "web"));
    }
}
