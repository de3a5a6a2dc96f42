package dev.stardust.vm.network;

import com.fasterxml.jackson.core.JsonProcessingException;
import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.cluster.json.JsonMappers;
import dev.stardust.vm.spec.network.NetworkException;
import dev.stardust.vm.spec.network.Subnet;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.IntStream;

/** Picks a NAT subnet that does not overlap any of the host's routes. */
final class SubnetChoice {

    /** Each holds 4,093 guests. Hosts prefer the same subnet, so that migrated guests can keep their addresses. */
    private static final List<Subnet> CANDIDATES = IntStream.range(0, 16)
            .mapToObj(i -> Subnet.parse("10.213." + 16 * i + ".0/20"))
            .toList();

    private SubnetChoice() {}

    /**
     * Returns the first candidate that overlaps no route.
     *
     * @param routesJson the output of {@code ip -json -4 route show table all}
     */
    static Subnet choose(String routesJson) {
        List<Subnet> taken = routes(routesJson);
        return CANDIDATES.stream()
                .filter(candidate -> taken.stream().noneMatch(candidate::overlaps))
                .findFirst()
                .orElseThrow(() -> new NetworkException(
                        "cannot choose a NAT subnet: this host's routes overlap every /20 network in 10.213.0.0/16."
                                + " Free one of them"));
    }

    private static List<Subnet> routes(String routesJson) {
        List<Subnet> routes = new ArrayList<>();
        try {
            for (JsonNode route : JsonMappers.STRICT.readTree(routesJson)) {
                String destination = route.path("dst").asText();
                if (!destination.equals("default")) {
                    routes.add(Subnet.parse(destination));
                }
            }
        } catch (JsonProcessingException | IllegalArgumentException e) {
            throw new NetworkException("cannot parse the output of 'ip route show': " + e.getMessage(), e);
        }
        return routes;
    }
}
