package dev.stardust.ops.api.access;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ArrayNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import dev.stardust.cluster.security.Role;
import dev.stardust.ops.api.Caller;
import dev.stardust.ops.resource.Api;
import dev.stardust.ops.resource.Dashboard;
import dev.stardust.ops.resource.DeploymentSnapshots;
import dev.stardust.ops.resource.Deployments;
import dev.stardust.ops.resource.EventStream;
import dev.stardust.ops.resource.Images;
import dev.stardust.ops.resource.Ingress;
import dev.stardust.ops.resource.Networks;
import dev.stardust.ops.resource.Nodes;
import dev.stardust.ops.resource.Operation;
import dev.stardust.ops.resource.Secrets;
import dev.stardust.ops.resource.Snapshots;
import dev.stardust.ops.resource.Stats;
import dev.stardust.ops.resource.Upkeep;
import dev.stardust.ops.resource.Usage;
import dev.stardust.ops.resource.Vms;
import dev.stardust.ops.resource.Volumes;
import java.util.List;
import java.util.Map;
import java.util.concurrent.atomic.AtomicReference;
import java.util.stream.Stream;

/** Removes from a response what a viewer or a limited token may not see. Has no side effects. */
final class Visibility {
    /** The lists whose items are shown to a limited token only if one of these fields has its prefix. */
    private static final Map<Operation<?, ?>, List<String>> LISTS = Map.ofEntries(
            Map.entry(Vms.LIST, List.of("name")),
            Map.entry(Stats.MEMORY, List.of("name")),
            Map.entry(Deployments.LIST, List.of("name")),
            Map.entry(DeploymentSnapshots.LIST, List.of("deployment")),
            Map.entry(Snapshots.LIST, List.of("name", "vm")),
            Map.entry(Images.BASES, List.of("name")),
            Map.entry(Volumes.LIST, List.of("name")),
            Map.entry(Usage.FILE_SYSTEMS, List.of("name")),
            Map.entry(Volumes.SNAPSHOTS, List.of("name")),
            Map.entry(Networks.LIST, List.of("name")),
            Map.entry(Secrets.LIST, List.of("name")));

    /** The fields, at any depth, that hold variables or the text of a deployment. */
    private static final Map<Operation<?, ?>, List<String>> HIDDEN_FROM_VIEWERS = Map.of(
            Vms.GET, List.of("env"),
            Deployments.GET, List.of("text"),
            Images.LIST, List.of("variables", "Env"),
            Images.INSPECT, List.of("variables", "by"));

    private Visibility() {}

    static boolean isFiltered(Operation<?, ?> operation) {
        return LISTS.containsKey(operation)
                || operation.equals(Dashboard.OVERVIEW)
                || operation.equals(Ingress.STATUS)
                || operation.equals(Upkeep.EVENTS)
                || operation.equals(Upkeep.EVENT_STREAM);
    }

    static Object of(Operation<?, ?> operation, Caller caller, Object response) {
        Object visible = caller.isLimited() ? withinPrefix(operation, caller, response) : response;
        if (caller.role() != Role.VIEWER || !HIDDEN_FROM_VIEWERS.containsKey(operation)) {
            return visible;
        }
        JsonNode tree = Api.JSON.valueToTree(visible);
        HIDDEN_FROM_VIEWERS.get(operation).forEach(field -> tree.findParents(field)
                .forEach(parent -> ((ObjectNode) parent).remove(field)));
        return tree;
    }

    private static Object withinPrefix(Operation<?, ?> operation, Caller caller, Object response) {
        if (response instanceof EventStream stream) {
            return covered(stream, caller);
        }
        if (response instanceof Upkeep.Events page) {
            return new Upkeep.Events(
                    page.events().stream()
                            .filter(event -> caller.covers(event.name()))
                            .toList(),
                    page.cursor(),
                    page.more(),
                    page.silent());
        }
        if (response instanceof Dashboard.Overview all) {
            return new Dashboard.Overview(
                    all.node(),
                    all.majority(),
                    all.hosts(),
                    all.vms().stream().filter(vm -> caller.covers(vm.name())).toList(),
                    all.moves().stream()
                            .filter(move -> caller.covers(move.vm()))
                            .toList());
        }
        if (response instanceof Ingress.Status all) {
            return new Ingress.Status(
                    all.enabled(),
                    all.acme(),
                    null,
                    all.previews(),
                    all.trustedProxies(),
                    all.routes().stream()
                            .filter(route -> caller.covers(route.deployment()))
                            .toList(),
                    all.problems().stream()
                            .filter(problem -> problem.deployment() == null || caller.covers(problem.deployment()))
                            .toList());
        }
        if (LISTS.containsKey(operation)) {
            ArrayNode items = Api.JSON.valueToTree(response);
            return items.removeIf(item -> LISTS.get(operation).stream()
                    .noneMatch(field -> caller.covers(item.path(field).asText())));
        }
        if (response instanceof Images.Inspected || response instanceof Nodes.Cluster) {
            ObjectNode tree = Api.JSON.valueToTree(response);
            tree.remove("losses");
            Stream.of("vms", "bases").map(tree::path).filter(JsonNode::isArray).forEach(names -> ((ArrayNode) names)
                    .removeIf(name -> !caller.covers(name.asText())));
            return tree;
        }
        return response;
    }

    /** A stream that is busy with the events of others still sends a status, so that its client does not time out. */
    private static EventStream covered(EventStream stream, Caller caller) {
        AtomicReference<EventStream.Status> status = new AtomicReference<>(new EventStream.Status(List.of()));
        return () -> {
            List<EventStream.Message> all = stream.next();
            all.stream()
                    .map(EventStream.Message::data)
                    .filter(EventStream.Status.class::isInstance)
                    .forEach(data -> status.set((EventStream.Status) data));
            List<EventStream.Message> own = all.stream()
                    .filter(message -> !(message.data() instanceof Upkeep.Event event) || caller.covers(event.name()))
                    .toList();
            return own.isEmpty() && !all.isEmpty()
                    ? List.of(new EventStream.Message(all.get(all.size() - 1).cursor(), status.get()))
                    : own;
        };
    }
}
