package dev.stardust.ops.cli.support;

import dev.stardust.ops.apiclient.ApiClient;
import java.util.List;
import java.util.concurrent.Callable;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Spec;

/** A command that sends one request for each of its arguments, and prints the names that the node returns. */
public abstract class EachNameCommand implements Callable<Integer> {
    @Mixin
    private NodeOptions node;

    @Spec
    private CommandSpec spec;

    protected abstract List<String> names();

    /** Sends the request for one argument, and returns the name to print. */
    protected abstract String apply(ApiClient client, String name);

    @Override
    public Integer call() {
        ApiClient client = node.client();
        return NameLoop.print(spec, names(), name -> apply(client, name));
    }
}
