package dev.stardust.ops.cli.support;

import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.resource.Operation;

/** Finds out whether a node knows a parameter, because an older one would ignore it. Internal: not part of the supported API. */
public final class NodeSupport {
    private NodeSupport() {}

    /**
     * Refuses a node that does not know a query parameter.
     *
     * @param options the options of the command that need the parameter */
    public static void require(ApiClient client, Operation<?, ?> operation, String parameter, String options) {
        requireThat(
                client.get("/openapi.json")
                        .path("paths")
                        .path(operation.path())
                        .findValuesAsText("name")
                        .contains(parameter),
                client,
                options);
    }

    /** Refuses a node whose API has no field of this name. */
    public static void requireField(ApiClient client, String field, String feature) {
        requireThat(client.get("/openapi.json").findValue(field) != null, client, feature);
    }

    private static void requireThat(boolean known, ApiClient client, String options) {
        if (!known) {
            throw new CliException(
                    CliException.REFUSED,
                    "the node at " + client.address() + " is too old for " + options + ": upgrade the node");
        }
    }
}
