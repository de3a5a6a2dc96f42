package dev.stardust.vm.host;

import java.util.Map;
import java.util.function.Consumer;

/** A request of a host's own services to suspend its VMs. It never leaves the node. */
public sealed interface SleepRequest extends HostActor.Command {
    /** Why a VM is suspended. It becomes the reason of the VM's state. */
    record Reason(String text, ReasonCode code) {
        /** A busy VM is suspended for a while. A request for its guest resumes it, even from a pause. */
        public static final Reason WAITING = new Reason("waiting for host memory", ReasonCode.WAITING_FOR_MEMORY);

        public static final Reason IDLE =
                new Reason("idle while its host is short of memory", ReasonCode.IDLE_UNDER_PRESSURE);

        public Reason(String text) {
            this(text, ReasonCode.OTHER);
        }

        public static Reason of(StopCause cause) {
            return new Reason(
                    cause.text(), cause.equals(StopCause.IDLE_CLONE) ? ReasonCode.IDLE_CLONE : ReasonCode.OTHER);
        }

        public boolean waitsForMemory() {
            return code == ReasonCode.WAITING_FOR_MEMORY;
        }
    }

    /** Puts a VM to sleep. Its connections are cut only if it waits for memory. */
    record Sleep(String vm, Reason why, Consumer<VmReply> reply) implements SleepRequest {}

    /** Wakes a sleeping VM. */
    record Wake(String vm, Consumer<VmReply> reply) implements SleepRequest {}

    /** Pauses a running VM. */
    record Pause(String vm, Reason why, Consumer<VmReply> reply) implements SleepRequest {}

    /**
     * Returns for how many milliseconds each running VM that can sleep has been idle. VMs without an idle timeout are
     * measured only between such requests.
     */
    record IdleTimes(Consumer<Map<String, Long>> idleMs) implements SleepRequest {}
}
