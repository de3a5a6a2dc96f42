package dev.stardust.scheduler.request;

import com.fasterxml.jackson.annotation.JsonInclude;
import dev.stardust.cluster.kv.KvException;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ClusterMessage;
import dev.stardust.cluster.protocol.ErrorCode;
import java.util.List;

/**
 * The scheduler's response to a request.
 *
 * @param code the error code; null if the request is in progress or done
 * @param message the reason for the error, for the user
 * @param elsewhere true if this node is not the leader, so the request must be sent to the leader
 * @param id the id under which the progress is polled
 * @param changes the change to each VM
 * @param packed the changes of a large deploy, compressed to fit in a message; else null
 */
public record SchedulerResponse(
        ErrorCode code,
        String message,
        boolean elsewhere,
        String id,
        List<VmChange> changes,
        @JsonInclude(JsonInclude.Include.NON_NULL) byte[] packed)
        implements ClusterMessage {
    /** Creates a response that lists its changes. */
    public SchedulerResponse(ErrorCode code, String message, boolean elsewhere, String id, List<VmChange> changes) {
        this(code, message, elsewhere, id, changes, null);
    }

    public SchedulerResponse unpacked() {
        return packed == null
                ? this
                : new SchedulerResponse(code, message, elsewhere, id, CompressedVmList.changes(packed));
    }

    public static final SchedulerResponse ELSEWHERE =
            new SchedulerResponse(null, "this node is not the leader", true, "", List.of());
    public static final SchedulerResponse RECEIVED = new SchedulerResponse(null, "", false, "", List.of());

    public SchedulerResponse {
        changes = List.copyOf(changes);
    }

    public static SchedulerResponse refused(Throwable failure) {
        return new SchedulerResponse(code(failure), Causes.text(failure), false, "", List.of());
    }

    static ErrorCode code(Throwable failure) {
        Throwable cause = Causes.of(failure);
        if (cause instanceof ClusterException e) {
            return e.code();
        }
        return cause instanceof KvException
                ? ErrorCode.TIMEOUT
                : cause instanceof IllegalArgumentException ? ErrorCode.REFUSED : ErrorCode.INTERNAL;
    }
}
