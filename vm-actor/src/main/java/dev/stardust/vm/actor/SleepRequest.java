package dev.stardust.vm.actor;

import java.util.Map;
import java.util.function.Consumer;

/** A request of a host's own services to suspend its VMs. It never leaves the node. Internal: not part of the supported API. */
public sealed interface SleepRequest extends HostActor.Command {
    /** The reason of a busy VM that its host suspends for a while. A request for its guest resumes it, even from a pause. */
    String WAITING = "waiting for host memory";

    /** Puts a VM to sleep. {@code why} becomes the reason of its state. Only with {@link #WAITING} are connections cut. */
    record Sleep(String vm, String why, Consumer<VmReply> reply) implements SleepRequest {}

    /** Pauses a running VM. {@code why} becomes the reason of its state. */
    record Pause(String vm, String why, Consumer<VmReply> reply) implements SleepRequest {}

    /**
     * Returns for how many milliseconds each running VM that can sleep has been idle. VMs without an idle timeout are
     * measured only between such requests.
     */
    record IdleTimes(Consumer<Map<String, Long>> idleMs) implements SleepRequest {}
}
