package dev.stardust.ops.cli.docker.http;

import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.hypervisor.libc.OwnerOnly;
import dev.stardust.ops.apiclient.CliException;
import jakarta.servlet.http.HttpServletRequest;
import jakarta.servlet.http.HttpServletResponse;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.eclipse.jetty.http.UriCompliance;
import org.eclipse.jetty.server.HttpConfiguration;
import org.eclipse.jetty.server.HttpConnectionFactory;
import org.eclipse.jetty.server.Request;
import org.eclipse.jetty.server.Server;
import org.eclipse.jetty.server.handler.AbstractHandler;
import org.eclipse.jetty.unixdomain.server.UnixDomainServerConnector;
import org.eclipse.jetty.util.thread.QueuedThreadPool;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Serves Docker's API on a Unix socket. Each request has a thread, and may block. */
public final class DockerServer implements AutoCloseable {
    public static final String VERSION = "1.44";
    public static final String OLDEST_VERSION = "1.24";

    private static final Logger LOG = LoggerFactory.getLogger(DockerServer.class);
    private static final Pattern VERSIONED = Pattern.compile("/v([0-9]{1,3}\\.[0-9]{1,3})(/.*)");
    private static final int MAX_THREADS = 2_000;

    /** Registry logins and build arguments travel in headers and in the query. */
    private static final int MAX_HEADER_BYTES = 1 << 20;

    /** Handles a request. An exception becomes an error response. */
    public interface Endpoint {
        void handle(Exchange exchange) throws IOException;
    }

    private record Route(String method, Pattern path, Endpoint endpoint) {}

    private final List<Route> routes = new ArrayList<>();
    private final Server server = new Server(new QueuedThreadPool(MAX_THREADS, 8));

    /**
     * Adds a route. The first one that matches handles a request.
     *
     * @param route such as {@code GET /images/*}, in which {@code *} matches any text, also as the method
     */
    public DockerServer on(String route, Endpoint endpoint) {
        String[] parts = route.split(" ", 2);
        routes.add(new Route(parts[0], Pattern.compile(parts[1].replace("*", "(.+)")), endpoint));
        return this;
    }

    /** Starts to listen. The socket's directory must be private, because the socket gets its mode only afterwards. */
    public void start(Path socket) throws IOException {
        HttpConfiguration http = new HttpConfiguration();
        http.setSendServerVersion(false);
        http.setRequestHeaderSize(MAX_HEADER_BYTES);
        http.setUriCompliance(UriCompliance.LEGACY); // Clients escape the slashes in the name of an image.
        UnixDomainServerConnector connector =
                new UnixDomainServerConnector(server, 1, 1, new HttpConnectionFactory(http));
        connector.setUnixDomainPath(socket);
        connector.setIdleTimeout(0);
        connector.setAcceptQueueSize(MAX_THREADS);
        server.addConnector(connector);
        server.setStopTimeout(0);
        server.setHandler(new AbstractHandler() {
            @Override
            public void handle(String path, Request request, HttpServletRequest same, HttpServletResponse response)
                    throws IOException {
                request.setHandled(true);
                respond(path, request, response);
            }
        });
        Files.deleteIfExists(socket);
        try {
            server.start();
        } catch (Exception e) {
            throw new IOException("cannot listen on " + socket + ": " + Causes.text(e) + ". Choose another --dir", e);
        }
        OwnerOnly.make(socket);
    }

    private void respond(String path, Request request, HttpServletResponse response) throws IOException {
        try {
            addHeaders(response);
            dispatch(withoutVersion(path), request, response);
        } catch (IOException | RuntimeException e) {
            DockerException failure = DockerException.of(e);
            if (e instanceof RuntimeException
                    && !(e instanceof DockerException || e instanceof CliException || e instanceof ClusterException)) {
                LOG.warn("{} {} failed", request.getMethod(), path, e);
            }
            if (response.isCommitted()
                    || !request.getHttpChannel().getEndPoint().isOpen()) {
                request.getHttpChannel().abort(e);
                return;
            }
            response.reset();
            addHeaders(response);
            response.setStatus(failure.status());
            response.setContentType("application/json");
            Exchange.line(response.getOutputStream(), Map.of("message", failure.getMessage()));
        }
    }

    private static void addHeaders(HttpServletResponse response) {
        response.setHeader("Api-Version", VERSION);
        response.setHeader("Ostype", "linux");
        response.setHeader("Builder-Version", "1");
    }

    private static String withoutVersion(String path) {
        Matcher versioned = VERSIONED.matcher(path);
        if (!versioned.matches()) {
            return path;
        }
        String version = versioned.group(1);
        if (rank(version) > rank(VERSION) || rank(version) < rank(OLDEST_VERSION)) {
            throw DockerException.invalid(
                    "client version " + version + " is not supported: set DOCKER_API_VERSION to a version from "
                            + OLDEST_VERSION + " to " + VERSION);
        }
        return versioned.group(2);
    }

    private static int rank(String version) {
        String[] numbers = version.split("\\.");
        return Integer.parseInt(numbers[0]) * 1_000 + Integer.parseInt(numbers[1]);
    }

    private void dispatch(String path, Request request, HttpServletResponse response) throws IOException {
        for (Route route : routes) {
            Matcher matcher = route.path().matcher(path);
            if ((route.method().equals("*") || route.method().equals(request.getMethod())) && matcher.matches()) {
                route.endpoint().handle(new Exchange(request, response, matcher));
                return;
            }
        }
        throw DockerException.unsupported(request.getMethod() + " " + path, "use the 'stardust' command instead");
    }

    @Override
    public void close() throws IOException {
        try {
            server.stop();
        } catch (Exception e) {
            throw new IOException("cannot stop the server: " + Causes.text(e), e);
        }
    }
}
