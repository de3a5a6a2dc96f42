package dev.stardust.vm.worker.client;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.vm.worker.protocol.DeviceFault;
import dev.stardust.vm.worker.protocol.MachineInfo;

/** Receives machine events from {@link Workers}. All callbacks run on one thread and must not block. */
public interface WorkersListener {
    /** A machine changed its phase, or was found in another phase after a reconnection. */
    void machineChanged(MachineInfo machine);

    /**
     * A machine was lost because its worker died. Its phase is FAILED, with a reason for the user. It need not be
     * destroyed.
     */
    void machineLost(MachineInfo machine);

    /** A guest driver violated a device's protocol. Repeated faults are rate-limited. */
    default void deviceFaulted(DeviceFault fault) {}

    /** An extension operation sent an event. */
    default void workerEvent(String workerId, String name, JsonNode body) {}
}
