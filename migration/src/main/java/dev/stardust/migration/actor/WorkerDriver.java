package dev.stardust.migration.actor;

import dev.stardust.migration.core.Attempt;
import dev.stardust.migration.core.RoundSoFar;
import dev.stardust.migration.core.WorkerCommand;
import dev.stardust.migration.core.WorkerResult;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;

/** Does what the cores ask of this host's worker processes and files. Nothing here blocks the caller. */
public interface WorkerDriver {
    /** Does it; fails with a text for the user. Every command is idempotent, see {@link WorkerCommand}. */
    CompletionStage<WorkerResult> run(WorkerCommand command);

    /**
     * What the target needs to make its machine, as this host made the source's.
     *
     * @param spec what the cluster knows of the VM; the guest may still run as it was before
     */
    default CompletionStage<String> offered(String vm, String spec) {
        return CompletableFuture.completedFuture(spec);
    }

    /** Has the rounds of a migration that is sending go no faster than that. */
    default CompletionStage<?> pace(Attempt attempt, int mibPerSecond) {
        return CompletableFuture.failedStage(new UnsupportedOperationException("this host limits no bandwidth"));
    }

    /** How far the round of a migration is that is sending. Fails if its worker is older, or sends no more. */
    default CompletionStage<RoundSoFar> soFar(Attempt attempt) {
        return CompletableFuture.completedStage(RoundSoFar.NONE);
    }

    /** As {@link #run} of that command, and pages that the target has are not sent. */
    default CompletionStage<WorkerResult> startSend(WorkerCommand.StartSend command, IndexSource target) {
        return run(command);
    }

    /** What this host answers as an {@link IndexSource}. */
    default CompletionStage<byte[]> indexPiece(String id, long offset) {
        return IndexSource.NONE.piece(id, offset);
    }
}
