package dev.stardust.ops.vm;

import dev.stardust.migration.actor.MigrationProgress;
import dev.stardust.migration.actor.Migrations;
import dev.stardust.ops.member.Member;
import dev.stardust.ops.resource.Dashboard;
import dev.stardust.vm.catalog.Kind;
import dev.stardust.vm.catalog.Picture;
import dev.stardust.vm.catalog.Placement;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Supplier;

/** Describes the moves of VMs, whoever has started them. */
public record MoveViews(Supplier<Member> node) {
    /** Returns the moves in progress. */
    public CompletionStage<List<Dashboard.Move>> running(Picture picture) {
        List<CompletableFuture<Dashboard.Move>> moves = new ArrayList<>();
        picture.all(Kind.BOOKINGS).forEach((vm, move) -> picture.find(Kind.PLACEMENTS, vm)
                .filter(place -> !place.host().equals(move.target()))
                .ifPresent(place -> moves.add(describe(picture, vm, place.host(), move.target(), move.attempt()))));
        return CompletableFuture.allOf(moves.toArray(CompletableFuture[]::new))
                .thenApply(done -> moves.stream().map(CompletableFuture::join).toList());
    }

    public CompletionStage<Dashboard.LastMove> last(String vm) {
        return node.get().catalog().shown().thenCompose(picture -> {
            Placement place = picture.placed(vm);
            return picture.find(Kind.ARRIVALS, vm)
                    .filter(arrival -> arrival.from() != null && arrival.epoch() == place.epoch())
                    .map(arrival -> describe(
                            picture, vm, arrival.from(), place.host(), Migrations.latestOf(vm, place.epoch() - 1)))
                    .orElse(CompletableFuture.completedFuture(null))
                    .thenApply(Dashboard.LastMove::new);
        });
    }

    private CompletableFuture<Dashboard.Move> describe(
            Picture picture, String vm, String from, String to, String attempt) {
        String toName = picture.hostName(to);
        CompletionStage<MigrationProgress> asked = picture.living().contains(from)
                ? MigrationClient.progress(node.get(), from, attempt, "reading the progress of a move")
                : CompletableFuture.completedStage(MigrationProgress.UNKNOWN);
        return asked.exceptionally(silent -> MigrationProgress.UNKNOWN)
                .thenApply(progress -> new Dashboard.Move(
                        vm,
                        picture.hostName(from),
                        toName,
                        progress.known() ? MigrationPoller.describe(vm, toName, progress) : null))
                .toCompletableFuture()
                .copy();
    }
}
