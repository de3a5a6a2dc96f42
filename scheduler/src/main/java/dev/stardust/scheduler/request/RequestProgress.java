package dev.stardust.scheduler.request;

import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ClusterMessage;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.protocol.ErrorDetail;

/**
 * The progress of a request.
 *
 * @param known whether this node knows the request; false after a restart
 * @param done the number of VMs that have reached their desired state
 * @param total the number of VMs in the request
 * @param code the error code, or null if nothing failed
 * @param message the error message, for the user
 * @param detail the exact cause of the error, or null
 */
public record RequestProgress(
        boolean known, boolean ended, int done, int total, ErrorCode code, String message, ErrorDetail detail)
        implements ClusterMessage {
    /** Creates a progress without the exact cause of an error. */
    public RequestProgress(boolean known, boolean ended, int done, int total, ErrorCode code, String message) {
        this(known, ended, done, total, code, message, null);
    }

    public static RequestProgress soFar(int done, int total) {
        return soFar(done, total, "");
    }

    /** Returns the progress of a running request. Its message holds the latest progress lines. */
    public static RequestProgress soFar(int done, int total, String news) {
        return new RequestProgress(true, false, done, total, null, news);
    }

    public RequestProgress ended(Throwable failure) {
        return failure == null
                ? new RequestProgress(true, true, done, total, null, message)
                : new RequestProgress(
                        true,
                        true,
                        done,
                        total,
                        SchedulerResponse.code(failure),
                        Causes.text(failure),
                        Causes.of(failure) instanceof ClusterException e ? e.detail() : null);
    }
}
