package dev.stardust.ops.cli.docker;

import dev.stardust.chunk.store.file.ProcessContext;
import dev.stardust.cluster.retry.RetryPolicy;
import dev.stardust.hypervisor.libc.HostSystem;
import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.cli.docker.container.GuestDefaults;
import dev.stardust.ops.cli.support.NodeOptions;
import dev.stardust.ops.cli.support.OutputOptions;
import dev.stardust.ops.cli.support.Printable;
import dev.stardust.ops.cli.support.TextTable;
import dev.stardust.ops.resource.Tokens;
import dev.stardust.ops.setup.ShellText;
import dev.stardust.ops.setup.launch.Installation;
import dev.stardust.ops.upgrade.OldApi;
import java.io.File;
import java.io.IOException;
import java.io.InputStream;
import java.io.PrintWriter;
import java.nio.channels.FileChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.Callable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.Spec;

@Command(
        name = "docker-api",
        mixinStandardHelpOptions = true,
        description = {
            "Serve Docker's API to Testcontainers, docker and docker compose.",
            "A gateway on this machine runs their containers in the cluster, with the rights of your token."
        },
        footer = "stardust docker-api start --warm",
        subcommands = {DockerApiCommand.Start.class, DockerApiCommand.Status.class, DockerApiCommand.Stop.class})
public final class DockerApiCommand {
    private static final RetryPolicy PROCESS_WAIT = RetryPolicy.everyMs(20).withinSeconds(120);

    @Command(
            name = "start",
            mixinStandardHelpOptions = true,
            description = {
                "Start the gateway in the background, and print the variables that select it.",
                "Pass its output to your shell with eval \"$(stardust docker-api start)\". If the gateway is already running with the same options, only print the variables."
            },
            footer = {"stardust docker-api start", "stardust docker-api start --warm --memory 512MiB"})
    static final class Start implements Callable<Integer> {
        private static final long MAX_LOG_BYTES = 16L << 20;

        @Mixin
        private GatewayOptions options;

        @Spec
        private CommandSpec spec;

        @Override
        public Integer call() throws IOException {
            GuestDefaults defaults = options.defaults();
            ApiClient client = options.node.client();
            client.ask(Tokens.SELF, null);
            OldApi.requireNewerThan04(client, "the Docker API");
            GatewayClient gateway = new GatewayClient(options.directory.create(options.node));
            try (FileChannel lock = FileChannel.open(
                    gateway.directory().resolve("start.lock"), StandardOpenOption.CREATE, StandardOpenOption.WRITE)) {
                lock.lock();
                if (gateway.status().isEmpty()) {
                    launch(gateway);
                }
            }
            GatewayStatus status = running(gateway);
            if (!status.options().equals(defaults)
                    || !status.node().equals(client.address())
                    || !status.token().equals(GatewayStatus.tokenOf(client))) {
                throw new CliException(
                        CliException.CONFLICT,
                        "the gateway in " + gateway.directory()
                                + " runs with other options or another token: run 'stardust docker-api stop' first, or choose another --dir");
            }
            PrintWriter out = spec.commandLine().getOut();
            out.println("export DOCKER_HOST=" + ShellText.quote("unix://" + gateway.socket()));
            out.println("export DOCKER_BUILDKIT=0");
            // In a container, Testcontainers would look for the ports at the default route's gateway.
            out.println("export TESTCONTAINERS_HOST_OVERRIDE=127.0.0.1");
            out.flush();
            return 0;
        }

