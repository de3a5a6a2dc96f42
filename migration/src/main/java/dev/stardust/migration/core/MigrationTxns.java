package dev.stardust.migration.core;

import dev.stardust.cluster.kv.Compare;
import dev.stardust.cluster.kv.Op;
import dev.stardust.cluster.kv.Txn;
import dev.stardust.vm.state.Placement;
import java.util.List;
import java.util.OptionalLong;

/**
 * Builds the four cluster state transactions of a migration attempt: open, commit, abort and take-back.
 *
 * <p>Each is conditional on the revisions that its proposer saw, so a false condition stays false. A retry can never
 * apply to newer state, even after a restart and with the same request id.
 */
final class MigrationTxns {
    private MigrationTxns() {}

    /**
     * Opens the attempt, if the placement is unchanged and no other attempt was recorded in the meantime.
     *
     * @param previousRevision the revision of the closed record to replace; empty if there was none
     */
    static Txn open(Attempt attempt, long placementRevision, OptionalLong previousRevision) {
        String record = MigrationRecord.key(attempt.vm());
        Compare previous = previousRevision.isPresent()
                ? new Compare.AtRevision(record, previousRevision.getAsLong())
                : new Compare.Absent(record);
        return new Txn(
                requestId(attempt, "open/" + placementRevision + "/" + previousRevision.orElse(0)),
                List.of(new Compare.AtRevision(Placement.key(attempt.vm()), placementRevision), previous),
                List.of(put(attempt, MigrationRecord.State.OPEN)));
    }

    /** Assigns the VM to the target, if the attempt is still open and the placement is unchanged. */
    static Txn commit(Attempt attempt, long openRevision, long placementRevision) {
        return new Txn(
                requestId(attempt, "commit/" + openRevision + "/" + placementRevision),
                List.of(
                        new Compare.AtRevision(MigrationRecord.key(attempt.vm()), openRevision),
                        new Compare.AtRevision(Placement.key(attempt.vm()), placementRevision)),
                List.of(
                        place(attempt, attempt.target(), attempt.epoch() + 1),
                        put(attempt, MigrationRecord.State.COMMITTED)));
    }

    /** Aborts the attempt if it is still open. The placement stays unchanged. */
    static Txn abort(Attempt attempt, long openRevision, String proposer) {
        return new Txn(
                requestId(attempt, "abort/" + proposer + "/" + openRevision),
                List.of(new Compare.AtRevision(MigrationRecord.key(attempt.vm()), openRevision)),
                List.of(put(attempt, MigrationRecord.State.ABORTED)));
    }

    /** Assigns the VM back to the source, after the target reported that it lost the VM without running it. */
    static Txn takeBack(Attempt attempt, long placementRevision) {
        return new Txn(
                requestId(attempt, "take-back/" + placementRevision),
                List.of(new Compare.AtRevision(Placement.key(attempt.vm()), placementRevision)),
                List.of(
                        place(attempt, attempt.source(), attempt.epoch() + 2),
                        put(attempt, MigrationRecord.State.ABORTED)));
    }

    private static String requestId(Attempt attempt, String step) {
        return "migration/" + attempt.id() + "/" + step;
    }

    private static Op put(Attempt attempt, MigrationRecord.State state) {
        return new Op.Put(MigrationRecord.key(attempt.vm()), new MigrationRecord(attempt, state).toJson());
    }

    private static Op place(Attempt attempt, String host, long epoch) {
        return new Op.Put(Placement.key(attempt.vm()), new Placement(host, epoch).toJson());
    }
}
