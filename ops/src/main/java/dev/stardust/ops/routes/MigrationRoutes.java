package dev.stardust.ops.routes;

import dev.stardust.cluster.membership.Hosts;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.migration.actor.MigrationProgress;
import dev.stardust.migration.actor.Migrations;
import dev.stardust.migration.core.Attempt;
import dev.stardust.migration.core.Effect;
import dev.stardust.migration.core.RoundSoFar;
import dev.stardust.migration.core.RoundStats;
import dev.stardust.migration.core.Terms;
import dev.stardust.ops.api.Job;
import dev.stardust.ops.api.Routes;
import dev.stardust.ops.member.Member;
import dev.stardust.ops.resource.Named;
import dev.stardust.ops.resource.Vms;
import dev.stardust.ops.resource.Vms.Migration;
import dev.stardust.ops.resource.Vms.Round;
import dev.stardust.scheduler.actor.Move;
import dev.stardust.vm.catalog.Picture;
import dev.stardust.vm.catalog.Placement;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Supplier;

/** Handles the API requests that start, monitor and cancel live migrations. */
final class MigrationRoutes {
    private static final Duration POLL_TIMEOUT = Duration.ofSeconds(2);
    private static final Duration POLL_INTERVAL = Duration.ofMillis(100);

    /** The poll interval from the final round on, so that the client learns of the result at once. */
    private static final Duration FINAL_POLL_INTERVAL = Duration.ofMillis(10);

    private static final int UNANSWERED_LIMIT = 300;
    private static final int MAX_DOWNTIME_MS = 10_000;
    private static final int MAX_MIBS = 99_999;

    private final Supplier<Member> node;

    MigrationRoutes(Supplier<Member> node) {
        this.node = node;
    }

    void addTo(Routes routes) {
        routes.on(
                Vms.MIGRATE,
                call -> migrate(call.word("vm"), call.body().to(), null, options(call.body()), call.job()));
        routes.on(Vms.CANCEL_MIGRATION, call -> cancel(call.word("vm")));
    }

    private static Terms options(Vms.Migrate asked) {
        return new Terms(
                within("the downtime in ms", asked.maxDowntimeMs(), MAX_DOWNTIME_MS),
                within("the timeout in s", asked.timeoutS(), Terms.LONGEST_S),
                within("the bandwidth in MiB/s", asked.mibPerSecond(), MAX_MIBS));
    }

    private static int within(String what, Integer value, int most) {
        if (value != null && (value < 1 || value > most)) {
            throw new ClusterException(ErrorCode.USAGE, what + " must be from 1 to " + most + ", not " + value);
        }
        return Objects.requireNonNullElse(value, 0);
    }

    private CompletionStage<Named> cancel(String vm) {
        Member member = node.get();
        return member.catalog().current().thenCompose(picture -> {
            String source = picture.placed(vm).host();
            picture.requireUpgraded();
            refuseRelocation(picture, vm);
            return member.hosts()
                    .<Migrations.Command, Migrations.Answer>ask(
                            source,
                            Migrations.NAME,
                            POLL_TIMEOUT,
                            "cancelling the migration",
                            replyTo -> new Migrations.Cancel(vm, replyTo))
                    .thenCompose(answer -> {
                        if (answer.code() != null) {
                            throw new ClusterException(answer.code(), answer.message());
                        }
                        return awaitCancelled(member, vm, source, 0);
                    });
        });
    }

    /** The drain would repeat a cancelled move for as long as the VM waits for a restart. */
    static void refuseRelocation(Picture picture, String vm) {
        if (picture.isRelocating(vm)) {
            throw new ClusterException(
                    ErrorCode.CONFLICT,
                    "cannot cancel the move of VM " + vm + ": it is stopped, and the drain of host "
                            + picture.hostName(picture.placements().get(vm).host())
                            + " is copying its disks to restart it elsewhere. To cancel the move and the restart, run 'stardust stop "
                            + vm + "'");
        }
    }

    private static CompletionStage<Named> awaitCancelled(Member member, String vm, String source, int looks) {
        return member.catalog().current().thenCompose(picture -> {
            if (!picture.placed(vm).host().equals(source)) {
                throw new ClusterException(
                        ErrorCode.CONFLICT, "too late to cancel the migration: VM " + vm + " has already moved");
            }
            if (looks > UNANSWERED_LIMIT) {
                throw new ClusterException(
                        ErrorCode.TIMEOUT,
                        "the migration of " + vm + " has not stopped yet: check its state with 'stardust ps'");
            }
            return picture.goingTo(vm).isEmpty()
                    ? CompletableFuture.completedStage(new Named(vm))
                    : Hosts.later(POLL_INTERVAL, () -> awaitCancelled(member, vm, source, looks + 1));
        });
    }

