package dev.stardust.scheduler.deploy;

import dev.stardust.vm.host.HostClient;
import dev.stardust.vm.host.NetworkRequest;
import dev.stardust.vm.spec.Update;
import dev.stardust.vm.spec.network.ClusterInterface;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.NetworkMember;
import java.time.Duration;
import java.util.Collection;
import java.util.Collections;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.stream.Stream;

/** Takes a replica on the cluster network out of service before a rolling update stops it. */
public final class ReplicaDrain {
    private static final Duration RESPONSE_TIME = Duration.ofSeconds(15);

    private ReplicaDrain() {}

    /**
     * Completes when the VM's clients have disconnected or its time is up. Never fails, because the request that follows
     * reports a host that does not respond.
     *
     * @param update null if the deploy changes all VMs at once
     */
    public static CompletionStage<?> before(String vm, Update update, ClusterState state, HostClient hosts) {
        NetworkMember member =
                update == null ? null : NetworkMember.find(state, vm).orElse(null);
        if (member == null || update.drainLimitS() == 0 || !hasSubstitute(member, state)) {
            return CompletableFuture.completedStage(null);
        }
        return hosts.<NetworkRequest.Response>ask(
                        member.host(),
                        RESPONSE_TIME.plusSeconds(update.drainLimitS()),
                        "draining VM " + vm,
                        replyTo -> new NetworkRequest(NetworkRequest.Verb.DRAIN, vm, update.drainLimitS(), replyTo))
                .exceptionally(failure -> null);
    }

    /** Undoes {@link #before} for a VM that keeps running. Never fails, because a drain also expires by itself. */
    public static CompletionStage<?> cancel(String vm, ClusterState state, HostClient hosts) {
        NetworkMember member = NetworkMember.find(state, vm).orElse(null);
        if (member == null) {
            return CompletableFuture.completedStage(null);
        }
        return hosts.<NetworkRequest.Response>ask(
                        member.host(),
                        RESPONSE_TIME,
                        "returning VM " + vm + " to service",
                        replyTo -> new NetworkRequest(NetworkRequest.Verb.UNDRAIN, vm, 0, replyTo))
                .exceptionally(failure -> null);
    }

    /** Draining the only VM of a service would only make its outage longer. */
    private static boolean hasSubstitute(NetworkMember member, ClusterState state) {
        ClusterInterface own = member.settings();
        // The VM's own replicas come first, so that a large update does not search all members for each VM.
        String group = state.vms().get(member.vm()).replicaGroupOrGuess();
        List<String> replicas = state.namesUnder(Kind.ADDRESSES, group + "-");
        return member.service() == NetworkMember.Service.IN
                && Stream.of(replicas, state.all(Kind.ADDRESSES).keySet())
                        .flatMap(Collection::stream)
                        .flatMap(vm -> NetworkMember.find(state, vm).stream())
                        .filter(other ->
                                !other.vm().equals(member.vm()) && other.service() != NetworkMember.Service.OUT)
                        .map(NetworkMember::settings)
                        .anyMatch(other -> !Collections.disjoint(other.ports(), own.ports())
                                || !Collections.disjoint(other.http(), own.http())
                                || (!Collections.disjoint(other.networks(), own.networks())
                                        && !Collections.disjoint(other.names(), own.namesOf(member.vm()))));
    }
}
