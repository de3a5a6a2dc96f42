package dev.stardust.vm.host.lifecycle;

import dev.stardust.vm.host.VmEvent;
import dev.stardust.vm.host.VmState;
import java.util.Optional;

/**
 * The lifecycle of a VM on one host as a pure state machine: which events each state allows, and which state follows.
 */
final class VmLifecycle {
    private VmLifecycle() {}

    /** Returns the state after {@code event}, or empty if {@code state} does not allow the event. */
    static Optional<VmState> next(VmState state, VmEvent event) {
        VmState next =
                switch (state) {
                    case STARTING -> whileStarting(event);
                    case RUNNING -> whileRunning(event);
                    case PAUSED -> whilePaused(event);
                    case SLEEPING -> whileSleeping(event);
                    case OUTGOING -> whileOutgoing(event);
                    case INCOMING -> whileIncoming(event);
                    case STOPPING -> whileStopping(event);
                    case STOPPED, ENDED, FAILED -> atRest(event);
                    case GONE -> null;
                };
        return Optional.ofNullable(next);
    }

    private static VmState whileStarting(VmEvent event) {
        if (event instanceof VmEvent.Started) {
            return VmState.RUNNING;
        }
        if (event instanceof VmEvent.StartFailed || event instanceof VmEvent.MachineFailed) {
            return VmState.FAILED;
        }
        return event instanceof VmEvent.GuestEnded ? VmState.ENDED : null;
    }

    private static VmState whileRunning(VmEvent event) {
        if (event instanceof VmEvent.StopRequested
                || event instanceof VmEvent.EndRequested
                || event instanceof VmEvent.CommandEnded) {
            return VmState.STOPPING;
        }
        if (event instanceof VmEvent.RemoveRequested) {
            return VmState.GONE;
        }
        if (event instanceof VmEvent.GuestEnded) {
            return VmState.ENDED;
        }
        if (event instanceof VmEvent.MachineFailed) {
            return VmState.FAILED;
        }
        if (event instanceof VmEvent.Paused) {
            return VmState.PAUSED;
        }
        if (event instanceof VmEvent.FellAsleep) {
            return VmState.SLEEPING;
        }
        return event instanceof VmEvent.OutgoingBegun ? VmState.OUTGOING : null;
    }

    /** The exit of the main command is reported again when the guest runs, and can shut down. */
    private static VmState whilePaused(VmEvent event) {
        if (event instanceof VmEvent.Resumed) {
            return VmState.RUNNING;
        }
        return event instanceof VmEvent.CommandEnded ? null : whileRunning(event);
    }

    private static VmState whileSleeping(VmEvent event) {
        if (event instanceof VmEvent.StartFailed) {
            return VmState.FAILED;
        }
        boolean needsMachine = event instanceof VmEvent.Paused
                || event instanceof VmEvent.OutgoingBegun
                || event instanceof VmEvent.GuestEnded
                || event instanceof VmEvent.MachineFailed;
        return needsMachine ? null : whilePaused(event);
    }

    /** The migration of a paused VM ends with {@link VmEvent.Paused}, on either host. */
    private static VmState whileOutgoing(VmEvent event) {
        if (event instanceof VmEvent.Paused) {
            return VmState.PAUSED;
        }
        if (event instanceof VmEvent.OutgoingAborted) {
            return VmState.RUNNING;
        }
        if (event instanceof VmEvent.OutgoingDone) {
            return VmState.GONE;
        }
        if (event instanceof VmEvent.GuestEnded) {
            return VmState.ENDED;
        }
        return event instanceof VmEvent.MachineFailed ? VmState.FAILED : null;
    }

    private static VmState whileIncoming(VmEvent event) {
        if (event instanceof VmEvent.Paused) {
            return VmState.PAUSED;
        }
        if (event instanceof VmEvent.IncomingDone) {
            return VmState.RUNNING;
        }
        if (event instanceof VmEvent.IncomingAborted) {
            return VmState.GONE;
        }
        return event instanceof VmEvent.MachineFailed ? VmState.FAILED : null;
    }

    private static VmState whileStopping(VmEvent event) {
        if (event instanceof VmEvent.Stopped || event instanceof VmEvent.GuestEnded) {
            return VmState.STOPPED;
        }
        if (event instanceof VmEvent.RemoveRequested) {
            return VmState.GONE;
        }
        if (event instanceof VmEvent.StopRequested || event instanceof VmEvent.EndRequested) {
            return VmState.STOPPING;
        }
        return event instanceof VmEvent.MachineFailed ? VmState.FAILED : null;
    }

    private static VmState atRest(VmEvent event) {
        if (event instanceof VmEvent.StartRequested) {
            return VmState.STARTING;
        }
        if (event instanceof VmEvent.StopRequested || event instanceof VmEvent.EndRequested) {
            return VmState.STOPPED;
        }
        if (event instanceof VmEvent.RemoveRequested || event instanceof VmEvent.IncomingAborted) {
            return VmState.GONE;
        }
        return event instanceof VmEvent.OutgoingDone ? VmState.GONE : null;
    }
}
