package dev.stardust.chaos.fault;

import dev.stardust.chaos.External;
import dev.stardust.chaos.net.Network;
import dev.stardust.ops.cli.demo.LocalCluster;
import dev.stardust.ops.cli.demo.LocalCluster.Member;
import dev.stardust.ops.cli.demo.ProcessTable;
import java.io.IOException;
import java.util.List;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** A network or process fault that can be injected on a test host, which runs in its own network namespace. */
enum HostFault {
    CUT_OFF,
    /** Incoming packets are dropped, while outgoing packets still pass. */
    DEAFENED,
    FLAPPING,
    NODE_KILLED,
    HOST_KILLED,
    NODE_FROZEN,
    HOST_FROZEN;

    private static final int TIMEOUT_S = 20;

    /** Applies the fault. Called about once per second while the fault lasts, starting with second 0. */
    void inject(Member host, Network.Namespace place, int second) {
        if (this == FLAPPING) {
            block(place, second % 10 < 7 ? List.of("input", "output") : List.of());
        } else if (second == 0) {
            switch (this) {
                case CUT_OFF, FLAPPING -> block(place, List.of("input", "output"));
                case DEAFENED -> block(place, List.of("input"));
                case NODE_KILLED -> LocalCluster.killNode(host);
                case HOST_KILLED -> LocalCluster.killHost(host);
                case NODE_FROZEN -> signal("STOP", LocalCluster.nodeProcesses(host));
                case HOST_FROZEN -> signal("STOP", all(host));
            }
        }
    }

    /** Removes the fault. */
    void heal(LocalCluster nodes, Member host, Network.Namespace place) throws IOException {
        switch (this) {
            case CUT_OFF, DEAFENED, FLAPPING -> block(place, List.of());
            case NODE_KILLED, HOST_KILLED -> nodes.start(host);
            case NODE_FROZEN, HOST_FROZEN -> signal("CONT", all(host));
        }
    }

    private static List<ProcessTable.Found> all(Member host) {
        return Stream.concat(LocalCluster.nodeProcesses(host).stream(), LocalCluster.workerProcesses(host).stream())
                .toList();
    }

    private static void signal(String name, List<ProcessTable.Found> processes) {
        processes.forEach(
                process -> External.run(TIMEOUT_S, List.of("kill", "-" + name, Long.toString(process.pid()))));
    }

    private static void block(Network.Namespace place, List<String> hooks) {
        String rules = hooks.stream()
                .map(hook -> "; add chain inet chaos " + hook + " { type filter hook " + hook
                        + " priority 0; policy drop; }")
                .collect(Collectors.joining(
                        "", "add table inet chaos; delete table inet chaos; add table inet chaos", ""));
        External.run(TIMEOUT_S, place.wrap(List.of("nft", rules)));
    }
}
