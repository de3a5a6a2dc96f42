package dev.stardust.ops.cli.docker.container;

import dev.stardust.ops.cli.docker.state.Scope;
import dev.stardust.ops.resource.Nodes;
import java.util.List;
import java.util.function.Function;
import java.util.function.Predicate;

/**
 * What the living hosts can do for the gateway's token.
 *
 * @param containers whether a host can run a container that is on the gateway's default network
 */
record HostAbilities(boolean accelerated, boolean containers, boolean networks) {
    static HostAbilities of(Scope scope) {
        List<Nodes.Host> hosts = scope.livingHosts();
        Predicate<Function<Nodes.Host, Boolean>> any =
                ability -> hosts.stream().map(ability).anyMatch(Boolean.TRUE::equals);
        boolean allowed = scope.token().role().equals("administrator")
                || (scope.token().grants() != null && scope.token().grants().containers());
        return new HostAbilities(
                any.test(Nodes.Host::accelerated),
                allowed && any.test(Nodes.Host::containers),
                any.test(Nodes.Host::networks));
    }

    /** An emulated VM takes many times as long as a container to start a service. */
    boolean choosesContainer(GuestDefaults defaults) {
        return switch (defaults.runtime()) {
            case auto -> containers && !accelerated;
            case vm -> false;
            case container -> true;
        };
    }
}
