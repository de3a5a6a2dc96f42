package dev.stardust.ops.overview;

import dev.stardust.cluster.membership.Hosts;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.ops.load.LoadHistory;
import dev.stardust.ops.load.LoadRecorder;
import dev.stardust.ops.resource.Dashboard;
import dev.stardust.vm.catalog.Catalog;
import dev.stardust.vm.catalog.Picture;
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
public record HistoryService(Supplier<Catalog> catalog, Supplier<Hosts> actors) {
    private static final Duration TIMEOUT = Duration.ofSeconds(2);

    /** Asks all hosts, because the VM may have run on any of them. */
    public CompletionStage<Dashboard.History> ofVm(String vm, long seconds) {
        Picture picture = catalog.get().now();
        picture.placed(vm);
        return collect(picture, picture.hosts().keySet(), LoadHistory.nameOf(vm, picture.idOf(vm)), seconds);
    }

    public CompletionStage<Dashboard.History> ofHost(String host, long seconds) {
        Picture picture = catalog.get().now();
        return collect(picture, Set.of(picture.hostNamed(host)), LoadHistory.HOST, seconds);
    }

    /** Returns the latest points of all hosts. */
    CompletionStage<Dashboard.History> latest(Picture picture) {
        return collect(picture, picture.living(), LoadHistory.HOST, 3 * LoadHistory.STEP_S);
    }

    private CompletionStage<Dashboard.History> collect(Picture picture, Set<String> hosts, String series, long asked) {
        if (asked > LoadHistory.DAY_S) {
            throw new ClusterException(
                    ErrorCode.USAGE, "hosts keep one day of history: seconds must be at most " + LoadHistory.DAY_S);
        }
        long seconds = asked == 0 ? LoadHistory.HOUR_S : asked;
        Map<String, CompletableFuture<LoadRecorder.Points>> responses = new TreeMap<>();
        hosts.forEach(host -> responses.put(picture.hostName(host), ask(picture, host, series, seconds)));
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
    private CompletableFuture<LoadRecorder.Points> ask(Picture picture, String host, String series, long seconds) {
        if (!picture.living().contains(host)) {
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
