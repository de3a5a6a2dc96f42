package dev.stardust.vm.host.service;

import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.background.TaskProgress;
import dev.stardust.cluster.protocol.ClusterMessage;
import dev.stardust.vm.platform.DataLayout;
import dev.stardust.vm.state.Mirrors;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.SavedState;
import dev.stardust.vm.storage.HostTasks.Subject;
import dev.stardust.vm.storage.LayerSealer;
import dev.stardust.vm.worker.client.RemoteMachine;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.util.Optional;
import org.apache.pekko.actor.typed.ActorRef;
import org.apache.pekko.actor.typed.Behavior;
import org.apache.pekko.actor.typed.javadsl.Behaviors;

/** Reports whether this host's work on a VM or a volume advances, and cancels the storing of its data. */
public record ProgressMeter(HostServices host) {
    /** The actor's name. */
    public static final String NAME = "progress";

    /** Requests a {@link Report}, and first cancels the subject's task if {@code cancel} is set. */
    public record Query(Subject subject, boolean cancel, ActorRef<Report> replyTo) implements ClusterMessage {}

    /**
     * The bytes of the subject's task, which are 0 if it has none.
     *
     * @param activity a number that changes with any progress, also of steps that have no total
     */
    public record Report(long doneBytes, long totalBytes, long activity) implements ClusterMessage {}

    public Behavior<Query> behavior() {
        return Behaviors.receiveMessage(query -> {
            Background.shared().run("progress", () -> query.replyTo().tell(report(query)));
            return Behaviors.same();
        });
    }

    private Report report(Query query) {
        Subject subject = query.subject();
        TaskProgress task = host.disks().volumes().tasks().find(subject).orElseGet(TaskProgress::new);
        if (query.cancel()) {
            task.cancel();
        }
        long activity = subject.volume() ? ofMirror(subject.name()) : ofVm(subject.name());
        return new Report(task.doneBytes(), task.totalBytes(), task.doneBytes() + activity);
    }

    private long ofMirror(String name) {
        return host.mirrors().map(all -> all.progress(name)).orElse(0L);
    }

    /** A start may first have to grow or fetch the VM's disks, and to fetch its saved memory. */
    private long ofVm(String name) {
        long activity = host.workers()
                .machine(name)
                .map(RemoteMachine::progress)
                .orElseGet(() -> LayerSealer.dataBytes(host.directory(name)));
        try {
            Optional<ResolvedSpec> spec = host.records().spec(name);
            if (spec.isPresent()) {
                activity += Mirrors.namesOf(spec.get()).stream()
                        .mapToLong(this::ofMirror)
                        .sum();
                activity +=
                        SavedState.of(spec.get()).isEmpty() ? 0 : LayerSealer.dataBytes(DataLayout.bases(host.data()));
            }
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
        return activity;
    }
}
