package dev.stardust.vm.host.service;

import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.background.Watchdog;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.vm.host.HostActor;
import dev.stardust.vm.host.HostClient;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.storage.HostTasks.Subject;
import java.time.Duration;
import java.util.concurrent.CompletionStage;
import java.util.function.Function;
import org.apache.pekko.actor.typed.ActorRef;

/** Sends a host the requests whose time grows with the size of a VM or a volume. */
public record LongRequests(HostClient hostClient, ClusterState clusterState, String host, Subject subject) {
    private static final Duration QUERY_TIMEOUT = Duration.ofSeconds(5);

    /** Pekko keeps a request for this long if its response is lost. */
    private static final Duration MAX_TIME = Duration.ofDays(7);

    /**
     * Sends a request that fails once the host has reported no progress for {@code limit}.
     *
     * @param what the activity for error messages, such as "starting VM web"
     */
    public <R> CompletionStage<R> ask(Duration limit, String what, Function<ActorRef<R>, HostActor.Command> message) {

        return Watchdog.watch(
                Background.shared(),
                hostClient.ask(host, MAX_TIME, what, message),
                limit,
                () -> query(false).thenApply(ProgressMeter.Report::activity),
                () -> new ClusterException(
                        ErrorCode.TIMEOUT,
                        "host " + clusterState.hostName(host) + " has reported no progress for " + limit.toSeconds()
                                + " s (see 'stardust node ls' and the node's log): " + what));
    }

    /** Asks for the progress. */
    public CompletionStage<ProgressMeter.Report> query(boolean cancel) {
        return hostClient
                .hosts()
                .<ProgressMeter.Query, ProgressMeter.Report>ask(
                        host,
                        ProgressMeter.NAME,
                        QUERY_TIMEOUT,
                        "reading the progress of " + subject.name(),
                        replyTo -> new ProgressMeter.Query(subject, cancel, replyTo));
    }
}
