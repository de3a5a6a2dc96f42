package dev.stardust.ops.vm;

import dev.stardust.cluster.membership.Hosts;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.retry.Retry;
import dev.stardust.cluster.retry.RetryPolicy;
import dev.stardust.migration.actor.MigrationProgress;
import dev.stardust.migration.core.Attempt;
import dev.stardust.migration.core.Effect;
import dev.stardust.migration.core.RoundSoFar;
import dev.stardust.migration.core.RoundStats;
import dev.stardust.migration.offline.OfflineMoves;
import dev.stardust.ops.member.Member;
import dev.stardust.ops.resource.Vms;
import dev.stardust.ops.resource.Vms.Migration;
import dev.stardust.ops.resource.Vms.Round;
import dev.stardust.vm.catalog.MoveEntry;
import dev.stardust.vm.catalog.OfflineMove;
import dev.stardust.vm.catalog.Picture;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Consumer;
import java.util.function.Predicate;

/** Polls the progress of one migration or offline move until it finishes. */
record MigrationPoller(Member member, Subject attempt, String fromName, String toName, Consumer<Migration> listener) {
    /**
     * The move to follow.
     *
     * @param type "VM" or "volume"
     * @param hasArrived whether a cluster state shows the move as complete
     */
    record Subject(String id, String type, String name, String source, String target, Predicate<Picture> hasArrived) {
        static Subject of(Attempt live) {
            return new Subject(
                    live.id(),
                    "VM",
                    live.vm(),
                    live.source(),
                    live.target(),
                    picture -> picture.isAt(live.vm(), live.target(), live.epoch() + 1));
        }

        static Subject of(OfflineMove move, String name) {
            return new Subject(
                    move.id(),
                    move.onlyVolumes() ? "volume" : "VM",
                    name,
                    move.source(),
                    move.target(),
                    move::hasArrived);
        }
    }

    /** For a source host that does not respond or has not yet acted: about 30 s. */
    static final RetryPolicy PATIENCE = RetryPolicy.POLL.attempts(300);
    /** The poll interval from the final round on, so that the client learns of the result at once. */
    private static final Duration FINAL_POLL_INTERVAL = Duration.ofMillis(10);

    /** A source that has not known the migration for this many polls has been restarted. */
    private static final int UNKNOWN_LIMIT = 30;

    /** Polls the source host. A source that is unreachable for a while does not fail the migration. */
    CompletionStage<Migration> poll(Retry unanswered) {
        return MigrationClient.progress(member, attempt.source(), attempt.id(), "reading the progress of the migration")
                .handle((progress, failure) -> {
                    if (failure == null && progress.known()) {
                        return onProgress(progress);
                    }

                    return failure == null ? outcomeFromRegistry(unanswered) : pollAgain(unanswered);
                })
                .thenCompose(stage -> stage);
    }

    private CompletionStage<Migration> pollAgain(Retry unanswered) {
        return unanswered.later(() -> poll(unanswered), () -> {
            throw new ClusterException(
                    ErrorCode.TIMEOUT,
                    "the migration's source host " + fromName + " does not respond: when it is back, run 'stardust "
                            + (attempt.type().equals("VM") ? "" : "volume ") + "inspect " + attempt.name()
                            + "' to see where the " + attempt.type() + " is");
        });
    }

    private CompletionStage<Migration> onProgress(MigrationProgress progress) {
        Migration soFar = describe(progress);
        listener.accept(soFar);
        if (!progress.ended()) {
            return Hosts.later(
                    progress.last() && progress.going() == null ? FINAL_POLL_INTERVAL : RetryPolicy.POLL.delay(),
                    () -> poll(PATIENCE.start()));
        }
        if (!progress.outcome().equals(Effect.Outcome.MOVED.name())) {
            // The migration protocol knows hosts only by their ids.
            String cause = progress.detail().isEmpty() && attempt.id().startsWith(MoveEntry.RELOCATION)
                    ? OfflineMoves.CANCELLED
                    : progress.detail().replace(attempt.source(), fromName).replace(attempt.target(), toName);
            throw new ClusterException(
                    progress.outcome().equals(Effect.Outcome.LOST.name()) ? ErrorCode.INTERNAL : ErrorCode.REFUSED,
                    attempt.type() + " " + attempt.name() + " was not moved (" + progress.outcome() + "): " + cause);
        }
        return CompletableFuture.completedFuture(soFar);
    }

    /** Reads the outcome from the cluster state, because the source node restarted and lost its progress. */
    private CompletionStage<Migration> outcomeFromRegistry(Retry unanswered) {
        return member.catalog().current().thenCompose(picture -> {
            if (attempt.hasArrived().test(picture)) {
                return CompletableFuture.completedFuture(
                        describe(new MigrationProgress(true, "DONE", "", "MOVED", List.of(), false, 0, 0)));
            }
            if (unanswered.failures() > UNKNOWN_LIMIT) {
                throw new ClusterException(
                        ErrorCode.REFUSED,
                        attempt.type() + " " + attempt.name()
                                + " was not moved: the node on its host was restarted during the migration");
            }
            return pollAgain(unanswered);
        });
    }

    private Migration describe(MigrationProgress progress) {
        return describe(attempt.name(), toName, progress);
    }

    static Migration describe(String name, String toName, MigrationProgress progress) {
        List<Round> rounds = new ArrayList<>();
        List<RoundStats> all = new ArrayList<>(progress.rounds());
        Optional.ofNullable(progress.postCopy()).ifPresent(all::add);
        for (int i = 0; i < all.size(); i++) {
            RoundStats r = all.get(i);
            rounds.add(new Round(
                    r.round(),
                    progress.last() && i == progress.rounds().size() - 1,
                    r.sentPages(),
                    r.wireBytes(),
                    r.zeroPages(),
                    r.basePages(),
                    r.samePages(),
                    r.unchangedPages(),
                    r.diskBlocks(),
                    r.micros() / 1000));
        }
        return new Migration(
                name,
                toName,
                progress.phase(),
                progress.totalMs(),
                progress.pausedUs(),
                rounds,
                rounds.stream().mapToLong(Round::bytes).sum(),
                progress.estimateMs(),
                progress.slowedPercent(),
                currentRound(progress.going()));
    }

    private static Vms.Going currentRound(RoundSoFar round) {
        return round == null
                ? null
                : new Vms.Going(
                        round.round(),
                        round.percent(),
                        round.leftMs(),
                        round.bytes(),
                        round.bytes() == null ? null : round.done());
    }
}
