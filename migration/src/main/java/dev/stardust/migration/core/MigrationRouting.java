package dev.stardust.migration.core;

import java.util.Optional;

/**
 * Decides when a host must create a migration state machine for a VM, and which kind. A host has at most one per VM.
 * The host calls {@code route} for each message from a peer, and {@code recovery} for each VM at startup and every few
 * seconds.
 */
public final class MigrationRouting {
    private MigrationRouting() {}

    /** What to do with a message for a VM. */
    public enum Route {
        /** Deliver it to the existing state machine. */
        TO_CORE,
        /** Create one with {@link MigrationTargetCore#answering}. */
        NEW_TARGET,
        /** Create one with {@link MigrationTargetCore#recover}, which then reports to the source on its own. */
        RECOVER_TARGET,
        DROP
    }

    /** Which side to recover. */
    public enum Recovery {
        NONE,
        /** Recover with {@link MigrationSourceCore#recover}. */
        SOURCE,
        /** Recover with {@link MigrationTargetCore#recover} and the report's attempt. */
        TARGET
    }

    /**
     * Like {@link #route(PeerMessage, boolean)}, but a target that learns of an abort also recovers, in order to
     * discard its copy.
     */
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
     * Decides whether an unfinished migration needs recovery.
     *
     * @param record the local value of {@code migrations/VM}; it may be stale, so the recovery reads it again
     * @param local the host's copy of the VM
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
