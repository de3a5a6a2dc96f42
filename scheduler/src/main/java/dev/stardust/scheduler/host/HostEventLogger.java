package dev.stardust.scheduler.host;

import dev.stardust.cluster.event.EventLog;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.HostState;
import java.util.HashMap;
import java.util.Map;

/** Logs an event when a host changes state, for example when it joins or dies. Only the leader logs these events. */
public final class HostEventLogger {
    private final EventLog events;
    private Map<String, HostState> before;
    private boolean led;

    public HostEventLogger(EventLog events) {
        this.events = events;
    }

    public void tick(ClusterState clusterState, boolean leads) {
        Map<String, HostState> now = new HashMap<>();
        clusterState.hosts().keySet().forEach(host -> now.put(host, clusterState.stateOf(host)));
        if (leads && !led) {
            events.add("cluster", "", "this node became the leader");
        }
        now.forEach((host, state) -> {
            if (leads && before != null && state != before.get(host)) {
                events.add("host", clusterState.hostName(host), state.words());
            }
        });
        before = now;
        led = leads;
    }
}
