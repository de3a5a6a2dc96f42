package dev.stardust.ops.cluster.overview;

import dev.stardust.cluster.membership.Hosts;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.ops.host.load.LoadHistory;
import dev.stardust.ops.host.load.LoadRecorder;
import dev.stardust.ops.resource.Dashboard;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.StateCache;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Supplier;

/** Collects the load over time from the hosts that have recorded it. */
public record HistoryService(Supplier<StateCache> stateCache, Supplier<Hosts> actors) {
    private static final Duration TIMEOUT = Duration.ofSeconds(2);

    /** Asks all hosts, because the VM may have run on any of them. */
    public CompletionStage<Dashboard.History> ofVm(String vm, long seconds) {
        ClusterState state = stateCache.get().now();
        state.placed(vm);
        return collect(state, state.hosts().keySet(), LoadHistory.nameOf(vm, state.idOf(vm)), seconds);
    }

    public CompletionStage<Dashboard.History> ofHost(String host, long seconds) {
        ClusterState state = stateCache.get().now();
        return collect(state, Set.of(state.hostNamed(host)), LoadHistory.HOST, seconds);
    }

    /** Returns the latest points of all hosts. */
    CompletionStage<Dashboard.History> latest(ClusterState state) {
        return collect(state, state.living(), LoadHistory.HOST, 3 * LoadHistory.STEP_S);
    }

    private CompletionStage<Dashboard.History> collect(
            ClusterState state, Set<String> hosts, String series, long asked) {
        if (asked > LoadHistory.DAY_S) {
            throw new ClusterException(
                    ErrorCode.USAGE, "hosts keep one day of history: seconds must be at most " + LoadHistory.DAY_S);
        }
        long seconds = asked == 0 ? LoadHistory.HOUR_S : asked;
        Map<String, CompletableFuture<LoadRecorder.Points>> responses = new TreeMap<>();
        hosts.forEach(host -> responses.put(state.hostName(host), ask(state, host, series, seconds)));
        return CompletableFuture.allOf(responses.values().toArray(CompletableFuture[]::new))
                .thenApply(done -> {
                    List<Dashboard.Point> points = new ArrayList<>();
                    List<String> silent = new ArrayList<>();
                    responses.forEach((host, response) -> {
                        if (response.join() == null) {
                            silent.add(host);
                        } else {
                            response.join()
                                    .points()
                                    .forEach(point -> points.add(new Dashboard.Point(
                                            point.timeS(),
                                            host,
                                            point.cpu(),
                                            point.waiting(),
                                            point.memory(),
                                            point.shared())));
                        }
                    });
                    points.sort(Comparator.comparingLong(Dashboard.Point::timeS));
                    return new Dashboard.History(LoadHistory.stepS(seconds), points, silent);
                });
    }

    /** The result is null if the host does not respond. */
    private CompletableFuture<LoadRecorder.Points> ask(ClusterState state, String host, String series, long seconds) {
        if (!state.living().contains(host)) {
            return CompletableFuture.completedFuture(null);
        }
        return actors.get()
                .<LoadRecorder.Query, LoadRecorder.Points>ask(
                        host,
                        LoadRecorder.NAME,
                        TIMEOUT,
                        "reading the load history",
                        replyTo -> new LoadRecorder.Query(series, seconds, replyTo))
                .exceptionally(silent -> null)
                .toCompletableFuture();
    }
}
