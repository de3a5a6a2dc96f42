package dev.stardust.scheduler.move;

import dev.stardust.cluster.membership.Hosts;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.retry.RetryPolicy;
import dev.stardust.migration.actor.MigrationProgress;
import dev.stardust.migration.actor.Migrations;
import dev.stardust.migration.offline.OfflineMoves;
import dev.stardust.vm.host.VmState;
import dev.stardust.vm.host.VmView;
import dev.stardust.vm.state.MoveEntry;
import java.time.Duration;
import java.util.concurrent.CompletionStage;

/** Sends requests to the {@link Migrations} actor of a host. */
public final class MigrationClient {
    /** For a source host that does not respond or has not yet acted: about 30 s. */
    public static final RetryPolicy PATIENCE = RetryPolicy.POLL.attempts(300);

    private static final Duration TIMEOUT = Duration.ofSeconds(2);

    private MigrationClient() {}

    /** The host may not respond, so callers decide what a failure means. */
    public static CompletionStage<MigrationProgress> progress(Hosts hosts, String host, String attempt, String what) {
        return hosts.<Migrations.Command, MigrationProgress>ask(
                host,
                attempt.startsWith(MoveEntry.RELOCATION) ? OfflineMoves.NAME : Migrations.NAME,
                TIMEOUT,
                what,
                replyTo -> new Migrations.GetProgress(attempt, replyTo));
    }

    public static CompletionStage<Migrations.Response> requestCancel(Hosts hosts, String host, String vm) {
        return hosts.<Migrations.Command, Migrations.Response>ask(
                host,
                Migrations.NAME,
                TIMEOUT,
                "cancelling the migration",
                replyTo -> new Migrations.Cancel(vm, replyTo));
    }

    /** Fails if a VM has failed on the host to which it has moved. */
    public static void requireNotFailed(VmView moved, String targetName) {
        if (moved.in(VmState.FAILED)) {
            throw new ClusterException(
                    ErrorCode.INTERNAL,
                    "VM " + moved.name() + " has moved to " + targetName + ", but failed there: " + moved.reason());
        }
    }
}
