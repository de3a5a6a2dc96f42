package dev.stardust.scheduler.actor;

import dev.stardust.cluster.event.EventLog;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.scheduler.host.Failover;
import dev.stardust.scheduler.host.HostEventLogger;
import dev.stardust.scheduler.host.SilentHosts;
import dev.stardust.scheduler.request.SchedulerResponse;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.StateCache;
import java.util.OptionalLong;
import org.apache.pekko.actor.typed.ActorRef;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Follows the state of the hosts, and puts a failover at the front of the queue when one has died. Not thread-safe. */
final class HostMonitor {
    private static final Logger LOG = LoggerFactory.getLogger(HostMonitor.class);

    private final StateCache stateCache;
    private final RequestQueue queue;
    private final SilentHosts silentHosts;
    private final EventLog events;
    private final HostEventLogger hostEvents;
    private final ActorRef<SchedulerResponse> nobody;

    /** The last cluster state in which no VM needed a failover. */
    private ClusterState checked;

    HostMonitor(
            StateCache stateCache,
            RequestQueue queue,
            SilentHosts silentHosts,
            EventLog events,
            ActorRef<SchedulerResponse> nobody) {
        this.stateCache = stateCache;
        this.queue = queue;
        this.silentHosts = silentHosts;
        this.events = events;
        this.hostEvents = new HostEventLogger(events);
        this.nobody = nobody;
    }

    /** Runs on every node, so that a new leader knows the earlier state of the hosts. */
    @SuppressWarnings("ReferenceEquality") // Each change creates a new ClusterState.
    void tick() {
        ClusterState state = stateCache.now();
        OptionalLong term = stateCache.leaderTerm();
        try {
            hostEvents.tick(state, term.isPresent());
            silentHosts.tick(System.nanoTime());
            if (term.isEmpty() || state == checked || queue.peek() instanceof Failover) {
                return;
            }
            if (Failover.isDue(state)) {
                queue.addFirst(new Failover(term.getAsLong(), events, nobody));
                return;
            }
        } catch (ClusterException e) {
            LOG.debug("cannot check for VMs that need a failover", e);
        }
        checked = state;
    }
}
