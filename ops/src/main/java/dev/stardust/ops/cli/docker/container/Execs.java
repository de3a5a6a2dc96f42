package dev.stardust.ops.cli.docker.container;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import dev.stardust.cluster.background.Background;
import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.cli.docker.http.DockerException;
import dev.stardust.ops.cli.docker.http.DockerServer;
import dev.stardust.ops.cli.docker.http.Exchange;
import dev.stardust.ops.cli.docker.http.Frames;
import dev.stardust.ops.cli.docker.http.Json;
import dev.stardust.ops.cli.docker.http.RawConnection;
import dev.stardust.ops.cli.docker.state.Scope;
import dev.stardust.ops.cli.guest.GuestProgram;
import dev.stardust.ops.cli.terminal.GuestSessions;
import dev.stardust.ops.cli.terminal.SessionClient;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.charset.StandardCharsets;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Runs further commands in containers. */
final class Execs {
    private static final Logger LOG = LoggerFactory.getLogger(Execs.class);
    private static final int KEPT = 10_000;

    private static final class Exec {
        final Container container;
        final ObjectNode request;
        final AtomicBoolean started = new AtomicBoolean();
        volatile SessionClient session;
        volatile Integer exitCode;

        Exec(Container container, ObjectNode request) {
            this.container = container;
            this.request = request;
        }

        boolean isRunning() {
            return started.get() && exitCode == null;
        }

        boolean hasTerminal() {
            return request.path("Tty").asBoolean();
        }
    }

    private final ApiClient client;
    private final Containers containers;
    private final Map<String, Exec> all = new LinkedHashMap<>();

    Execs(ApiClient client, Containers containers) {
        this.client = client;
        this.containers = containers;
    }

    void addTo(DockerServer server) {
        server.on("POST /containers/*/exec", this::create)
                .on("POST /exec/*/start", this::start)
                .on("POST /exec/*/resize", exchange -> Attachments.resize(exchange, require(exchange.name()).session))
                .on("GET /exec/*/json", this::inspect)
                .on("GET /containers/*/top", this::top);
    }

    private void create(Exchange exchange) throws IOException {
        Container container = containers.require(exchange.name());
        ObjectNode request = exchange.body();
        container.requireRunning();
        if (Json.isUnset(request.path("Cmd"))) {
            throw DockerException.invalid("No exec command specified");
        }
        if (request.path("Privileged").asBoolean() || container.runsCleaner()) {
            throw DockerException.unsupported(
                    "a privileged exec, or one in Testcontainers' cleaner",
                    "give a container the capabilities that it needs");
        }
        String id = Scope.newId();
        add(id, new Exec(container, request));
        exchange.json(201, Map.of("Id", id));
    }

    private synchronized void add(String id, Exec exec) {
        if (all.size() >= KEPT) {
            all.entrySet().stream()
                    .filter(each -> !each.getValue().isRunning())
                    .findFirst()
                    .map(Map.Entry::getKey)
                    .ifPresent(all::remove);
        }
        all.put(id, exec);
    }

    private synchronized Exec require(String id) {
        Exec exec = all.get(id);
        if (exec == null) {
            throw DockerException.notFound("No such exec instance: " + id);
        }
        return exec;
    }

    private void start(Exchange exchange) throws IOException {
        Exec exec = require(exchange.name());
        ObjectNode options = exchange.body();
        exec.container.requireRunning();
        if (exec.started.getAndSet(true)) {
            throw DockerException.conflict("exec " + exchange.name() + " has already been started");
        }
        boolean detached = options.path("Detach").asBoolean();
        boolean input = exec.request.path("AttachStdin").asBoolean() && !detached;
        begin(
                exec,
                input,
                options.hasNonNull("ConsoleSize") ? options.get("ConsoleSize") : exec.request.path("ConsoleSize"));
        if (detached) {
            Background.shared().run("docker-exec", () -> {
                try {
                    finish(exec, OutputStream.nullOutputStream(), OutputStream.nullOutputStream());
                } catch (IOException | CliException e) {
                    LOG.info("lost a command in container {}: {}", exec.container.name, e.getMessage());
                }
            });
            exchange.status(200);
            return;
        }
        boolean raw = options.path("Tty").asBoolean(false);
        try (RawConnection connection = exchange.hijack(raw)) {
            if (input) {
                exec.session.readFrom(connection.input(), null);
            }
            finish(
                    exec,
                    Frames.of(
                            connection.output(),
                            Frames.STDOUT,
                            raw,
                            exec.request.path("AttachStdout").asBoolean()),
                    Frames.of(
                            connection.output(),
                            Frames.STDERR,
                            raw,
                            exec.request.path("AttachStderr").asBoolean()));
        } finally {
            if (exec.exitCode == null) {
                exec.exitCode = GuestSessions.OWN_FAILURE;
                exec.session.detach(GuestSessions.OWN_FAILURE);
            }
        }
    }

