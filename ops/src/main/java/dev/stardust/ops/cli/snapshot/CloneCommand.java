package dev.stardust.ops.cli.snapshot;

import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.cli.context.Jobs;
import dev.stardust.ops.cli.network.NetworkOptions;
import dev.stardust.ops.cli.support.Interruption;
import dev.stardust.ops.cli.support.ResultCommand;
import dev.stardust.ops.cli.support.RunErrors;
import dev.stardust.ops.cli.support.TtlOption;
import dev.stardust.ops.cli.vm.PsCommand;
import dev.stardust.ops.resource.Deployments.Plan;
import dev.stardust.ops.resource.Snapshots;
import dev.stardust.ops.resource.Vms;
import dev.stardust.ops.resource.Vms.Vm;
import dev.stardust.ops.resource.Volumes;
import java.io.PrintWriter;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Collectors;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

@Command(
        name = "clone",
        mixinStandardHelpOptions = true,
        description = {"Start copies of a running VM or a snapshot.", "Each clone resumes from the same point in time."
        },
        footer = {"stardust clone web --count 3 -p 80", "stardust clone web --name canary -p 8081:80"})
public final class CloneCommand extends ResultCommand<Plan> {
    @Parameters(paramLabel = "VM|SNAPSHOT", description = "Name of a VM or a snapshot.")
    private String of;

    @Option(
            names = "--count",
            paramLabel = "N",
            defaultValue = "1",
            description = "Start this many clones (default: 1).")
    private int count;

    @Option(
            names = "--name",
            paramLabel = "NAME",
            description = "Name the clone; several clones are named NAME-1, NAME-2 and so on (default: the source's"
                    + " name followed by -clone-N).")
    private String name;

    @Option(
            names = "--host",
            paramLabel = "HOST",
            description = "Run the clones on this host (default: chosen by the scheduler).")
    private String host;

    @Mixin
    private NetworkOptions network;

    @Mixin
    private TtlOption ttl;

    @Override
    protected Plan fetch(ApiClient client) {
        if (count < 1) {
            throw new CliException(CliException.USAGE, "--count must be at least 1, not " + count);
        }
        if (network.disconnected()) {
            throw new CliException(CliException.USAGE, "a clone has the interfaces of its original: omit --net none");
        }
        Map<String, Object> fields = network.fields(false);
        List<String> names = name != null && count == 1 ? List.of(name) : numbered(client);
        Snapshots.Clone request = new Snapshots.Clone(
                of, names, host, fields.isEmpty() ? null : ApiClient.JSON.valueToTree(fields), ttl.seconds());
        return Interruption.noting(
                "cloning continues in the background: see 'stardust job ls'",
                () -> RunErrors.withOptionNames(() -> Jobs.run(client, Snapshots.CLONE, request, of, state -> {})));
    }

    private List<String> numbered(ApiClient client) {
        Set<String> taken =
                Arrays.stream(client.ask(Vms.LIST, null)).map(Vm::name).collect(Collectors.toSet());
        // Skip names whose volumes were left behind by an earlier clone.
        Arrays.stream(client.ask(Volumes.LIST, null))
                .filter(volume -> volume.name().indexOf('.') > 0)
                .forEach(volume ->
                        taken.add(volume.name().substring(0, volume.name().indexOf('.'))));
        String begin = (name == null ? of + "-clone" : name) + "-";
        List<String> names = new ArrayList<>();
        for (int number = 1; names.size() < count; number++) {
            if (!taken.contains(begin + number)) {
                names.add(begin + number);
            }
        }
        return names;
    }

    @Override
    protected void show(PrintWriter out, Plan plan) {
        PsCommand.table(plan).print(out);
    }
}
