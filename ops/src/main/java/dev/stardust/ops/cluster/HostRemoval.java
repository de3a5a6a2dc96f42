package dev.stardust.ops.cluster;

import dev.stardust.ops.api.Job;
import dev.stardust.ops.api.JobTracker;
import dev.stardust.ops.api.JobTracker.Limit;
import dev.stardust.ops.member.Departures;
import dev.stardust.ops.member.FileWork;
import dev.stardust.ops.member.Member;
import dev.stardust.ops.member.Settings;
import dev.stardust.ops.resource.Named;
import dev.stardust.ops.resource.Nodes;
import java.util.concurrent.CompletionStage;
import java.util.function.Supplier;

/** Removes hosts from the cluster, one at a time. */
public record HostRemoval(Settings settings, Supplier<Member> node, JobTracker jobs) {
    public CompletionStage<Nodes.Removed> remove(String host, boolean force) {
        Member member = node.get();
        return jobs.run(Limit.DEPARTURE, () -> {
            Departures.Held lost = new Departures(member).remove(host, force);
            return new Nodes.Removed(host, lost.vms(), lost.volumes());
        });
    }

    /** Removes this node's own host. */
    public CompletionStage<Named> leave(Job job) {
        Member member = node.get();
        return jobs.run(
                Limit.DEPARTURE,
                () -> FileWork.done(() -> {
                    new Departures(member).leave(settings.data(), job::progress);
                    return new Named(settings.name());
                }));
    }
}
