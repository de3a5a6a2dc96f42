package dev.stardust.scheduler.actor;

import dev.stardust.cluster.event.EventLog;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.registry.Change;
import dev.stardust.vm.catalog.Picture;
import dev.stardust.vm.catalog.ResizeEntry;
import dev.stardust.vm.catalog.ResolvedSpec;
import java.util.List;
import java.util.Set;
import org.apache.pekko.actor.typed.ActorRef;

/** A scheduler request to finish a {@link Resize} during which the leader or the VM's host went down. */
record ResumeResize(ResizeEntry resize, EventLog events, ActorRef<SchedulerResponse> replyTo)
        implements SchedulerRequest {
    @Override
    public String newId() {
        return resize.id();
    }

    @Override
    public boolean isLong() {
        return true;
    }

    @Override
    public WishPlan plan(Picture picture) {
        if (!ResizeExecutor.isOpen(picture, resize)) {
            throw new ClusterException(ErrorCode.NOT_FOUND, "the change has already finished");
        }
        ResolvedSpec vm = resize.wanted().spec();
        return new WishPlan(
                Set.of(),
                List.of(),
                new Change<>(List.of(), List.of(), null),
                (catalog, hosts, progress) -> new ResizeExecutor(catalog, hosts, resize, progress)
                        .repeat()
                        .whenComplete((done, failure) -> events.addForVm(
                                vm.name(),
                                vm.id(),
                                "the resumed change of its size or devices "
                                        + (failure == null ? "finished" : "failed: " + Causes.text(failure)))));
    }
}
