package dev.stardust.migration.core;

import dev.stardust.cluster.kv.Txn;
import java.util.ArrayList;
import java.util.List;

/** Deliberate violations of the migration protocol. The simulation must detect each of them. */
enum Mutant {
    /** The unmodified protocol. */
    NONE,

    /** The source resumes its guest when it proposes the abort, not when it sees it applied. */
    SOURCE_RESUMES_BEFORE_ABORT_IS_SEEN {
        @Override
        List<Effect> effects(MigrationCore core, Event event, List<Effect> effects) {
            return core instanceof MigrationSourceCore source && proposes(effects, "/abort/")
                    ? with(
                            effects,
                            new WorkerCommand.ResumeSource(source.attempt().orElseThrow(), 1))
                    : effects;
        }
    },

    /** The target starts the guest when it proposes the commit. */
    TARGET_RESUMES_BEFORE_COMMIT_IS_SEEN {
        @Override
        List<Effect> effects(MigrationCore core, Event event, List<Effect> effects) {
            return core instanceof MigrationTargetCore target && proposes(effects, "/commit/")
                    ? with(
                            effects,
                            new WorkerCommand.ResumeTarget(
                                    target.attempt(), target.attempt().epoch() + 1))
                    : effects;
        }
    },

    /** The source aborts the attempt although it has handed the guest over. */
    SOURCE_FORGETS_THE_HANDOVER {
        @Override
        Event event(MigrationCore core, Event event) {
            return core instanceof MigrationSourceCore ? withdrawnInTime(event) : event;
        }
    },

    /** The target aborts the attempt although it runs the guest. */
    TARGET_FORGETS_THE_HANDOVER {
        @Override
        Event event(MigrationCore core, Event event) {
            return core instanceof MigrationTargetCore ? withdrawnInTime(event) : event;
        }
    },

    /** The source treats a slow target as dead. */
    SILENCE_TAKEN_FOR_DEATH {
        @Override
        Event event(MigrationCore core, Event event) {
            return event instanceof Event.StateRead && core.phase() == MigrationPhase.COMMITTING
                    ? new Event.TargetEnded()
                    : event;
        }
    },

    /** The source destroys its copy at the commit, not when the target has started the guest. */
    SOURCE_DISCARDS_AT_COMMIT {
        @Override
        List<Effect> effects(MigrationCore core, Event event, List<Effect> effects) {
            return core instanceof MigrationSourceCore source
                            && core.phase() == MigrationPhase.RESUMING
                            && effects.stream().anyMatch(Effect.Report.class::isInstance)
                    ? with(
                            effects,
                            new WorkerCommand.DiscardSource(source.attempt().orElseThrow()))
                    : effects;
        }
    },

    /** The source takes the VM back from a slow target without its confirmation. */
    SOURCE_TAKES_BACK_UNCONFIRMED {
        @Override
        Event event(MigrationCore core, Event event) {
            return core instanceof MigrationSourceCore source
                            && core.phase() == MigrationPhase.RESUMING
                            && event instanceof Event.Timer timer
                            && timer.name().equals("ask")
                    ? new Event.Peer(new PeerMessage.Gone(source.attempt().orElseThrow(), false, "a guess"))
                    : event;
        }
    },

    /** The commit does not check that the attempt is still open. */
    COMMIT_WITHOUT_CONDITIONS {
        @Override
        Txn txn(Txn txn) {
            return txn.requestId().contains("/commit/") ? new Txn(txn.requestId(), List.of(), txn.then()) : txn;
        }
    },

    /** The abort does not check that the attempt is still open. */
    ABORT_WITHOUT_CONDITIONS {
        @Override
        Txn txn(Txn txn) {
            return txn.requestId().contains("/abort/") ? new Txn(txn.requestId(), List.of(), txn.then()) : txn;
        }
    },

    /** The target commits when it is prepared, without the pages. */
    TARGET_COMMITS_UNCOMPLETE {
        @Override
        Event event(MigrationCore core, Event event) {
            return event instanceof Event.WorkerFailed failed
                            && failed.command() instanceof WorkerCommand.ReceiveAndHold
                    ? new Event.WorkerDone(failed.command(), new WorkerResult.Ok())
                    : event;
        }
    },

    /** A proposer treats an unknown outcome as success. */
    UNKNOWN_TAKEN_FOR_APPLIED {
        @Override
        Event event(MigrationCore core, Event event) {
            return event instanceof Event.TxnUnknown unknown ? new Event.TxnDone(unknown.requestId(), true, 0) : event;
        }
    },

    /** The source does not check whether its abort applied. */
    REFUSED_ABORT_TAKEN_FOR_APPLIED {
        @Override
        Event event(MigrationCore core, Event event) {
            return core instanceof MigrationSourceCore
                            && event instanceof Event.TxnDone done
                            && done.requestId().contains("/abort/")
                    ? new Event.TxnDone(done.requestId(), true, done.revision())
                    : event;
        }
    },

    /** After a crash, the host forgets that a guest was started. */
    START_IS_NOT_WRITTEN_DOWN {
        @Override
        boolean forgetsStarts() {
            return true;
        }
    },

    /** After a power failure, the host assumes that a guest without a start marker was never started. */
    MARKS_OF_AN_OLDER_BOOT_ARE_TRUSTED {
        @Override
        boolean trustsOlderBoots() {
            return true;
        }
    },

    /** A restarted target reports that it has no copy without checking. */
    TARGET_SAYS_GONE_UNSEEN {
        @Override
        List<Effect> effects(MigrationCore core, Event event, List<Effect> effects) {
            if (!(core instanceof MigrationTargetCore target) || core.phase() != MigrationPhase.RECOVERING) {
                return effects;
            }
            List<Effect> more = new ArrayList<>(effects);
            Attempt attempt = target.attempt();
            more.add(new Effect.Tell(attempt.source(), new PeerMessage.Gone(attempt, false, "a guess")));
            return more;
        }
    };

    Event event(MigrationCore core, Event event) {
        return event;
    }

    List<Effect> effects(MigrationCore core, Event event, List<Effect> effects) {
        return effects;
    }

    Txn txn(Txn txn) {
        return txn;
    }

    boolean forgetsStarts() {
        return false;
    }

    boolean trustsOlderBoots() {
        return false;
    }

    private static Event withdrawnInTime(Event event) {
        return event instanceof Event.WorkerDone done && done.command() instanceof WorkerCommand.Withdraw
                ? new Event.WorkerDone(done.command(), new WorkerResult.HandedOver(false))
                : event;
    }

    private static boolean proposes(List<Effect> effects, String step) {
        return effects.stream()
                .anyMatch(e ->
                        e instanceof Effect.CommitTxn c && c.txn().requestId().contains(step));
    }

    private static List<Effect> with(List<Effect> effects, WorkerCommand command) {
        List<Effect> more = new ArrayList<>(effects);
        more.add(new Effect.Worker(command));
        return more;
    }
}
