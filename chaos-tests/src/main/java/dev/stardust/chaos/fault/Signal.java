package dev.stardust.chaos.fault;

import dev.stardust.chaos.External;
import java.util.List;
import dev.stardust.ops.demo.ProcessTable;
/** What freezes processes, and thaws them. */
public enum Signal {
    STOP,
    CONT;

    private static final int TIMEOUT_S = 20;

    /** Sends it to each of these. */
    public void send(List<ProcessTable.Found> processes) {
        processes.forEach(process -> External.run(TIMEOUT_S, List.of("kill", "-" + name(), Long.toString(process.pid()))));
    }
}
