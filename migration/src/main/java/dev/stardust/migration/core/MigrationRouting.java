package dev.stardust.migration.core;

import java.util.Optional;

/**
 * Which core a host needs. A host has at most one core a VM; whoever hosts the cores follows these two functions, at
 * each message, and for each VM when the node has started and again every few seconds.
 */
public final class MigrationRouting {
    private MigrationRouting() {}

    /** What to do with a message for a VM. */
    public enum Route {
        /** Give it to the core that is there. */
        TO_CORE,
        /** Make {@link MigrationTargetCore#answering}. */
        NEW_TARGET,
        /** Make {@link MigrationTargetCore#recover}; it answers the question by itself. */
        RECOVER_TARGET,
        DROP
    }

    /** What to recover. */
    public enum Recovery {
        NONE,
        /** Make {@link MigrationSourceCore#recover}. */
        SOURCE,
        /** Make {@link MigrationTargetCore#recover} with the report's attempt. */
        TARGET
    }

    /** As the other; and a host that hears that a VM was taken back from it clears away what it had got. */
    public static Route route(String self, PeerMessage message, boolean hasCore) {
        return !hasCore
                        && message instanceof PeerMessage.Aborted
                        && message.attempt().target().equals(self)
                ? Route.RECOVER_TARGET
                : route(message, hasCore);
    }

    public static Route route(PeerMessage message, boolean hasCore) {
        if (hasCore) {
            return Route.TO_CORE;
        } else if (message instanceof PeerMessage.Offer || message instanceof PeerMessage.Announce) {
            return Route.NEW_TARGET;
        } else if (message instanceof PeerMessage.Ask) {
            return Route.RECOVER_TARGET;
        } else {
            return Route.DROP;
        }
    }

    /**
     * Whether something was left behind.
     *
     * @param record what this node has applied of {@code migrations/VM}; may be stale, the recovering core reads again
     * @param local what the host holds of the VM
     */
    public static Recovery recovery(
            String self, Optional<MigrationRecord> record, MachineReport local, boolean hasCore) {
        if (hasCore) {
            return Recovery.NONE;
        }
        return switch (local.kind()) {
            case PAUSED -> Recovery.SOURCE;
            case INCOMING, HELD -> Recovery.TARGET;
            case RUNNING ->
                local.attempt().isPresent()
                        ? sideOf(self, local.attempt().get())
                        : isOpenHere(self, record) ? Recovery.SOURCE : Recovery.NONE;
            case NONE, STARTED_AND_GONE -> isOpenHere(self, record) ? Recovery.SOURCE : Recovery.NONE;
        };
    }

    private static Recovery sideOf(String self, Attempt attempt) {
        return attempt.source().equals(self) ? Recovery.SOURCE : Recovery.TARGET;
    }

    private static boolean isOpenHere(String self, Optional<MigrationRecord> record) {
        return record.filter(r -> r.state() == MigrationRecord.State.OPEN)
                .filter(r -> r.attempt().source().equals(self))
                .isPresent();
    }
}
