package dev.stardust.vm.worker.server;

import dev.stardust.hypervisor.machine.MachineListener;
import dev.stardust.vm.worker.protocol.CreateMachine;
import java.io.IOException;

/** Creates the machines of a worker. */
@FunctionalInterface
interface MachineFactory {
    /**
     * Creates a machine in phase CREATED. May block. A failure leaves nothing behind.
     *
     * @param listener receives the machine's events, on any thread; must not block
     * @param events receives the events that the machine's parts send to the node
     */
    BuiltMachine create(CreateMachine spec, MachineListener listener, EventSink events) throws IOException;
}
