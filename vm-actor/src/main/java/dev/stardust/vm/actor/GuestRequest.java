package dev.stardust.vm.actor;

import dev.stardust.cluster.protocol.ClusterMessage;
import org.apache.pekko.actor.typed.ActorRef;

/** What users do in and with the guest of a VM: {@link GuestDesk} answers it. */
public sealed interface GuestRequest extends HostActor.Command, ClusterMessage {
    /**
     * A part of a VM's serial output.
     *
     * @param sinceMs if not null, asks only for the offset of the first output since that time
     */
    record ReadLog(String vm, long offset, Long sinceMs, ActorRef<LogPart> replyTo) implements GuestRequest {
        /** Reads from an offset. */
        public ReadLog(String vm, long offset, ActorRef<LogPart> replyTo) {
            this(vm, offset, null, replyTo);
        }
    }

    /**
     * Type at a VM's console, and see what it printed meanwhile.
     *
     * @param serial whether at the serial port even where there is a virtio console
     * @param columns the terminal's size if it has changed, else 0
     * @param rows as columns
     */
    record AtConsole(
            String vm,
            String session,
            boolean serial,
            byte[] input,
            int columns,
            int rows,
            ActorRef<ConsolePart> replyTo)
            implements GuestRequest {}

    /** Begin a command in a VM's guest, or look on at the one that it is there for. */
    record BeginInGuest(String vm, String session, GuestOrder order, ActorRef<GuestPart> replyTo)
            implements GuestRequest {}

    /**
     * Do something to that command, or see what it wrote.
     *
     * @param input what to do, or null to see
     * @param signalledBy the client that sends a signal to the VM's main command; otherwise null
     */
    record AtGuest(String vm, String session, GuestInput input, String signalledBy, ActorRef<GuestPart> replyTo)
            implements GuestRequest {
        /** A request that is no signal to the main command. */
        public AtGuest(String vm, String session, GuestInput input, ActorRef<GuestPart> replyTo) {
            this(vm, session, input, null, replyTo);
        }
    }

    /** Begin to copy a file to or from a VM's guest. */
    record BeginCopy(String vm, String copy, CopyOrder order, ActorRef<CopyPart> replyTo) implements GuestRequest {}

    /** Go on with that. */
    record AtCopy(String vm, String copy, CopyStep step, ActorRef<CopyPart> replyTo) implements GuestRequest {}

    /** What do the devices of a running VM do? */
    record LookAtDevices(String vm, ActorRef<DeviceReports> replyTo) implements GuestRequest {}
}
