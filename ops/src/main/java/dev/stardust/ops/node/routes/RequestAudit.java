package dev.stardust.ops.node.routes;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.cluster.event.EventLog;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.ops.api.ApiServer;
import dev.stardust.ops.api.Call;
import dev.stardust.ops.api.Caller;
import dev.stardust.ops.api.Renewals;
import dev.stardust.ops.cluster.event.RequestDescriptions;
import dev.stardust.ops.resource.Api;
import dev.stardust.ops.resource.Operation;
import dev.stardust.vm.state.StateCache;
import java.util.concurrent.CompletionStage;
import java.util.function.Supplier;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** Records API requests in the node's event log: who requested which action, and whether it failed. */
final class RequestAudit {
    private static final Pattern PATH_PARAMETER = Pattern.compile("\\{(\\w+)}");

    private RequestAudit() {}

    /** Returns the caller as events show it, or an empty string for an in-process call. */
    static String caller(Call<?> call) {
        return call.word(ApiServer.ASKER, "");
    }

    /** The CLI names its user instead of the root token, and an event has both. */
    private static String withToken(Call<?> call) {
        String by = caller(call);
        String token = "token " + Caller.ROOT;
        return call.caller().equals(Caller.ADMINISTRATOR) && !by.isEmpty() && !by.startsWith(token + "@")
                ? by + " (" + token + ")"
                : by;
    }

    private static String nameInBody(Operation<?, ?> operation, Call<?> call) {
        boolean hasName = call.body() instanceof JsonNode
                || (call.body() instanceof Record && RequestDescriptions.namesObject(operation));
        return hasName
                ? Api.JSON.<JsonNode>valueToTree(call.body()).path("name").asText("")
                : call.word(ApiServer.FILE_NAME, "");
    }

    /** Records the request, then runs it. Bodies and query strings are not recorded, because they may hold secrets. */
    static <Q, A> CompletionStage<A> run(
            StateCache stateCache,
            EventLog events,
            Operation<Q, A> operation,
            Call<Q> call,
            Supplier<CompletionStage<A>> work) {
        if (Renewals.includes(operation, call, stateCache::now)) {
            return work.get();
        }
        Matcher first = PATH_PARAMETER.matcher(operation.path());
        boolean namedInPath = first.find() && !call.all(first.group(1)).isEmpty();
        String name = namedInPath ? call.word(first.group(1)) : nameInBody(operation, call);
        String action = RequestDescriptions.of(operation, name);
        String by = withToken(call);
        boolean aboutVm = !name.isEmpty() && RequestDescriptions.isAboutVm(operation);
        // A request that creates a VM has no id, even if this node's view still has a removed namesake.
        String vmId = aboutVm && namedInPath ? stateCache.now().idOf(name) : null;
        events.addRequest(name, action, by, vmId, aboutVm);
        return work.get().whenComplete((done, failure) -> {
            if (failure != null) {
                events.addRequest(name, action + " failed: " + Causes.text(failure), by, vmId, aboutVm);
            }
        });
    }
}
