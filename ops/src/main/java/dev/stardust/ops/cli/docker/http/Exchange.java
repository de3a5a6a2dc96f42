package dev.stardust.ops.cli.docker.http;

import com.fasterxml.jackson.core.JsonProcessingException;
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import dev.stardust.ops.resource.Api;
import jakarta.servlet.http.HttpServletResponse;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.math.BigDecimal;
import java.nio.charset.StandardCharsets;
import java.time.Instant;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.regex.Matcher;
import org.eclipse.jetty.io.EndPoint;
import org.eclipse.jetty.server.Request;
import org.eclipse.jetty.util.BufferUtil;
import org.eclipse.jetty.util.MultiMap;
import org.eclipse.jetty.util.UrlEncoded;

/** One request to the Docker API and its response. Without a call that responds, the response is 204. */
public final class Exchange {
    private static final int MAX_JSON_BYTES = 4 << 20;

    private final Request request;
    private final HttpServletResponse response;
    private final Matcher path;

    /** The servlet API would read a body that claims to be a form. */
    private final MultiMap<String> query = new MultiMap<>();

    Exchange(Request request, HttpServletResponse response, Matcher path) {
        this.request = request;
        this.response = response;
        this.path = path;
        UrlEncoded.decodeTo(Objects.requireNonNullElse(request.getQueryString(), ""), query, StandardCharsets.UTF_8);
        response.setStatus(204);
    }

    /** Returns the part of the path that stands for the route's {@code *}. */
    public String name() {
        return path.group(1);
    }

    /** Returns empty text for a missing parameter. */
    public String query(String name) {
        return Objects.requireNonNullElse(query.getValue(name, 0), "");
    }

    public List<String> queries(String name) {
        return query.getOrDefault(name, List.of());
    }

    public boolean flag(String name) {
        return isTrue(query(name));
    }

    static boolean isTrue(String text) {
        return !text.matches("(?i)|0|no|false|none");
    }

    public int number(String name, int otherwise) {
        if (!query(name).matches("(-?[0-9]{1,9})?")) {
            throw DockerException.invalid("the parameter " + name + " must be a number, not '" + query(name) + "'");
        }
        return query(name).isEmpty() ? otherwise : Integer.parseInt(query(name));
    }

    /** Reads a Unix time in seconds, with an optional fraction. Empty or 0 means none. */
    public Optional<Instant> time(String name) {
        if (!query(name).matches("([0-9]{1,11}(\\.[0-9]{1,9})?)?")) {
            throw DockerException.invalid("the parameter " + name + " must be a Unix time, not '" + query(name) + "'");
        }
        BigDecimal seconds = new BigDecimal("0" + query(name));
        return Optional.of(Instant.ofEpochSecond(
                        seconds.longValue(),
                        seconds.remainder(BigDecimal.ONE).movePointRight(9).longValue()))
                .filter(time -> time.isAfter(Instant.EPOCH));
    }

    public Filters filters(String... supported) {
        return Filters.parse(query("filters"), Set.of(supported));
    }

    /** Returns empty text for a missing header. */
    public String header(String name) {
        return Objects.requireNonNullElse(request.getHeader(name), "");
    }

    public InputStream input() throws IOException {
        return request.getInputStream();
    }

    /** Reads the body as a JSON object, which may be missing. */
    public ObjectNode body() throws IOException {
        byte[] bytes = input().readNBytes(MAX_JSON_BYTES + 1);
        if (bytes.length > MAX_JSON_BYTES) {
            throw DockerException.invalid("the request is too large: the limit is 4 MiB");
        }
        try {
            JsonNode body = Api.JSON.readTree(bytes);
            if (body.isMissingNode() || body.isNull()) {
                return Json.object();
            } else if (body instanceof ObjectNode object) {
                return object;
            }
            throw DockerException.invalid("the request's body must be a JSON object");
        } catch (JsonProcessingException e) {
            throw DockerException.invalid("the request's body is not valid JSON: " + e.getOriginalMessage());
        }
    }

    public void status(int status) {
        response.setStatus(status);
    }

    public void setHeader(String name, String value) {
        response.setHeader(name, value);
    }

    public void json(Object value) throws IOException {
        json(200, value);
    }

    public void json(int status, Object value) throws IOException {
        response.setStatus(status);
        response.setContentType("application/json");
        line(response.getOutputStream(), value);
    }

    /** Writes one value of a stream of JSON values. The caller flushes. */
    public static void line(OutputStream out, Object value) throws IOException {
        out.write((Api.JSON.writeValueAsString(value) + "\n").getBytes(StandardCharsets.UTF_8));
    }

    /** Sends the headers of a 200 response at once, and returns its body. A later exception breaks the connection. */
    public OutputStream stream(String contentType) throws IOException {
        OutputStream out = buffered(contentType);
        out.flush();
        return out;
    }

    /** Returns the body of a 200 response. An exception before the first flush still becomes an error response. */
    public OutputStream buffered(String contentType) throws IOException {
        response.setStatus(200);
        response.setContentType(contentType);
        return response.getOutputStream();
    }

    /** Returns whether the client has disconnected. Only for a request whose body has been read. */
    public boolean isAbandoned() {
        EndPoint connection = request.getHttpChannel().getEndPoint();
        try {
            return connection.fill(BufferUtil.allocate(1)) < 0;
        } catch (IOException e) {
            return true;
        }
    }

    /** Responds, and turns the connection into a raw stream in both directions. */
    public RawConnection hijack(boolean terminal) throws IOException {
        input().transferTo(OutputStream.nullOutputStream());
        return new RawConnection(request.getHttpChannel(), !header("Upgrade").isEmpty(), Frames.contentType(terminal));
    }
}
