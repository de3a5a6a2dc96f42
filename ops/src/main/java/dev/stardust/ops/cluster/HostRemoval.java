package dev.stardust.ops.cluster;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.ops.api.Job;
import dev.stardust.ops.api.JobTracker;
import dev.stardust.ops.api.JobTracker.Limit;
import dev.stardust.ops.host.HostShutdown;
import dev.stardust.ops.input.Names;
import dev.stardust.ops.member.Departures;
import dev.stardust.ops.member.FileWork;
import dev.stardust.ops.member.Settings;
import dev.stardust.ops.resource.Named;
import dev.stardust.ops.resource.Nodes;
import java.time.Duration;
import java.util.concurrent.CompletionStage;
import java.util.function.Supplier;

/** Removes hosts from the cluster, one at a time, and prepares this host for a shutdown. */
public record HostRemoval(
        Settings settings, Supplier<Departures> departures, Supplier<HostShutdown> shutdown, JobTracker jobs) {
    public CompletionStage<Nodes.Removed> remove(String host, boolean force) {
        Departures departures = this.departures.get();
        return jobs.run(Limit.DEPARTURE, () -> {
            Departures.Held lost = departures.remove(host, force);
            return new Nodes.Removed(host, lost.vms(), lost.volumes());
        });
    }

    public CompletionStage<Nodes.Shutdown> shutDown(String seconds) {
        if (!seconds.matches("[1-9][0-9]{0,4}")) {
            throw new ClusterException(
                    ErrorCode.USAGE,
                    "the timeout must be from 1 to 99999 seconds, not '" + Names.printable(seconds) + "'");
        }
        HostShutdown shutdown = this.shutdown.get();
        return jobs.run(() -> shutdown.run(Duration.ofSeconds(Long.parseLong(seconds))));
    }

    /** Removes this node's own host. */
    public CompletionStage<Named> leave(Job job) {
        Departures departures = this.departures.get();
        return jobs.run(
                Limit.DEPARTURE,
                () -> FileWork.done(() -> {
                    departures.leave(settings.data(), job::progress);
                    return new Named(settings.name());
                }));
    }
}
