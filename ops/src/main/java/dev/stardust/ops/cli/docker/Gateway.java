package dev.stardust.ops.cli.docker;

import dev.stardust.cluster.background.ShutdownHook;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.cli.docker.container.ContainerApi;
import dev.stardust.ops.cli.docker.container.GuestDefaults;
import dev.stardust.ops.cli.docker.container.WarmStatus;
import dev.stardust.ops.cli.docker.http.DockerServer;
import dev.stardust.ops.cli.docker.http.Exchange;
import dev.stardust.ops.cli.docker.image.Images;
import dev.stardust.ops.cli.docker.state.Events;
import dev.stardust.ops.cli.docker.state.Scope;
import dev.stardust.ops.cli.support.Failures;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.channels.FileChannel;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;

/** The main class of the background process, which wires the parts of the Docker API and serves it until it is stopped. */
@Command(name = "docker-api")
final class Gateway implements Callable<Integer> {
    static final String STATUS = "/stardust/status";
    static final String STOP = "/stardust/stop";

    private static final Logger LOG = LoggerFactory.getLogger(Gateway.class);

    @Mixin
    private GatewayOptions options;

    private final CompletableFuture<Void> stopped = new CompletableFuture<>();

    public static void main(String[] arguments) {
        System.exit(new picocli.CommandLine(new Gateway())
                .setExpandAtFiles(false)
                .setExecutionExceptionHandler(
                        (failure, command, parsed) -> Failures.report(failure, "", command.getErr()))
                .execute(arguments));
    }

    @Override
    public Integer call() throws IOException {
        GatewayClient self = new GatewayClient(options.directory.create(options.node));
        try (FileChannel lock = self.openLock();
                DockerServer server = new DockerServer()) {
            if (lock.tryLock() == null) {
                throw new CliException(
                        CliException.CONFLICT,
                        "another gateway uses " + self.directory() + ": stop it, or choose another --dir");
            }
            ContainerApi containers = wire(server, self);
            server.start(self.socket());
            ShutdownHook.add("docker-api", () -> {
                if (!stopped.isDone()) {
                    containers.cleanUp(false);
                }
            });
            LOG.info("listening on {}", self.socket());
            stopped.join();
        }
        return 0;
    }

    private ContainerApi wire(DockerServer server, GatewayClient self) throws IOException {
        ApiClient client = options.node.client();
        GuestDefaults defaults = options.defaults();
        Scope scope = Scope.open(client, self.directory());
        Events events = new Events();
        Images images = new Images(scope, events);
        ContainerApi containers = new ContainerApi(scope, defaults, images, events, server);
        images.addTo(server, containers::usesImage, containers::vmOf);
        new SystemEndpoints(scope, containers).addTo(server);
        server.on("GET /events", events::serve)
                .on("GET " + STATUS, exchange -> {
                    WarmStatus warm = containers.warmStatus();
                    exchange.json(new GatewayStatus(
                            ProcessHandle.current().pid(),
                            self.socket().toString(),
                            client.address(),
                            GatewayStatus.tokenOf(client),
                            defaults,
                            containers.counts(),
                            warm.snapshots(),
                            warm.starts()));
                })
                .on("POST " + STOP, exchange -> stop(exchange, containers));
        return containers;
    }

    /** Stops even if the cluster cannot be reached, because the guests of tests then expire. */
    private void stop(Exchange exchange, ContainerApi containers) throws IOException {
        try {
            Map<String, String> response = Map.of();
            try {
                containers.cleanUp(exchange.flag("remove"));
            } catch (RuntimeException e) {
                response = Map.of("message", "the gateway has stopped, but could not clean up: " + Causes.text(e));
            }
            try (OutputStream out = exchange.buffered("application/json")) {
                Exchange.line(out, response);
            }
        } finally {
            stopped.complete(null);
        }
    }
}
