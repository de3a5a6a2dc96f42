package dev.stardust.ops.host;

import dev.stardust.cluster.background.Background;
import dev.stardust.ops.api.Job;
import dev.stardust.vm.host.HostClient;
import dev.stardust.vm.host.service.LongRequests;
import dev.stardust.vm.host.service.ProgressMeter;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.Placement;
import dev.stardust.vm.state.StateCache;
import dev.stardust.vm.state.VolumeEntry;
import dev.stardust.vm.storage.HostTasks.Subject;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Supplier;

/** Shows in a job how far a host has come with storing a VM or a volume, and passes the job's cancellation on. */
public record JobProgress(Supplier<StateCache> stateCache, Supplier<HostClient> hostClient) {
    private static final long INTERVAL_MS = 500;

    /** Follows a VM until {@code work} completes. {@code vm} may name something else, which has no progress. */
    public <T> CompletionStage<T> ofVm(Job job, String vm, CompletionStage<T> work) {
        follow(job, Subject.ofVm(vm), work.toCompletableFuture());
        return work;
    }

    public <T> CompletionStage<T> ofVolume(Job job, String volume, CompletionStage<T> work) {
        follow(job, Subject.ofVolume(volume), work.toCompletableFuture());
        return work;
    }

    private void follow(Job job, Subject subject, CompletableFuture<?> work) {
        Background.shared().after("job-progress", INTERVAL_MS, () -> {
            if (work.isDone()) {
                return;
            }
            ClusterState state = stateCache.get().now();
            hostOf(state, subject)
                    .map(host -> new LongRequests(hostClient.get(), state, host, subject))
                    .ifPresent(host -> host.query(job.isCancelled())
                            .thenAccept(report -> show(job, report))
                            .whenComplete((shown, failure) -> follow(job, subject, work)));
        });
    }

    private static Optional<String> hostOf(ClusterState state, Subject subject) {
        return subject.volume()
                ? state.find(Kind.VOLUMES, subject.name()).map(VolumeEntry::host)
                : state.find(Kind.PLACEMENTS, subject.name()).map(Placement::host);
    }

    private static void show(Job job, ProgressMeter.Report report) {
        job.allowCancel();
        if (report.totalBytes() > 0) {
            job.progress(report.doneBytes(), report.totalBytes());
        }
    }
}
