package dev.stardust.ops.cluster.overview;

import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.background.Lane;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.security.Role;
import dev.stardust.ops.api.Caller;
import dev.stardust.ops.cluster.status.ClusterChecks;
import dev.stardust.ops.cluster.status.StatusChecks;
import dev.stardust.ops.host.Liveness;
import dev.stardust.ops.resource.Checks.Finding;
import dev.stardust.ops.resource.Deployments;
import dev.stardust.ops.resource.Ingress;
import dev.stardust.ops.resource.Nodes;
import dev.stardust.ops.resource.Operation;
import dev.stardust.ops.resource.Usage;
import dev.stardust.ops.resource.Vms;
import dev.stardust.ops.resource.Volumes;
import dev.stardust.vm.state.StateCache;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.CompletionStage;
import java.util.function.Supplier;

/** Runs the checks of {@code stardust doctor} that concern the cluster, as far as a caller may see their results. */
public final class ProblemService {
    /** A limited token sees only its own items of these lists, and no other check. */
    private static final Set<Operation<?, ?>> FOR_LIMITED =
            Set.of(Nodes.HOSTS, Vms.LIST, Deployments.LIST, Volumes.LIST, Usage.FILE_SYSTEMS, Ingress.STATUS);

    /** Measures every disk of the cluster, which is too slow for a page that asks repeatedly. */
    private static final Operation<?, ?> TOO_SLOW = Usage.GET;

    /** Runs an operation of this node. */
    public interface Requests {
        <R> CompletionStage<R> get(Operation<Void, R> operation, Caller caller);
    }

    /** The callers with equal rights, who see the same problems. */
    private record Audience(Role role, String prefix) {}

    private final Supplier<StateCache> stateCache;
    private final Supplier<Liveness> liveness;
    private final Requests requests;
    private final RecentStatus status = new RecentStatus();

    /** The checks block, and some of them need the node's pool for files. */
    private final Lane lane = Background.shared().lane("problems", 2);

    /** The checks that have not started yet. All who ask meanwhile share one, so many pages cost little more than one. */
    private final Map<Audience, CompletableFuture<Finding[]>> waiting = new HashMap<>();

    public ProblemService(Supplier<StateCache> stateCache, Supplier<Liveness> liveness, Requests requests) {
        this.stateCache = stateCache;
        this.liveness = liveness;
        this.requests = requests;
    }

    public synchronized CompletionStage<Finding[]> problems(Caller caller) {
        return waiting.computeIfAbsent(
                        new Audience(caller.role(), caller.prefix()),
                        audience -> CompletableFuture.supplyAsync(
                                () -> {
                                    synchronized (this) {
                                        waiting.remove(audience);
                                    }
                                    return check(caller);
                                },
                                lane))
                .copy();
    }

    private Finding[] check(Caller caller) {
        StatusChecks.Api api = new StatusChecks.Api() {
            @Override
            public <R> R get(Operation<Void, R> operation) {
                try {
                    return requests.get(operation, caller).toCompletableFuture().join();
                } catch (CompletionException e) {
                    throw new ClusterException(ErrorCode.REFUSED, Causes.text(e));
                }
            }

            @Override
            public boolean allows(Operation<Void, ?> operation) {
                return !operation.equals(TOO_SLOW)
                        && caller.role().includes(operation.role())
                        && (!caller.isLimited() || FOR_LIMITED.contains(operation));
            }

            @Override
            public boolean shows(String name) {
                return caller.covers(name);
            }
        };
        return find(api, caller).stream()
                .filter(finding -> !finding.status().equals("ok"))
                .sorted(Comparator.comparing(finding -> !finding.status().equals("error")))
                .toArray(Finding[]::new);
    }

    private List<Finding> find(StatusChecks.Api api, Caller caller) {
        StateCache stateCache = this.stateCache.get();
        if (liveness.get().lacksMajority()) {
            return List.of(ClusterChecks.noMajority());
        }
        Nodes.Cluster cluster = status.get(stateCache.now().living(), () -> api.get(Nodes.CLUSTER));
        if (cluster.leader().equals(Nodes.NO_LEADER)) {
            return List.of(ClusterChecks.noMajority());
        }
        List<Finding> findings = new ArrayList<>();
        for (Nodes.Host host : api.get(Nodes.HOSTS)) {
            if (!host.state().equals("alive")) {
                Finding absent = ClusterChecks.absent(host, caller.isLimited() ? null : cluster);
                findings.add(new Finding(
                        absent.check(),
                        absent.status(),
                        host.name() + ": " + absent.message(),
                        absent.fix(),
                        absent.details()));
            }
        }
        findings.addAll(StatusChecks.all(api, "stardust up"));
        if (!caller.isLimited()) {
            findings.addAll(ClusterChecks.ofCluster(cluster));
        }
        return findings;
    }
}
