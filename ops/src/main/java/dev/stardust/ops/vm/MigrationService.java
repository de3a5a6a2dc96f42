package dev.stardust.ops.vm;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.retry.Retry;
import dev.stardust.migration.core.Attempt;
import dev.stardust.migration.core.Terms;
import dev.stardust.ops.api.Job;
import dev.stardust.ops.member.Member;
import dev.stardust.ops.resource.Named;
import dev.stardust.ops.resource.Vms.Migration;
import dev.stardust.scheduler.actor.Move;
import dev.stardust.vm.catalog.Picture;
import dev.stardust.vm.catalog.Placement;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Supplier;

/** Starts and cancels live migrations. */
public record MigrationService(Supplier<Member> node) {
    public CompletionStage<Named> cancel(String vm) {
        Member member = node.get();
        return member.catalog().current().thenCompose(picture -> {
            String source = picture.placed(vm).host();
            picture.requireUpgraded();
            refuseRelocation(picture, vm);
            return MigrationClient.requestCancel(member, source, vm).thenCompose(answer -> {
                if (answer.code() != null) {
                    throw new ClusterException(answer.code(), answer.message());
                }
                return awaitCancelled(member, vm, source, MigrationPoller.PATIENCE.start());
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

    private static CompletionStage<Named> awaitCancelled(Member member, String vm, String source, Retry retry) {
        return member.catalog().current().thenCompose(picture -> {
            if (!picture.placed(vm).host().equals(source)) {
                throw new ClusterException(
                        ErrorCode.CONFLICT, "too late to cancel the migration: VM " + vm + " has already moved");
            }

            return picture.goingTo(vm).isEmpty()
                    ? CompletableFuture.completedStage(new Named(vm))
                    : retry.later(() -> awaitCancelled(member, vm, source, retry), () -> {
                        throw new ClusterException(
                                ErrorCode.TIMEOUT,
                                "the migration of " + vm + " has not stopped yet: check its state with 'stardust ps'");
                    });
        });
    }

    /**
     * Migrates a VM, and reports each round to the job.
     *
     * @param why the reason to record; see {@link Move}
     */
    public CompletionStage<Migration> migrate(String vm, String toHost, String why, Terms terms, Job job) {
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
                    .thenCompose(moving -> new MigrationPoller(
                                    member, attempt, picture.hostName(place.host()), picture.hostName(target), job)
                            .poll(MigrationPoller.PATIENCE.start()))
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
}