        private void launch(GatewayClient gateway) throws IOException {
            // In its own session, the gateway survives Ctrl-C and the end of the terminal.
            List<String> command = new ArrayList<>(HostSystem.IS_LINUX ? List.of("setsid") : List.of());
            command.addAll(List.of(
                    Path.of(System.getProperty("java.home"), "bin", "java").toString(),
                    "-Xms24m",
                    "-Xmx1g",
                    "-XX:+UseSerialGC",
                    "-XX:TieredStopAtLevel=1",
                    "-XX:CompileThresholdScaling=0.1",
                    "-XX:+ExitOnOutOfMemoryError",
                    "-Dhttp.maxConnections=64",
                    "-Djava.io.tmpdir=" + System.getProperty("java.io.tmpdir")));
            command.addAll(Installation.homeOptions());
            command.addAll(Installation.readingArchive(Installation.Jvm.CLI));
            command.addAll(List.of("-cp", Installation.classPath(), Gateway.class.getName()));
            command.addAll(options.arguments());
            File log = gateway.log().toFile();
            if (log.length() > MAX_LOG_BYTES) {
                Files.delete(log.toPath());
            }
            long start = log.length();
            Process process = ProcessContext.current()
                    .builder(command)
                    .redirectErrorStream(true)
                    .redirectOutput(ProcessBuilder.Redirect.appendTo(log))
                    .start();
            process.getOutputStream().close();
            if (!PROCESS_WAIT.await(() -> !process.isAlive() || gateway.status().isPresent()) || !process.isAlive()) {
                process.destroyForcibly();
                try (InputStream in = Files.newInputStream(log.toPath())) {
                    in.skipNBytes(start);
                    throw new CliException(
                            CliException.REFUSED,
                            "the gateway did not start: "
                                    + new String(in.readAllBytes(), StandardCharsets.UTF_8)
                                            .strip()
                                            .replaceFirst("^stardust: ", ""));
                }
            }
        }
    }

    private static GatewayStatus running(GatewayClient gateway) throws IOException {
        return gateway.status()
                .orElseThrow(() -> new CliException(
                        CliException.NOT_FOUND,
                        "no gateway is running in " + gateway.directory()
                                + ": start one with 'stardust docker-api start'"));
    }

    @Command(
            name = "status",
            mixinStandardHelpOptions = true,
            description = "Show the gateway's snapshots, and why each recent start was cold.",
            footer = {"stardust docker-api status", "stardust docker-api status -o json"})
    static final class Status implements Callable<Integer> {
        @Mixin
        private NodeOptions node;

        @Mixin
        private GatewayDirectory directory;

        @Mixin
        private OutputOptions output;

        @Spec
        private CommandSpec spec;

        @Override
        public Integer call() throws IOException {
            GatewayClient gateway = new GatewayClient(directory.path(node));
            GatewayStatus status = running(gateway);
            output.print(spec.commandLine().getOut(), status, out -> {
                if (output.quiet()) {
                    status.snapshots().forEach(snapshot -> out.println(snapshot.name()));
                } else {
                    show(out, status, gateway);
                }
            });
            return 0;
        }

        private static void show(PrintWriter out, GatewayStatus status, GatewayClient gateway) {
            out.println("socket: " + status.socket());
            out.println("log:    " + gateway.log());
            if (!status.snapshots().isEmpty()) {
                TextTable table = new TextTable("SNAPSHOT", "IMAGE", "STATE", "REASON");
                status.snapshots()
                        .forEach(each -> table.row(
                                each.name(),
                                each.image(),
                                each.state(),
                                Printable.of(Objects.requireNonNullElse(each.reason(), ""))));
                out.println();
                table.print(out);
            }
            if (!status.starts().isEmpty()) {
                TextTable table = new TextTable("CONTAINER", "VM", "IMAGE", "START", "REASON");
                status.starts()
                        .forEach(each -> table.row(
                                each.container(), each.vm(), each.image(), each.kind(), Printable.of(each.reason())));
                out.println();
                table.print(out);
            }
        }
    }

    @Command(
            name = "stop",
            mixinStandardHelpOptions = true,
            description = {
                "Stop the gateway, and remove the guests of tests.",
                "Other containers keep running. Their ports answer again when the gateway starts."
            },
            footer = {"stardust docker-api stop --wait", "stardust docker-api stop --remove"})
    static final class Stop implements Callable<Integer> {
        @Mixin
        private NodeOptions node;

        @Mixin
        private GatewayDirectory directory;

        @Option(
                names = "--wait",
                description = "First wait for the snapshots that are being prepared, so that the next run starts warm.")
        private boolean waits;

        @Option(
                names = "--remove",
                description =
                        "Also remove all of the gateway's containers, networks and volumes, and the snapshots of warm starts.")
        private boolean remove;

        @Override
        public Integer call() throws IOException {
            GatewayClient gateway = new GatewayClient(directory.path(node));
            if (!remove && gateway.status().isEmpty()) {
                return 0;
            }
            running(gateway);
            RetryPolicy.STEADY.await(() -> !waits || !running(gateway).prepares());
            try {
                gateway.stop(remove);
            } finally {
                try (FileChannel lock = gateway.openLock()) {
                    PROCESS_WAIT.await(() -> lock.tryLock() != null);
                }
            }
            return 0;
        }
    }
}
