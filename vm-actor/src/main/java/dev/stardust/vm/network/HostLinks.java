package dev.stardust.vm.network;

import com.fasterxml.jackson.core.JsonProcessingException;
import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.cluster.json.JsonMappers;
import dev.stardust.vm.spec.network.NetworkException;
import java.util.HashMap;
import java.util.Map;
import java.util.Set;

/** The host's network interfaces of one type, by name, parsed from {@code ip -json -details link show}. */
record HostLinks(Map<String, Link> byName) {

    /**
     * An interface.
     *
     * @param alias its ifalias, or empty
     */
    record Link(String mac, String alias) {}

    static HostLinks parse(String json) {
        Map<String, Link> links = new HashMap<>();
        try {
            for (JsonNode link : JsonMappers.STRICT.readTree(json)) {
                links.put(
                        link.path("ifname").asText(),
                        new Link(
                                link.path("address").asText(),
                                link.path("ifalias").asText()));
            }
        } catch (JsonProcessingException e) {
            throw new NetworkException("cannot parse the output of 'ip link show': " + e.getOriginalMessage(), e);
        }
        return new HostLinks(links);
    }

    static HostLinks bridges(CommandRunner runner) {
        return parse(runner.run("ip", "-json", "-details", "link", "show", "type", "bridge"));
    }

    static HostLinks taps(CommandRunner runner) {
        return parse(runner.run("ip", "-json", "-details", "link", "show", "type", "tun"));
    }

    boolean has(String name) {
        return byName.containsKey(name);
    }

    Link link(String name) {
        return byName.get(name);
    }

    Set<String> names() {
        return byName.keySet();
    }
}
