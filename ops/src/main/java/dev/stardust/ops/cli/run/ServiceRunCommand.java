package dev.stardust.ops.cli.run;

import dev.stardust.ops.cli.guest.CommandOptions;
import dev.stardust.ops.cli.support.NodeOptions;
import dev.stardust.ops.cli.terminal.GuestSessions;
import java.io.PrintWriter;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.concurrent.Callable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;
import picocli.CommandLine.Spec;

@Command(
        name = "run",
        mixinStandardHelpOptions = true,
        description = {
            "Run a one-off command in a new VM with the settings of a service.",
            "The VM has the service's image, user, variables, secrets, networks and volumes, but no published ports. It is removed when the command exits."
        },
        footer = {
            "stardust deployment run shop web ./manage.py migrate",
            "stardust deployment run -it --skip-busy-volumes shop db psql -h db"
        })
public final class ServiceRunCommand implements Callable<Integer> {
    @Mixin
    private NodeOptions node;

    @Mixin
    private CommandOptions options;

    @Option(
            names = "--name",
            paramLabel = "NAME",
            description = "Name the VM (default: the service's name and a random suffix).")
    private String name;

    @Option(
            names = "--entrypoint",
            paramLabel = "PROGRAM",
            description = "Run this program instead of the service's entry point.")
    private String entrypoint;

    @Option(names = "--keep", description = "Keep the VM and its log after the command has exited.")
    private boolean keeps;

    @Option(
            names = "--skip-busy-volumes",
            description =
                    "Leave out the volumes and writable binds that a running VM uses, instead of failing. Shared volumes are always mounted.")
    private boolean skipsBusy;

    @Parameters(index = "0", paramLabel = "DEPLOYMENT", description = "Name of the deployment.")
    private String deployment;

    @Parameters(
            index = "1",
            paramLabel = "SERVICE",
            description = "Name of a Compose service, or of an entry under 'vms'.")
    private String service;

    @Parameters(
            index = "2..*",
            arity = "0..*",
            paramLabel = "COMMAND",
            description = "Command and arguments (default: the service's command).")
    private List<String> command = List.of();

    @Spec
    private CommandSpec spec;

    @Override
    public Integer call() {
        PrintWriter err = spec.commandLine().getErr();
        return GuestSessions.guarded(err, () -> {
            Map<String, Object> vm = new LinkedHashMap<>();
            vm.put(
                    "name",
                    name != null
                            ? name
                            : ImageOptions.nameFor((deployment + "-" + service)
                                    .toLowerCase(Locale.ROOT)
                                    .replaceAll("[^a-z0-9-]", "-")));
            vm.put("service", Map.of("deployment", deployment, "entry", service, "skipBusyVolumes", skipsBusy));
            vm.put("remove", !keeps);
            vm.put("tty", options.terminal());
            options.addTo(vm);
            if (entrypoint != null) {
                vm.put("command", List.of(entrypoint));
            }
            if (!command.isEmpty()) {
                vm.put("args", command);
            }
            return new ImageRun(node.client(), vm, options.terminal(), options.interactive(), !keeps, err).run();
        });
    }
}
