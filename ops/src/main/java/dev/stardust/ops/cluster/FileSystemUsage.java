package dev.stardust.ops.cluster;

import dev.stardust.cluster.membership.Hosts;
import dev.stardust.ops.resource.Usage;
import dev.stardust.vm.machine.dedup.FileSystemMeter;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.Placement;
import dev.stardust.vm.state.StateCache;
import dev.stardust.vm.state.VolumeEntry;
import java.time.Duration;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Supplier;

/** Asks all hosts how full their volumes and root disks are. A host that does not respond is left out. */
record FileSystemUsage(Supplier<StateCache> stateCache, Supplier<Hosts> actors) {
    private static final Duration TIMEOUT = Duration.ofSeconds(3);

    public CompletionStage<Usage.FileSystem[]> list() {
        ClusterState state = stateCache.get().now();
        List<CompletableFuture<List<Usage.FileSystem>>> reports = state.hosts().keySet().stream()
                .filter(state.living()::contains)
                .map(host -> ask(state, host).toCompletableFuture())
                .toList();
        return CompletableFuture.allOf(reports.toArray(CompletableFuture[]::new))
                .thenApply(done -> reports.stream()
                        .flatMap(report -> report.join().stream())
                        .sorted(Comparator.comparing(Usage.FileSystem::name).thenComparing(Usage.FileSystem::kind))
                        .toArray(Usage.FileSystem[]::new));
    }

    private CompletionStage<List<Usage.FileSystem>> ask(ClusterState state, String host) {
        return actors.get()
                .<FileSystemMeter.Measure, FileSystemMeter.Report>ask(
                        host, FileSystemMeter.NAME, TIMEOUT, "measuring file systems", FileSystemMeter.Measure::new)
                .thenApply(report -> report.fileSystems().stream()
                        .filter(use -> hostOf(state, use).equals(Optional.of(host)))
                        .map(use -> new Usage.FileSystem(
                                use.kind(),
                                use.name(),
                                state.hostName(host),
                                use.sizeBytes(),
                                use.usedBytes(),
                                use.usedPercent()))
                        .toList())
                .exceptionally(failure -> List.of());
    }

    /** Other hosts may have a read-only copy, or files that a move or a failover has left. */
    private static Optional<String> hostOf(ClusterState state, FileSystemMeter.Use use) {
        return use.kind().equals(FileSystemMeter.VOLUME)
                ? state.find(Kind.VOLUMES, use.name()).map(VolumeEntry::host)
                : state.find(Kind.PLACEMENTS, use.name()).map(Placement::host);
    }
}