    /** @param why the reason to record; see {@link Move} */
    CompletionStage<Migration> migrate(String vm, String toHost, String why, Terms terms, Job job) {
        Member member = node.get();
        return member.catalog().current().thenCompose(picture -> {
            Placement place = picture.placed(vm);
            String target = picture.hostNamed(toHost);
            picture.requireMovable(vm);
            if (!terms.equals(Terms.USUAL)) {
                picture.requireUpgraded();
            }
            picture.requireAlive(vm);
            if (target.equals(place.host())) {
                throw new ClusterException(ErrorCode.CONFLICT, "VM " + vm + " is already on " + toHost);
            }
            Attempt attempt = new Attempt(UUID.randomUUID().toString(), vm, place.host(), target, place.epoch());
            return member.leader()
                    .decide("reserving capacity on " + toHost, replyTo -> new Move(attempt, why, terms, replyTo))
                    .thenCompose(moving -> new ProgressPoller(
                                    member, attempt, picture.hostName(place.host()), picture.hostName(target), job)
                            .poll(0))
                    .thenApply(done -> {
                        member.keepers()
                                .events()
                                .addForVm(
                                        vm,
                                        picture.idOf(vm),
                                        "has moved from " + picture.hostName(place.host()) + " to " + done.to()
                                                + (done.pausedUs() == 0
                                                        ? ""
                                                        : ", with a pause of " + done.pausedUs() / 1000 + " ms"));
                        return done;
                    });
        });
    }

    /** Polls the progress of one migration until it finishes. */
    private record ProgressPoller(Member member, Attempt attempt, String fromName, String toName, Job job) {
        /** Polls the source host. A source that is unreachable for a while does not fail the migration. */
        private CompletionStage<Migration> poll(int unanswered) {
            return member.hosts()
                    .<Migrations.Command, MigrationProgress>ask(
                            attempt.source(),
                            Migrations.NAME,
                            POLL_TIMEOUT,
                            "reading the progress of the migration",
                            replyTo -> new Migrations.GetProgress(attempt.id(), replyTo))
                    .handle((progress, failure) -> {
                        if (failure == null && progress.known()) {
                            return onProgress(progress);
                        }
                        if (unanswered > UNANSWERED_LIMIT) {
                            throw new ClusterException(
                                    ErrorCode.TIMEOUT,
                                    "the migration's source host " + fromName
                                            + " does not respond: when it is back, run 'stardust inspect "
                                            + attempt.vm() + "' to see where the VM is");
                        }
                        return failure == null
                                ? outcomeFromRegistry(unanswered)
                                : Hosts.later(POLL_INTERVAL, () -> poll(unanswered + 1));
                    })
                    .thenCompose(stage -> stage);
        }

        private CompletionStage<Migration> onProgress(MigrationProgress progress) {
            Migration soFar = describe(progress);
            job.partial(soFar);
            if (!progress.ended()) {
                return Hosts.later(progress.last() ? FINAL_POLL_INTERVAL : POLL_INTERVAL, () -> poll(0));
            }
            if (!progress.outcome().equals(Effect.Outcome.MOVED.name())) {
                // The migration protocol knows hosts only by their ids.
                String cause =
                        progress.detail().replace(attempt.source(), fromName).replace(attempt.target(), toName);
                throw new ClusterException(
                        progress.outcome().equals(Effect.Outcome.LOST.name()) ? ErrorCode.INTERNAL : ErrorCode.REFUSED,
                        "VM " + attempt.vm() + " was not moved (" + progress.outcome() + "): " + cause);
            }
            return CompletableFuture.completedFuture(soFar);
        }

        /** Reads the outcome from the cluster state, because the source node restarted and lost its progress. */
        private CompletionStage<Migration> outcomeFromRegistry(int unanswered) {
            return member.catalog().current().thenCompose(picture -> {
                if (new Placement(attempt.target(), attempt.epoch() + 1)
                        .equals(picture.placements().get(attempt.vm()))) {
                    return CompletableFuture.completedFuture(
                            describe(new MigrationProgress(true, "DONE", "", "MOVED", List.of(), false, 0, 0)));
                }
                if (unanswered > UNANSWERED_LIMIT / 10) {
                    throw new ClusterException(
                            ErrorCode.REFUSED,
                            "VM " + attempt.vm()
                                    + " was not moved: the node on its host was restarted during the migration");
                }
                return Hosts.later(POLL_INTERVAL, () -> poll(unanswered + 1));
            });
        }

        private Migration describe(MigrationProgress progress) {
            List<Round> rounds = new ArrayList<>();
            for (int i = 0; i < progress.rounds().size(); i++) {
                RoundStats r = progress.rounds().get(i);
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
                    attempt.vm(),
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
            return round == null ? null : new Vms.Going(round.round(), round.percent(), round.leftMs());
        }
    }
}
