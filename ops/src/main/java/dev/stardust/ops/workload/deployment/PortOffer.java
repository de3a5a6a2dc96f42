package dev.stardust.ops.workload.deployment;

import dev.stardust.ops.api.Caller;
import dev.stardust.scheduler.request.DeployOptions;
import dev.stardust.vm.host.HostClient;
import dev.stardust.vm.host.PortCheck;
import dev.stardust.vm.spec.network.PortForward;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.HostEntry;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.IntPredicate;
import java.util.stream.IntStream;
import java.util.stream.Stream;

/**
 * Finds the ports from which the scheduler may choose the free ports of a request. The scheduler knows neither the caller's
 * grants nor the programs on the hosts.
 */
final class PortOffer {
    /** Above the ports that Compose files and previews get, and below Linux's ephemeral ports. */
    private static final int FIRST = 30_000;

    private static final int FIRST_EPHEMERAL = 32_768;
    private static final int LAST_EPHEMERAL = 60_999;
    private static final int FIRST_UNPRIVILEGED = 1024;

    /** Covers the ports that programs use, and those that concurrent requests take. */
    private static final int SPARE = 256;

    private static final Duration CHECK_TIMEOUT = Duration.ofSeconds(5);

    private PortOffer() {}

    /** Returns the options with an offer, if any of the VMs asks for a free port. */
    static CompletionStage<DeployOptions> addedTo(
            DeployOptions options, Resolved wanted, Caller caller, HostClient hosts) {
        List<PortForward> open = wanted.vms().stream()
                .flatMap(vm -> vm.spec().publishedPorts().stream())
                .filter(PortForward::wantsFreePort)
                .toList();
        if (open.isEmpty()) {
            return CompletableFuture.completedStage(options);
        }
        ClusterState state = wanted.clusterState();
        state.requireLevel(HostEntry.SAFE_DEFAULTS_LEVEL);
        List<Integer> candidates = allowed(caller).stream()
                .filter(port -> !state.index().isPublished(port))
                .limit(Math.min(open.size() + SPARE, FIRST_EPHEMERAL - FIRST))
                .toList();
        boolean udp = open.stream().anyMatch(PortForward::isUdp);
        // All hosts count: a cluster network publishes on each, and a VM with NAT may move to any.
        CompletionStage<Set<Integer>> free = CompletableFuture.completedStage(new LinkedHashSet<>(candidates));
        for (String host : state.living()) {
            free = free.thenCombine(
                    hosts.<PortCheck.Busy>ask(
                                    host,
                                    CHECK_TIMEOUT,
                                    "checking for free ports",
                                    replyTo -> new PortCheck(candidates, udp, replyTo))
                            // A host that does not respond must not keep VMs from starting on the others.
                            .exceptionally(silent -> new PortCheck.Busy(List.of())),
                    (left, busy) -> {
                        busy.ports().forEach(left::remove);
                        return left;
                    });
        }
        return free.thenApply(ports -> options.offering(List.copyOf(ports)));
    }

    /** The order is random, so that the client of a removed VM is unlikely to reach the next VM. */
    private static List<Integer> allowed(Caller caller) {
        IntPredicate isUsual = port -> port >= FIRST && port < FIRST_EPHEMERAL;
        if (caller.isAdministrator()) {
            return shuffled(IntStream.range(FIRST, FIRST_EPHEMERAL));
        }
        List<Integer> granted = shuffled(caller.grants()
                .allPorts()
                .filter(port -> port >= FIRST_UNPRIVILEGED && (port < FIRST_EPHEMERAL || port > LAST_EPHEMERAL)));
        if (granted.isEmpty()) {
            throw caller.forbidden("cannot publish a free port: it may use no host port from " + FIRST_UNPRIVILEGED
                    + " to " + (FIRST_EPHEMERAL - 1) + " or above " + LAST_EPHEMERAL
                    + ". Ask an administrator for a token with '--allow-ports " + FIRST + "-" + (FIRST_EPHEMERAL - 1)
                    + "'");
        }
        return Stream.concat(
                        granted.stream().filter(isUsual::test), granted.stream().filter(isUsual.negate()::test))
                .toList();
    }

    private static List<Integer> shuffled(IntStream ports) {
        List<Integer> all = new ArrayList<>(ports.boxed().toList());
        Collections.shuffle(all);
        return all;
    }
}
