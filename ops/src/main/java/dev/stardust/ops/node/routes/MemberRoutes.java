package dev.stardust.ops.node.routes;

import dev.stardust.ops.api.Routes;
import dev.stardust.ops.node.member.NodeRuntime;
import dev.stardust.ops.setup.config.Settings;
import java.util.Optional;
import java.util.function.Supplier;

/** Registers the handlers of all API operations that require the node to be in a cluster. */
public final class MemberRoutes {
    private MemberRoutes() {}

    /** Registers the handlers. {@code node} must throw an error for the user while the node is in no cluster. */
    public static void addTo(Routes routes, Settings settings, Supplier<NodeRuntime> node) {
        new ServiceWiring(settings, node).addTo(routes);
    }

    /**
     * Installs the request filter for audit events, quorum checks and garbage collection holds. It only acts while the
     * node is a member.
     */
    public static void witness(Routes routes, Supplier<Optional<NodeRuntime>> node) {
        routes.through(ServiceWiring.requestFilter(node));
    }
}