    /** Unlike Stardust's own commands, these default to the container's user and working directory. */
    private void begin(Exec exec, boolean input, JsonNode size) {
        Map<String, Object> order = new HashMap<>(Attachments.size(exec.hasTerminal(), size));
        order.put("command", Json.strings(exec.request.path("Cmd")));
        order.put("env", ContainerRequest.variables(exec.request.path("Env")));
        order.put("stdin", input);
        order.put("user", setting(exec, "User", null));
        order.put("workdir", setting(exec, "WorkingDir", "/"));
        SessionClient session = new SessionClient(client, exec.container.vm);
        try {
            session.begin(order);
        } catch (CliException e) {
            exec.exitCode = GuestSessions.OWN_FAILURE;
            throw e;
        }
        exec.session = session;
    }

    private static String setting(Exec exec, String key, String otherwise) {
        return Stream.of(exec.request, exec.container.config)
                .map(source -> source.path(key).asText(""))
                .filter(value -> !value.isEmpty())
                .findFirst()
                .orElse(otherwise);
    }

    /** Clients ask for the exit code as soon as the stream ends, so it is recorded before. */
    private static void finish(Exec exec, OutputStream out, OutputStream errors) throws IOException {
        int code = GuestSessions.OWN_FAILURE;
        try {
            SessionClient.End end = exec.session.writeTo(out, errors, () -> {});
            code = end.code();
            if (!end.error().isEmpty()) {
                errors.write((end.error() + "\n").getBytes(StandardCharsets.UTF_8));
            }
        } finally {
            exec.exitCode = code;
        }
    }

    private void inspect(Exchange exchange) throws IOException {
        Exec exec = require(exchange.name());
        List<String> command = Json.strings(exec.request.path("Cmd"));
        ObjectNode json = Json.object()
                .put("ID", exchange.name())
                .put("ContainerID", exec.container.id)
                .put("Running", exec.isRunning())
                .put("ExitCode", exec.exitCode);
        json.putObject("ProcessConfig")
                .put("tty", exec.hasTerminal())
                .put("entrypoint", command.get(0))
                .set("arguments", Json.of(command.subList(1, command.size())));
        exchange.json(json);
    }

    /** Runs the guest's own {@code ps}, and omits the agent's helpers. */
    private void top(Exchange exchange) throws IOException {
        Container container = containers.require(exchange.name());
        container.requireRunning();
        ObjectNode request = Json.object()
                .set("Cmd", Json.of(("ps " + exchange.query("ps_args")).strip().split(" +")));
        Exec exec = new Exec(container, request);
        ByteArrayOutputStream output = new ByteArrayOutputStream();
        OutputStream limited = new org.apache.commons.io.output.ThresholdingOutputStream(
                4 << 20,
                full -> {
                    throw new IOException("the output of ps is too long");
                },
                stream -> output);
        begin(exec, false, request.path("ConsoleSize"));
        finish(exec, limited, limited);
        List<String> lines =
                output.toString(StandardCharsets.UTF_8).strip().lines().toList();
        if (exec.exitCode != 0 || lines.isEmpty()) {
            throw new DockerException(500, "cannot run ps in the container: " + String.join(" ", lines));
        }
        String[] titles = lines.get(0).split(" +");
        exchange.json(Map.of(
                "Titles",
                titles,
                "Processes",
                lines.stream()
                        .skip(1)
                        .filter(line -> !line.contains(GuestProgram.ITSELF))
                        .map(line -> line.strip().split(" +", titles.length))
                        .toList()));
    }
}
