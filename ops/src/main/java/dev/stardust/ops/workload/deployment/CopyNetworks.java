package dev.stardust.ops.workload.deployment;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ArrayNode;
import com.fasterxml.jackson.databind.node.JsonNodeFactory;
import com.fasterxml.jackson.databind.node.ObjectNode;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.ops.api.input.SpecParser;
import dev.stardust.vm.spec.VmSpec;
import dev.stardust.vm.spec.network.ClusterInterface;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.NetworkMember;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.SnapshotEntry;
import java.util.Collections;
import java.util.List;
import java.util.Set;
import java.util.stream.Stream;

/** Completes the network fields of a request for a copy of a VM, so that the request needs to name only what differs. */
public final class CopyNetworks {
    private static final String PUBLISH_ALL = "publishAll";
    private static final Set<String> FIELDS = Set.of("networks", "ports", PUBLISH_ALL, "aliases", "egress");

    private CopyNetworks() {}

    /**
     * Returns the interfaces of a clone.
     *
     * @param fields the network fields of the request, or null
     */
    public static List<ResolvedSpec.Nic> ofClone(
            ClusterState state, SnapshotEntry source, String sourceName, String name, JsonNode fields) {
        ObjectNode vm = JsonNodeFactory.instance.objectNode().put("name", name).put("base", sourceName);
        if (fields != null) {
            if (!(fields instanceof ObjectNode given)
                    || !given.properties().stream().allMatch(field -> FIELDS.contains(field.getKey()))) {
                throw new ClusterException(
                        ErrorCode.USAGE,
                        "'network' must be an object with any of the fields networks, ports, publishAll, aliases and egress");
            }
            vm.setAll(given.deepCopy());
            vm.remove(PUBLISH_ALL);
        }
        complete(state, vm, source.spec());
        List<ResolvedSpec.Nic> nics =
                source.networksOfCopy(SpecParser.parseOne(vm).vms().get(0));
        requireOwnName(state, name, nics);
        return nics;
    }

    /** Returns whether the fields of a request, which may be null, ask for all exposed ports. */
    public static boolean publishesAll(JsonNode fields) {
        JsonNode value = fields == null ? null : fields.get(PUBLISH_ALL);
        if (value != null && !value.isNull() && !value.isBoolean()) {
            throw new ClusterException(ErrorCode.USAGE, PUBLISH_ALL + ": expected true or false");
        }
        return value != null && value.asBoolean();
    }

    /** Refuses a copy whose own name already leads clients to another VM, unless the request has that name as an alias. */
    static void requireOwnName(ClusterState state, String name, List<ResolvedSpec.Nic> nics) {
        ClusterInterface own = nics.isEmpty() ? null : nics.get(0).cluster();
        if (own == null) {
            return;
        }
        for (NetworkMember other : NetworkMember.all(state)) {
            if (other.vm().equals(name)
                    || Collections.disjoint(own.networks(), other.settings().networks())) {
                continue;
            }
            for (String taken : other.settings().namesOf(other.vm())) {
                if (own.namesOf(name).contains(taken) && !own.names().contains(taken)) {
                    throw new ClusterException(
                            ErrorCode.CONFLICT,
                            "cannot name the copy " + name + ": it would take requests from VM " + other.vm()
                                    + ", which has the name " + taken
                                    + " in the same network. Choose another name with --name, or share the requests with --network-alias "
                                    + taken);
                }
            }
        }
    }

    /** Adds the interfaces and their settings that the request omits. */
    static void complete(ClusterState state, ObjectNode vm, ResolvedSpec saved) {
        saved.clusterInterface().ifPresent(cluster -> completeCluster(state, vm, saved, cluster));
        if (vm.has("ports") && !vm.has("networks") && !saved.networks().isEmpty()) {
            vm.putArray("networks").addObject(); // The ports need the original's MTU and limit.
        }
        JsonNode first = vm.path("networks").path(0);
        if (!saved.networks().isEmpty() && first.path("type").asText("nat").equals("nat")) {
            inherit(first, saved.networks().get(0), !first.has("type") && !first.has("limit"));
        }
    }

    /** Refuses {@code --net none} for a copy that would have an interface. */
    static void requireNone(ResolvedSpec saved) {
        if (!saved.attachedNetworks().isEmpty()) {
            throw new ClusterException(
                    ErrorCode.USAGE,
                    "a copy has the network interfaces of its original: omit --net none"
                            + (saved.clusterInterface().isPresent()
                                            && saved.networks().size() == 1
                                    ? ". To isolate it, use --net cluster:NAME with a new name, and --egress none"
                                    : ""));
        }
    }

    /** A file lists its VMs' networks, so that a second copy of it does not join those of the first. */
    static void requireListed(VmSpec entry, ResolvedSpec resolved) {
        if (entry.networks().isEmpty() && resolved.clusterInterface().isPresent()) {
            throw new ClusterException(
                    ErrorCode.USAGE,
                    "VM " + entry.name() + " starts from " + entry.base()
                            + ", which was saved on a cluster network: add 'network: NAME' to the file");
        }
    }

    private static void completeCluster(
            ClusterState state, ObjectNode vm, ResolvedSpec saved, ClusterInterface cluster) {
        JsonNode given = vm.path("networks");
        boolean onlyPorts =
                given.size() == 1 && given.path(0).size() == 1 && given.path(0).has("ports") && !vm.has("ports");
        if (onlyPorts) {
            vm.set("ports", given.path(0).get("ports"));
        }
        if (onlyPorts || given.isMissingNode() || given.isNull() || (given.isArray() && given.isEmpty())) {
            String name = vm.path("name").asText();
            if (cluster.networks().isEmpty()) {
                requireUnused(state, name);
            }
            ArrayNode own = vm.putArray("networks");
            (cluster.networks().isEmpty() ? Stream.of(name) : cluster.networks().stream())
                    .forEach(network -> own.addObject().put("type", "cluster").put("name", network));
        }
        if (vm.get("networks") instanceof ArrayNode entries
                && entries.findValuesAsText("type").stream()
                                .filter("cluster"::equals)
                                .count()
                        == entries.size()) {
            entries.forEach(entry -> inherit(entry, saved.networks().get(0), entries.findValue("limit") == null));
            saved.networks().stream().skip(1).forEach(nic -> {
                ObjectNode entry = entries.addObject().put("type", nic.usesNat() ? "nat" : "bridged");
                inherit(nic.usesNat() ? entry : entry.put("bridge", nic.bridge()), nic, true);
            });
        }
    }

    private static void inherit(JsonNode entry, ResolvedSpec.Nic saved, boolean withLimit) {
        if (entry instanceof ObjectNode fields) {
            fields.putIfAbsent("mtu", fields.numberNode(saved.mtu()));
            if (withLimit && saved.limitMbits() > 0) {
                fields.put("limit", saved.limitMbits() + "Mbit");
            }
        }
    }

    /** A bundle's author chooses the default name of its VM, which must not give access to an existing network. */
    private static void requireUnused(ClusterState state, String network) {
        if (NetworkMember.all(state).stream()
                .anyMatch(member -> member.settings().networks().contains(network))) {
            throw new ClusterException(
                    ErrorCode.CONFLICT,
                    "cannot start VM " + network + ": a VM from a bundle gets a network of its own name, but network "
                            + network
                            + " already has members. Choose another name with --name, or join them with --net cluster:"
                            + network);
        }
    }
}
