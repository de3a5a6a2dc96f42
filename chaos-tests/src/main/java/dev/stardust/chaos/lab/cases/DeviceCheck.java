package dev.stardust.chaos.lab.cases;

import dev.stardust.chaos.lab.LabGuest;
import dev.stardust.hypervisor.machine.DevicePart;
import java.io.IOException;

/** The host's side of a test of one virtual device in a Linux guest. */
interface DeviceCheck extends AutoCloseable {
    /** The device under test. */
    DevicePart part();

    /** Interacts with the guest, and throws if a check fails. */
    void check(LabGuest guest) throws IOException;

    @Override
    default void close() throws IOException {}
}
