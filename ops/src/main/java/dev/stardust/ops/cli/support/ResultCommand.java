package dev.stardust.ops.cli.support;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.resource.Deployments;
import dev.stardust.ops.resource.Effects;
import java.io.IOException;
import java.io.PrintWriter;
import java.util.concurrent.Callable;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Spec;

/**
 * Base class for commands that get one result, usually from a node, and print it in the chosen output format.
 *
 * @param <A> the type of the result
 */
public abstract class ResultCommand<A> implements Callable<Integer> {
    @Mixin
    private NodeOptions node;

    @Mixin
    private OutputOptions output;

    @Spec
    private CommandSpec spec;

    @Mixin
    protected NameLoop loop;

    protected abstract A fetch(ApiClient client);

    /** Returns the result if it can be computed without a node, else null. */
    protected A fetchLocally() throws IOException {
        return null;
    }

    /** Returns the effects of the request if the user has asked for a dry run, else null. */
    protected Effects dryRun(ApiClient client) {
        return null;
    }

    protected ApiClient connect(NodeOptions options) throws IOException {
        return options.client();
    }

    /** Returns a new client, which has the current content of the token file. */
    protected final ApiClient reconnect() {
        return node.client();
    }

    /** Prints the result in the default, human-readable format. */
    protected abstract void show(PrintWriter out, A answer);

    @Override
    public final Integer call() throws IOException {
        A here = fetchLocally();
        ApiClient client = here != null ? null : connect(node);
        Effects effects = here != null ? null : dryRun(client);
        if (effects != null) {
            output.print(spec.commandLine().getOut(), effects, table -> DryRun.print(table, effects));
            return 0;
        }
        A answer = here != null ? here : fetch(client);
        if (loop.allFailed()) {
            return loop.exitCode();
        }
        PrintWriter out = spec.commandLine().getOut();
        output.print(out, answer, table -> {
            JsonNode items = output.quiet() ? ApiClient.JSON.valueToTree(answer) : null;
            if (items != null && items.isArray()) {
                items.forEach(item -> table.println(
                        item.path(item.has("name") ? "name" : "url").asText()));
            } else if (items != null && answer instanceof Deployments.Plan plan && plan.vms() != null) {
                plan.vms().forEach(vm -> table.println(vm.name()));
            } else {
                show(table, answer);
            }
        });
        return loop.exitCode();
    }
}
