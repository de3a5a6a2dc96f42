package dev.stardust.ops.cli.docker.container;

import com.fasterxml.jackson.databind.node.ObjectNode;
import dev.stardust.ops.cli.docker.http.DockerException;
import dev.stardust.ops.cli.docker.http.DockerServer;
import dev.stardust.ops.cli.docker.http.Exchange;
import dev.stardust.ops.cli.docker.http.Filters;
import dev.stardust.ops.cli.docker.http.Json;
import dev.stardust.ops.cli.docker.image.Images;
import dev.stardust.ops.cli.docker.state.Scope;
import java.io.IOException;
import java.io.InterruptedIOException;
import java.io.OutputStream;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;

/** The endpoints that create, list, control and remove containers. */
record ContainerEndpoints(
        Scope scope,
        Images images,
        Containers containers,
        ContainerViews views,
        Lifecycle lifecycle,
        Machines machines,
        DockerNetworks networks,
        DockerVolumes volumes,
        Monitor monitor,
        Sweeper sweeper) {
    private static final long CHECK_MS = 250;

    private interface OnContainer {
        void handle(Exchange exchange, Container container) throws IOException;
    }

    void addTo(DockerServer server, Attachments attachments, Logs logs) {
        server.on("POST /containers/create", this::create)
                .on("GET /containers/json", this::list)
                .on("POST /containers/prune", this::prune);
        Map<String, OnContainer> routes = new LinkedHashMap<>();
        routes.put("GET /containers/*/json", (exchange, container) -> exchange.json(views.details(container)));
        routes.put("GET /containers/*/logs", logs::serve);
        routes.put("POST /containers/*/attach", attachments::attach);
        routes.put("POST /containers/*/resize", attachments::resize);
        routes.put("POST /containers/*/start", (exchange, container) -> {
            exchange.status(container.active() ? 304 : 204);
            start(container);
        });
        routes.put("POST /containers/*/stop", (exchange, container) -> {
            exchange.status(container.active() ? 204 : 304);
            stop(exchange, container);
        });
        routes.put("POST /containers/*/restart", this::restart);
        routes.put(
                "POST /containers/*/kill",
                (exchange, container) -> lifecycle.kill(container, exchange.query("signal")));
        routes.put("POST /containers/*/pause", (exchange, container) -> lifecycle.setPaused(container, true));
        routes.put("POST /containers/*/unpause", (exchange, container) -> lifecycle.setPaused(container, false));
        routes.put("POST /containers/*/wait", this::await);
        routes.put("POST /containers/*/rename", (exchange, container) -> {
            containers.locked(container, () -> {
                if (container.provisioned
                        && !WarmRules.namesOf(container, container).isEmpty()) {
                    throw DockerException.unsupported(
                            "renaming a container that has started on a user-defined network",
                            "its peers would not learn the name. Create the container again");
                }
                containers.name(container, exchange.query("name"));
            });
            containers.announce(container, "rename");
        });
        routes.put("DELETE /containers/*", (exchange, container) -> lifecycle
                .transitions()
                .remove(container, exchange.flag("force"), exchange.flag("v")));
        routes.forEach((route, handler) -> server.on(route, exchange -> {
            Container container = containers.require(exchange.name());
            monitor.refresh(container);
            handler.handle(exchange, container);
        }));
    }

    private void create(Exchange exchange) throws IOException {
        ObjectNode request = exchange.body();
        if (!exchange.query("platform").matches("|linux(/(amd64|x86_64)(/v[1-4])?)?")) {
            throw DockerException.unsupported(
                    "the platform " + exchange.query("platform"), "use an image for linux/amd64");
        }
        if (Json.isUnset(request.path("Image"))) {
            throw DockerException.invalid("no image specified");
        }
        Container container = ContainerRequest.parse(
                request, images.require(request.path("Image").asText()), scope);
        if (container.hostConfig.path("AutoRemove").asBoolean() && container.hasRestartPolicy()) {
            throw DockerException.invalid("can't create 'AutoRemove' container with restart policy");
        }
        networks.join(container, request.at("/NetworkingConfig/EndpointsConfig"));
        List<String> warnings = new ArrayList<>(PortRelay.check(container));
        containers.name(container, exchange.query("name").isEmpty() ? container.vm : exchange.query("name"));
        try {
            volumes.provideFor(container);
            warnings.addAll(container.runsCleaner() ? List.of() : machines.check(container));
        } catch (IOException | RuntimeException e) {
            containers.forget(container);
            volumes.removeAnonymous(container);
            throw e;
        }
        containers.announce(container, "create");
        exchange.json(201, Map.of("Id", container.id, "Warnings", warnings));
    }

    private void list(Exchange exchange) throws IOException {
        Filters filters = exchange.filters(ContainerViews.FILTERS.toArray(String[]::new));
        int limit = exchange.number("limit", 0);
        boolean all =
                exchange.flag("all") || limit > 0 || !filters.get("status").isEmpty();
        monitor.poll();
        exchange.json(views.matching(filters).stream()
                .filter(each -> all || each.active())
                .limit(limit > 0 ? limit : Long.MAX_VALUE)
                .map(views::summary)
                .toList());
    }

    private void prune(Exchange exchange) throws IOException {
        Filters filters = exchange.filters("label", "label!");
        monitor.poll();
        List<Container> stopped =
                views.matching(filters).stream().filter(each -> !each.active()).toList();
        for (Container container : stopped) {
            lifecycle.transitions().remove(container, false, false);
        }
        exchange.json(Map.of(
                "SpaceReclaimed",
                0,
                "ContainersDeleted",
                stopped.stream().map(each -> each.id).toList()));
    }

    private void start(Container container) throws IOException {
        if (container.runsCleaner()) {
            sweeper.startCleaner(container);
        } else {
            lifecycle.start(container);
        }
    }

    private void stop(Exchange exchange, Container container) throws IOException {
        lifecycle.stop(
                container,
                exchange.query("signal"),
                exchange.query("t").isEmpty() ? -1 : Lifecycle.graceS(exchange.number("t", 0)));
    }

    private void restart(Exchange exchange, Container container) throws IOException {
        container.restarts.incrementAndGet();
        try {
            stop(exchange, container);
            start(container);
        } finally {
            container.restarts.decrementAndGet();
        }
        containers.announce(container, "restart");
    }

    /** {@code docker run} starts the container only after it has the headers of this response. */
    private void await(Exchange exchange, Container container) throws IOException {
        CompletableFuture<Integer> next = container.nextExit;
        CompletableFuture<Integer> exit =
                switch (exchange.query("condition")) {
                    case "", "not-running" ->
                        container.active() ? next : CompletableFuture.completedFuture(container.exitCode);
                    case "next-exit" -> next;
                    case "removed" -> container.removal;
                    default ->
                        throw DockerException.invalid("invalid condition: use not-running, next-exit or removed");
                };
        exchange.body();
        OutputStream out = exchange.stream("application/json");
        while (!exchange.isAbandoned()) {
            try {
                Exchange.line(out, Map.of("StatusCode", exit.get(CHECK_MS, TimeUnit.MILLISECONDS)));
                return;
            } catch (TimeoutException e) {
                // The loop checks whether the client is still there.
            } catch (InterruptedException | ExecutionException e) {
                throw new InterruptedIOException("the gateway is stopping");
            }
        }
    }
}
