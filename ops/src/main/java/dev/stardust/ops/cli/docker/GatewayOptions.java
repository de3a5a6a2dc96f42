package dev.stardust.ops.cli.docker;

import dev.stardust.cluster.text.Sizes;
import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.cli.context.Units;
import dev.stardust.ops.cli.docker.container.GuestDefaults;
import dev.stardust.ops.cli.support.NodeOptions;
import java.util.ArrayList;
import java.util.List;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;

/** The options that a gateway runs with. {@code start} passes them on to the background process. */
final class GatewayOptions {
    private static final int MIN_TTL_S = 10;

    @Mixin
    NodeOptions node = new NodeOptions(null, null);

    @Mixin
    GatewayDirectory directory = new GatewayDirectory();

    @Option(
            names = "--warm",
            description = "Resume a service that has been started before from a snapshot in which it was ready.")
    private boolean warm;

    @Option(
            names = "--runtime",
            paramLabel = "RUNTIME",
            defaultValue = "auto",
            description =
                    "Run guests as vm or container (default: auto, which uses containers only if no host has KVM). Warm starts are VMs.")
    private GuestDefaults.Isolation runtime;

    @Option(
            names = "--memory",
            paramLabel = "SIZE",
            defaultValue = "1GiB",
            description = "Give this much memory to a guest that sets no limit (default: 1GiB).")
    private String memory;

    @Option(
            names = "--ttl",
            paramLabel = "DURATION",
            defaultValue = "5m",
            description =
                    "Remove the guests of tests at most this long after the gateway was killed (default: 5m, at least 10s).")
    private String ttl;

    GuestDefaults defaults() {
        int ttlS = Units.seconds("--ttl", ttl);
        long mib = Sizes.mib(memory).orElse(0);
        if (ttlS < MIN_TTL_S) {
            throw new CliException(CliException.USAGE, "--ttl must be at least " + MIN_TTL_S + "s, not '" + ttl + "'");
        }
        if (mib < 1) {
            throw new CliException(
                    CliException.USAGE, "--memory must be a size like 512MiB or 2GiB, not '" + memory + "'");
        }
        if (warm && runtime == GuestDefaults.Isolation.container) {
            throw new CliException(
                    CliException.USAGE,
                    "--warm resumes VMs, so it cannot be combined with --runtime container: omit one of them");
        }
        return new GuestDefaults(warm, runtime, mib + "MiB", ttlS);
    }

    List<String> arguments() {
        List<String> arguments = new ArrayList<>(node.arguments());
        arguments.addAll(
                List.of("--dir=" + directory.path(node), "--runtime=" + runtime, "--memory=" + memory, "--ttl=" + ttl));
        if (warm) {
            arguments.add("--warm");
        }
        return arguments;
    }
}
