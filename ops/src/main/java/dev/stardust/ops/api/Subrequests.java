package dev.stardust.ops.api;

import dev.stardust.ops.resource.Operation;
import java.util.Map;
import java.util.concurrent.CompletionStage;

/**
 * Sends API requests on behalf of the caller of another request. Each is authenticated, authorized, audited and filtered as
 * if the caller had sent it.
 */
public interface Subrequests {
    /**
     * Returns the response, or the result of a long operation, which reports its progress to the job of the outer request.
     *
     * @param parameters the path and query parameters
     */
    <Q, A> CompletionStage<A> send(Operation<Q, A> operation, Q body, Map<String, String> parameters);
}
