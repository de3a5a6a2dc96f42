package dev.stardust.migration.actor;

import dev.stardust.cluster.membership.Hosts;
import dev.stardust.cluster.protocol.ClusterMessage;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.migration.core.Attempt;
import dev.stardust.migration.postcopy.PostCopy;
import org.apache.pekko.actor.typed.ActorRef;

/**
 * From the target of a post-copy migration to the source's {@link Migrations} actor, at least once a second. The
 * response is NOT_FOUND if the source has lost the guest's memory.
 */
public record PostCopyReport(Attempt attempt, PostCopy.Progress progress, ActorRef<Migrations.Response> replyTo)
        implements Migrations.Command, ClusterMessage {
    /** Returns the way in which a target sends its reports. */
    public static PostCopy.Source sentThrough(Hosts hosts) {
        return (attempt, progress) -> hosts.<Migrations.Command, Migrations.Response>ask(
                        attempt.source(),
                        Migrations.NAME,
                        PostCopy.REPORT_TIMEOUT,
                        "fetching the memory of VM " + attempt.vm(),
                        replyTo -> new PostCopyReport(attempt, progress, replyTo))
                .thenApply(answer -> answer.code() != ErrorCode.NOT_FOUND);
    }
}
