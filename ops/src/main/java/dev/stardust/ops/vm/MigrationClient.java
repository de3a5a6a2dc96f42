package dev.stardust.ops.vm;

import dev.stardust.migration.actor.MigrationProgress;
import dev.stardust.migration.actor.Migrations;
import dev.stardust.migration.offline.OfflineMoves;
import dev.stardust.ops.member.Member;
import dev.stardust.vm.catalog.MoveEntry;
import java.time.Duration;
import java.util.concurrent.CompletionStage;

/** Sends requests to the {@link Migrations} actor of a host. */
public final class MigrationClient {
    private static final Duration TIMEOUT = Duration.ofSeconds(2);

    private MigrationClient() {}

    /** The host may not respond, so callers decide what a failure means. */
    public static CompletionStage<MigrationProgress> progress(Member member, String host, String attempt, String what) {
        return member.hosts()
                .<Migrations.Command, MigrationProgress>ask(
                        host,
                        attempt.startsWith(MoveEntry.RELOCATION) ? OfflineMoves.NAME : Migrations.NAME,
                        TIMEOUT,
                        what,
                        replyTo -> new Migrations.GetProgress(attempt, replyTo));
    }

    static CompletionStage<Migrations.Answer> requestCancel(Member member, String host, String vm) {
        return member.hosts()
                .<Migrations.Command, Migrations.Answer>ask(
                        host,
                        Migrations.NAME,
                        TIMEOUT,
                        "cancelling the migration",
                        replyTo -> new Migrations.Cancel(vm, replyTo));
    }
}
